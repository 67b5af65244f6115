/** The verification of snapshots, and their way from one content host to another. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { zstdCompressSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { verifySnapshot } from '#content/ipld/chain-snapshot.ts';
import { createSnapshotDonor, pullSnapshot } from '#content/transfer/snapshot-stream.ts';
import { serve } from '../../../http-server.ts';
import { blockOf, carOf, chainOf, serveExports } from './snapshots.ts';

const { head, state, genesis, car } = chainOf('main');
const facts = { genesis: `${genesis.cid}`, height: 7, cids: [`${head.cid}`], bytes: car.length };
const halves = [car.subarray(0, 100), car.subarray(100)];
const verify = (...pieces: Uint8Array[]) => verifySnapshot(Readable.from(pieces));

test("it is read plain, and in frames of zstd with an index behind them, as Forest's", async () => {
  const skippable = Buffer.from('502a4d1803000000010203', 'hex');
  const frames = halves.map((half) => zstdCompressSync(half));
  expect(await verify(car)).toEqual(facts);
  expect(await verify(...frames, skippable)).toEqual(facts);
});

test("version 2 is read, with a large block of F3's data", async () => {
  const f3 = blockOf(Buffer.alloc(8_400_000));
  const metadata = blockOf({ Version: 2, HeadTipsetKey: [head.cid], F3Data: f3.cid });
  expect(await verify(carOf([metadata, f3, head, state, genesis]))).toMatchObject({
    height: 7,
    cids: facts.cids,
  });
});

test('every cut and every damaged byte is refused', async () => {
  for (const [at, byte] of car.entries()) {
    await expect(verify(car.subarray(0, at))).rejects.toMatchObject({ code: 'damaged' });
    await expect(verify(car.with(at, byte ^ 0x81))).rejects.toMatchObject({ code: 'damaged' });
  }
});

test('an export without state and a CAR of other content are refused', async () => {
  await expect(verify(carOf([head, genesis]))).rejects.toThrow('--recent-stateroots');
  await expect(verify(carOf([state]))).rejects.toThrow('no Filecoin block header');
});

async function startDonor(pieces: () => Iterable<Buffer>, sliceBytes = Infinity) {
  const lotus = await serve(() => undefined);
  serveExports(lotus.server, pieces);
  const donor = createSnapshotDonor(() => sliceBytes);
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-snapshot-'));
  onTestFinished(async () => {
    donor.close();
    await lotus.close();
    rmSync(dir, { recursive: true });
  });
  const { signal } = new AbortController();
  /** `onAnswer` may throw, which loses that answer. */
  async function pull(token: string, onAnswer = (_: Uint8Array): unknown => null): Promise<Buffer> {
    async function ask(_: string, request: Uint8Array): Promise<Uint8Array> {
      const answer = await donor.answer(request, signal);
      onAnswer(answer);
      return answer;
    }
    const what = { host: 'donor', token, file: join(dir, token) };
    while (!(await pullSnapshot(what, { ask, connect: () => undefined, signal })));
    return readFileSync(what.file);
  }
  const offer = (host = 'a') =>
    donor.offer({ lotus: { url: lotus.url, authorization: null, tls: null } }, host);
  return { offer, pull, donor, dir };
}

test('a pull survives a lost answer, and its parts are small under the send limit', async () => {
  const { offer, pull } = await startDonor(() => halves, 5);
  const sizes: number[] = [];
  const file = await pull(offer(), ({ length }) => {
    if (sizes.push(length) === 2) throw new Error('the connection was closed');
  });
  expect(await verify(file)).toEqual(facts);
  expect(Math.max(...sizes)).toBe(51);
});

test('an export that Lotus gives up is an error, and frees the donor for the next', async () => {
  const { offer, pull } = await startDonor(function* () {
    yield car;
    throw new Error('a block is missing');
  });
  const token = offer();
  expect(() => offer('b')).toThrow('to another member');
  await expect(pull(randomBytes(16).toString('hex'))).rejects.toThrow('has ended the offer');
  await expect(pull(token)).rejects.toThrow('gave up the export');
  expect(offer('b')).not.toBe(token);
});

test('an abandoned export is read to its end before the next one begins', async () => {
  const piece = randomBytes(1 << 20);
  const ends: number[] = [];
  let exports = 0;
  const { offer, pull } = await startDonor(function* () {
    const number = ++exports;
    // The first is much larger than the buffers of a socket.
    for (let count = 0; count < (number === 1 ? 24 : 1); count++) yield piece;
    ends.push(number);
  });
  await new Promise<void>((resolve) => {
    pull(offer(), () => resolve()).catch(() => undefined);
  });
  expect(ends).toEqual([]);
  await pull(offer());
  expect(ends).toEqual([1, 2]);
});

test('a file is continued where the last pull ended, beside an export', async () => {
  const { offer, pull, donor, dir } = await startDonor(() => halves, 5);
  writeFileSync(join(dir, 'verified'), car);
  offer('a');
  const token = donor.offer({ file: join(dir, 'verified') }, 'b');
  writeFileSync(join(dir, token), car.subarray(0, 100));
  let sentBytes = 0;
  const file = await pull(token, ({ length }) => {
    sentBytes += length - 1;
  });
  expect(file).toEqual(car);
  expect(sentBytes).toBe(car.length - 100);
});
