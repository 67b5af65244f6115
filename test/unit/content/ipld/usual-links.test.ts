/** The quick reader and writer of dag-pb links, judged against the libraries. */
import { decode, encode, prepare } from '@ipld/dag-pb';
import * as fc from 'fast-check';
import { UnixFS } from 'ipfs-unixfs';
import { expect, test } from 'vitest';
import { linksOf, writtenLinksOf } from '#content/ipld/dag.ts';
import {
  encodeBlock,
  usualEntryOf,
  usualFolderLinks,
  usualShardLinks,
} from '#content/ipld/usual-links.ts';
import { folderBlock, rawBlock, shardBlock } from '../dag-blocks.ts';

const shardData = { type: 'hamt-sharded-directory', fanout: 256n };

function byLibraries(block: Uint8Array, data: object = shardData) {
  const { Data = new Uint8Array(), Links } = decode(block);
  expect(UnixFS.unmarshal(Data)).toMatchObject(data);
  return Links.map(({ Name, Hash, Tsize }) => ({
    name: Name,
    cid: Buffer.from(Hash.bytes).toString('latin1'),
    bytes: Tsize,
  }));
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

function outcomeOf(read: typeof linksOf, block: Uint8Array) {
  try {
    return read(folder.cid, block).map(({ cid, bytes }) => `${cid.toV1()} ${bytes}`);
  } catch (thrown) {
    return String(thrown);
  }
}

test('a walk gets the same links or the same error from a changed or cut block', () =>
  fc.assert(
    fc.property(shards, fc.nat(), fc.nat(256), (whole, place, byte) => {
      const at = place % whole.length;
      const changed = byte === 256 ? whole.subarray(0, at) : Uint8Array.from(whole).with(at, byte);
      for (const block of [whole, changed])
        expect(outcomeOf(linksOf, block)).toEqual(outcomeOf(writtenLinksOf, block));
    }),
    { numRuns: 1000 },
  ));

test('it writes every block as they do', async () => {
  const name = fc.oneof(fc.string({ unit: 'binary', maxLength: 80 }), fc.string());
  const link = fc.tuple(name, fc.constantFrom(...targets), fc.maxSafeNat());
  const links = fc.uniqueArray(link, { selector: ([name]) => name });
  await fc.assert(
    fc.property(links, fc.uint8Array({ minLength: 1, maxLength: 200 }), (links, Data) => {
      const Links = links.map(([Name, { cid }, Tsize]) => ({ Name, Hash: cid, Tsize }));
      const written = links.map(([name, { cid }, bytes]) => ({
        name,
        cid: Buffer.from(cid.bytes).toString('latin1'),
        bytes,
      }));
      expect(encodeBlock(written, Data)).toEqual(Buffer.from(encode(prepare({ Data, Links }))));
    }),
    { numRuns: 500 },
  );
});

test('it finds the entry of a flat folder that they find, and leaves a shard to them', () =>
  fc.assert(
    fc.property(
      fc.dictionary(fc.stringMatching(/^[aé]{1,3}$/), fc.constantFrom(...targets)),
      fc.array(fc.stringMatching(/^[aé]{1,3}$/)),
      (entries, names) => {
        const { bytes } = folderBlock(entries);
        const { Links } = decode(bytes);
        const [link] = names.flatMap((name) => Links.filter(({ Name }) => Name === name));
        const cid = link && Buffer.from(link.Hash.bytes).toString('latin1');
        expect(usualEntryOf(bytes, names)).toBe(cid);
        expect(usualEntryOf(shardBlock(entries).bytes, names)).toBeNull();
      },
    ),
  ));

test('it reads all links of a flat folder as they do, and takes no shard for one', () =>
  fc.assert(
    fc.property(
      fc.dictionary(fc.stringMatching(/^[aé語]{1,3}$/), fc.constantFrom(...targets)),
      (entries) => {
        const { bytes } = folderBlock(entries);
        expect(usualFolderLinks(bytes)).toEqual(byLibraries(bytes, { type: 'directory' }));
        expect(usualFolderLinks(shardBlock(entries).bytes)).toBeNull();
      },
    ),
  ));
