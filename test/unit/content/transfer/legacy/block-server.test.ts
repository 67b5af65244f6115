/** How much of this node's memory an asker can take up. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { PeerId } from '@libp2p/interface';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import { rawCode } from '../../../../../src/content/formats/cid-text.ts';
import type { WireBlock } from '../../../../../src/content/transfer/legacy/block-sender.ts';
import { createBlockServer } from '../../../../../src/content/transfer/legacy/block-server.ts';
import { dialling, SlowStream } from '../../slow-stream.ts';

const prefix = new Uint8Array(4);

async function namesOf(count: number): Promise<WireBlock[]> {
  const names: WireBlock[] = [];
  for (let i = 0; i < count; i++) {
    const cid = CID.createV1(rawCode, await sha256.digest(Uint8Array.of(i)));
    names.push({ prefix, data: cid.bytes });
  }
  return names;
}

function open() {
  const streams: SlowStream[] = [];
  const read = { count: 0 };
  const libp2p = dialling(() => {
    const stream = new SlowStream();
    streams.push(stream);
    return stream;
  });
  const get = async (): Promise<Uint8Array> => {
    read.count += 1;
    return new Uint8Array(1000);
  };
  const server = createBlockServer({ libp2p, store: { bytesOf: () => 1024 * 1024, get } });
  /** Everything that was sent so far is taken, and what comes after it is sent. */
  const takeAll = async (): Promise<void> => {
    for (const stream of streams) stream.take(stream.writeBufferLength);
    for (let i = 0; i < 10; i++) await nextTurn();
  };
  return { server, streams, read, takeAll };
}

const asker = { toString: () => 'asker' } as PeerId;
const other = { toString: () => 'other' } as PeerId;

test('of 200 blocks that nobody takes few are read, however they were asked for', async () => {
  const { server, streams, read, takeAll } = open();
  const names = await namesOf(200);
  const sent = [server.send(asker, names), ...names.map((name) => server.send(asker, [name]))];
  for (let i = 0; i < 10; i++) await nextTurn();
  expect(read.count).toBeGreaterThan(0);
  expect(read.count).toBeLessThanOrEqual(16);
  // Somebody else does not wait for it.
  void server.send(other, names.slice(0, 1));
  for (let i = 0; i < 10; i++) await nextTurn();
  expect(streams.at(-1)?.blocks).toBe(1);
  while (read.count < 401) await takeAll();
  await takeAll();
  expect((await Promise.all(sent)).flat()).toEqual([]);
});

test('a peer that keeps asking and reads nothing is refused', async () => {
  const { server } = open();
  const names = await namesOf(200);
  const refused: unknown[] = [];
  for (let i = 0; i < 30; i++) server.send(asker, names).catch(({ code }) => refused.push(code));
  await nextTurn();
  expect(refused).toHaveLength(10);
  expect(new Set(refused)).toEqual(new Set(['overloaded']));
});
