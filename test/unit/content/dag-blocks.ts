/** Builds DAGs by hand, and reads a store directly. */
import { hash } from 'node:crypto';
import { encode as encodeCbor } from '@ipld/dag-cbor';
import { encode, prepare } from '@ipld/dag-pb';
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { dagPbCode, rawCode } from '#content/ipld/cid-text.ts';
import { embeddedBlocks } from '../../e2e/stored-blocks.ts';

export interface Block {
  readonly cid: CID;
  readonly bytes: Uint8Array;
}

const blockOf = (code: number, bytes: Uint8Array): Block => ({
  cid: CID.createV1(code, create(0x12, hash('sha256', bytes, 'buffer'))),
  bytes,
});

export const rawBlock = (bytes: Uint8Array | string): Block => blockOf(rawCode, Buffer.from(bytes));

const number = (value: number): number[] => [
  ...varint.encodeTo(value, new Uint8Array(varint.encodingLength(value))),
];

function node(
  data: readonly number[],
  links: readonly (readonly [string, Block])[],
  below = 1,
): Block {
  const Links = links.map(([Name, { cid, bytes }]) => ({
    Name,
    Hash: cid,
    Tsize: bytes.length + below,
  }));
  return blockOf(dagPbCode, encode(prepare({ Data: Uint8Array.from(data), Links })));
}

export const folderBlock = (entries: Readonly<Record<string, Block>>): Block =>
  node([0x08, 1], Object.entries(entries));

/** Its links claim that no bytes lie below the entries, as is true of a folder of empty files. */
export const flatFolderBlock = (entries: Readonly<Record<string, Block>>): Block =>
  node([0x08, 1], Object.entries(entries), 0);

/** A node of a sharded folder with 256 buckets. */
export const shardBlock = (links: Readonly<Record<string, Block>>): Block =>
  node([0x08, 5, 0x12, 1, 0xff, 0x28, 0x22, 0x30, ...number(256)], Object.entries(links));

/** A file whose parts have `partBytes` each. */
export const fileBlock = (parts: readonly Block[], partBytes: number): Block =>
  node(
    [
      0x08,
      2,
      0x18,
      ...number(parts.length * partBytes),
      ...parts.flatMap(() => [0x20, ...number(partBytes)]),
    ],
    parts.map((part) => ['', part]),
  );

/** Wraps `bottom` so many times. The root comes first. */
export function stacked(
  bottom: Block,
  levels: number,
  wrap: (below: Block, level: number) => Block,
): [Block, ...Block[]] {
  const below: Block[] = [];
  let top = bottom;
  for (let level = 0; level < levels; level++) {
    below.push(top);
    top = wrap(top, level);
  }
  return [top, ...below.reverse()];
}

const section = (...parts: Uint8Array[]): Buffer =>
  Buffer.concat([Buffer.from(number(Buffer.concat(parts).length)), ...parts]);

/** A CAR whose root is the first block. */
export const carBytes = (blocks: readonly Block[]): Buffer =>
  Buffer.concat([
    section(encodeCbor({ version: 1, roots: blocks.slice(0, 1).map(({ cid }) => cid) })),
    ...blocks.map(({ cid, bytes }) => section(cid.bytes, bytes)),
  ]);

export const isStored = (dir: string, { cid, bytes }: Block): boolean =>
  embeddedBlocks(dir).read(cid)?.equals(bytes) === true;
