/** Blocks that are hashed in the thread pool are checked like the others. */
import { Readable } from 'node:stream';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import { readCar } from '#content/ipld/car-file.ts';
import { rawCode } from '#content/ipld/cid-text.ts';

test.each([10, 100_000])('a block of %i bytes must match its hash', async (length) => {
  const cid = CID.createV1(rawCode, await sha256.digest(Buffer.alloc(length)));
  const read = (bytes: Buffer) =>
    readCar({ roots: [cid], blocks: Readable.from([{ cid, bytes }]) }, async () => undefined);
  expect((await read(Buffer.alloc(length))).roots).toEqual([`${cid}`]);
  await expect(read(Buffer.alloc(length, 1))).rejects.toThrow('does not match its hash');
});
