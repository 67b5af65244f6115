/** The quick reader of shards, judged against the libraries. */
import { decode } from '@ipld/dag-pb';
import fc from 'fast-check';
import { UnixFS } from 'ipfs-unixfs';
import { expect, test } from 'vitest';
import { walkKey } from '../../../../src/content/formats/dag-walk.ts';
import { usualShardLinks } from '../../../../src/content/formats/usual-shard.ts';
import { folderBlock, rawBlock, shardBlock } from '../dag-blocks.ts';

function byLibraries(block: Uint8Array) {
  const { Data = new Uint8Array(), Links } = decode(block);
  expect(UnixFS.unmarshal(Data)).toMatchObject({ type: 'hamt-sharded-directory', fanout: 256n });
  return Links.map(({ Name, Hash, Tsize }) => ({ name: Name, cid: walkKey(Hash), bytes: Tsize }));
}

const folder = folderBlock({});
const targets = [rawBlock('a'.repeat(20_000)), folder, { ...folder, cid: folder.cid.toV0() }];
const shards = fc
  .array(fc.tuple(fc.string({ unit: 'binary', maxLength: 60 }), fc.constantFrom(...targets)))
  .map((links) => links.map(([name, target]) => [`0F${name}`, target]))
  .map((links) => shardBlock(Object.fromEntries(links)).bytes);

test('it reads every usual shard as they do', () =>
  fc.assert(
    fc.property(shards, (block) => {
      expect(usualShardLinks(block)).toEqual(byLibraries(block));
    }),
  ));

test('it reads a changed or cut shard as they do, or leaves it to them', () =>
  fc.assert(
    fc.property(shards, fc.nat(), fc.nat(256), (whole, place, byte) => {
      const at = place % whole.length;
      const block = byte === 256 ? whole.subarray(0, at) : Uint8Array.from(whole).with(at, byte);
      const links = usualShardLinks(block);
      if (links !== null) expect(links).toEqual(byLibraries(block));
    }),
    { numRuns: 1000 },
  ));
