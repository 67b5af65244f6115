import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import { decode, encode } from '#base/wire/encoding/cbor.ts';
import { type Prepare, patchedSchema } from '#base/wire/files/edit-protocol.ts';
import { applyPatch } from '#base/wire/replication/block-patch.ts';
import { createPatchReceiver, createPatchSender } from '#files/names/edit-patches.ts';

const copy = { state: 'pinned' } as CopyStatus;
const linkOf = (n: number) => Buffer.from(`\x12${hash('sha256', `${n}`, 'base64')}file-${n}`);
const upTo = (length: number) => Array.from({ length }, (_, n) => n);
const contentOf = (request?: Prepare) =>
  request?.blocks.map(({ cid, bytes }) => [cid, hash('sha256', bytes)]);

function createLink() {
  const sendPatched = createPatchSender();
  let stored: Prepare | undefined;
  async function store(request: Prepare) {
    stored = request;
    return copy;
  }
  const holder = { store, answer: createPatchReceiver(store) };

  /** Checks that the folder arrives, and returns the bytes of each request. */
  async function send(files: number[]): Promise<number[]> {
    const bytes = Buffer.concat(files.map(linkOf));
    const cid = `bafybei${hash('md5', bytes).replace(/[0189]/g, 'x')}`;
    const request = { cid, blocks: [{ cid, bytes }], wantedBy: { name: 'a', index: 1 } };
    const sizes: number[] = [];
    await sendPatched('holder', request, (sent) => {
      sizes.push(encode(sent).length);
      return holder.answer('editor', patchedSchema.parse(decode(encode(sent))));
    });
    expect(contentOf(stored)).toEqual(contentOf(request));
    return sizes;
  }
  return { holder, send };
}

test('a few changes in a folder of 3,000 files take a small request', async () => {
  const prng = createPrng(1);
  const { send } = createLink();
  const files = upTo(3000);
  expect((await send(files))[0]).toBeGreaterThan(150_000);
  for (let n = 3000; n < 3020; n++) {
    files.splice(files.indexOf(prng.pick(files)), 1);
    files.splice(files.indexOf(prng.pick(files)), 0, n);
    expect(Math.max(...(await send(files)))).toBeLessThan(600);
  }
});

test('a folder that has changed in any way arrives in one request', async () => {
  const { send } = createLink();
  for (const files of [upTo(200), upTo(200).reverse(), upTo(900), upTo(900).slice(300), [], [1]])
    expect(await send(files)).toHaveLength(1);
});

test('a holder that has restarted gets the whole folder', async () => {
  const { holder, send } = createLink();
  await send(upTo(100));
  holder.answer = createPatchReceiver(holder.store);
  expect(await send(upTo(101))).toHaveLength(2);
  expect((await send(upTo(102)))[0]).toBeLessThan(600);
});

test('a small patch cannot make a large block', () => {
  const patch = upTo(1000).map(() => ({ start: 0, end: 100_000 }));
  expect(() => applyPatch(new Uint8Array(100_000), patch)).toThrow('more than 262144 bytes');
});
