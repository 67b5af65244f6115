/** A full node passes uploads to a real engine, in messages that are encoded as on the mesh. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import {
  relayAnswerSchema,
  relayBytesMax,
  relaySchema,
} from '#base/wire/replication/relay-message.ts';
import type { AddEntry } from '#content/api.ts';
import { carFilesOf } from '#content/thread/part-stream.ts';
import { createReceiver } from '#replication/relay/receiver.ts';
import { createRelay, type WantedRelay } from '#replication/relay/sender.ts';
import { bytesOf, entriesOf, readAll } from '../../conformance/content.ts';
import { createEnginePlace } from '../content/engine-fixture.ts';

let place: Awaited<ReturnType<typeof createEnginePlace>>;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

const noProgress = (): void => undefined;
const read = { timeoutMs: 10_000 };

/** The member `silent` does not answer, and `roomy` has the engine. */
async function setUp({ hasRoom = false } = {}) {
  const { engine } = await place.open('receiver');
  const seen = { largestBytes: 0, limitedBytes: 0, steps: [] as string[] };
  const receive = createReceiver({
    engine,
    prepare: ({ cid }) => engine.prepare({ cid, blocks: [], lease: { name: '', index: 0 } }),
  });
  const openRelay = createRelay({
    hasRoom: async () => hasRoom,
    candidates: async () => ['roomy'],
    findElsewhere: async () => ({ holders: ['roomy'], bytes: 2 ** 50 }),
    hostsOf: () => [],
    nameOf: (peer) => peer,
    takeSendTurn: async (_, bytes) => {
      seen.limitedBytes += bytes;
    },
    ask: async (to, request) => {
      if (to === 'silent') throw new AgentError('timeout', 'no answer');
      const body = encode(request);
      seen.largestBytes = Math.max(seen.largestBytes, body.length);
      seen.steps.push(request.step.type);
      const answer = await receive('full', decodeNodeMessage('relay', relaySchema, body));
      return decodeNodeMessage('answer', relayAnswerSchema, encode(answer));
    },
  });
  const open = (wanted: Partial<WantedRelay> = {}) =>
    openRelay({
      bytesTotal: null,
      on: [],
      holders: ['silent'],
      import: { type: 'files' },
      ...wanted,
    });
  return { engine, seen, open };
}

async function* folder(): AsyncGenerator<AddEntry> {
  const many = Array.from({ length: 300 }, (_, at) => [`d/many/${at}`, bytesOf(at, 10)]);
  yield* entriesOf({ 'd/large': bytesOf(1, 2_500_000), 'd/empty': new Uint8Array() });
  yield* entriesOf(Object.fromEntries(many));
  yield { path: 'd/link', content: null, link: { type: 'symbolic', target: 'large' } };
  yield { path: 'd/dated', content: null, attributes: { mode: 0o700, mtime: '12.5' } };
}

test.each([undefined, 'kubo-cidv1'] as const)(
  'a folder gets the CID of a local add with the profile %s, in small requests',
  async (profile) => {
    const { engine, seen, open } = await setUp();
    const relay = await open({ import: { type: 'files', profile } });
    const items = await relay?.send(folder(), noProgress);
    const local = await place.open('local');
    const { isNew: _, ...item } = await local.engine.add(folder(), noProgress, profile);
    expect(items).toEqual([item]);
    const stored = await readAll(engine.cat(item.cid, 'large', read));
    expect(Buffer.compare(stored, bytesOf(1, 2_500_000))).toBe(0);
    expect(seen.largestBytes).toBeLessThan(relayBytesMax + 1024);
    expect(seen.limitedBytes).toBe(2_500_000 + 300 * 10);
  },
);

test('a CAR is stored, and one that is cut off is refused with its own cause', async () => {
  const { engine, open } = await setUp();
  const local = await place.open('local');
  const { cid } = await local.engine.add(folder(), noProgress);
  const car = await readAll(local.engine.car(cid, read));
  async function send(bytes: Uint8Array) {
    const relay = await open({ import: { type: 'car' } });
    return relay?.send(carFilesOf(ReadableStream.from([bytes])).files, noProgress);
  }
  await expect(send(car.subarray(0, 1_500_000))).rejects.toMatchObject({ code: 'bad-request' });
  expect(await engine.pinsOf([cid])).toEqual([]);
  expect(await send(car)).toMatchObject([{ cid }]);
  expect(await engine.pinsOf([cid])).toMatchObject([{ state: 'pinned' }]);
});

test('an upload that breaks off leaves no block on the other member', async () => {
  const { engine, seen, open } = await setUp();
  async function* broken(): AsyncGenerator<AddEntry> {
    yield* entriesOf({ 'd/large': bytesOf(1, 8_000_000) });
    throw new AgentError('bad-request', 'the client has gone');
  }
  await expect((await open())?.send(broken(), noProgress)).rejects.toThrow('the client has gone');
  expect(seen.steps.at(-1)).toBe('abort');
  await expect.poll(async () => (await engine.usage()).blocks).toBe(0);
});

test('a refused path has its fields, as it has from the local content thread', async () => {
  const { engine, open } = await setUp();
  async function* twice(): AsyncGenerator<AddEntry> {
    for (const seed of [1, 2]) yield* entriesOf({ 'd/a': bytesOf(seed, 10) });
  }
  const error = { code: 'bad-request', refused: { path: 'd/a', why: 'appears twice' } };
  await expect(engine.add(twice(), noProgress)).rejects.toMatchObject(error);
  await expect((await open())?.send(twice(), noProgress)).rejects.toMatchObject(error);
});

test('an upload that fits nowhere is not passed on', async () => {
  const { open } = await setUp();
  expect(await open({ bytesTotal: 2 ** 50 })).toBeNull();
});

test('a holder takes a new version if it has the last one, and none after it has failed', async () => {
  const { engine, open } = await setUp({ hasRoom: true });
  const { cid } = await engine.add(entriesOf({ f: bytesOf(1, 10) }), noProgress);
  const openAfter = (base: string) =>
    open({
      bytesTotal: 2 ** 50,
      base: { name: 'site', cid: base },
      import: { type: 'car', base },
    });
  const lacking = await engine.add(entriesOf({ f: bytesOf(2, 10) }), noProgress);
  engine.unclaimAdded([lacking.cid]);
  await engine.unpin(lacking.cid);
  await engine.collectGarbage([]);
  expect(await openAfter(lacking.cid)).toBeNull();
  const relay = await openAfter(cid);
  await relay?.renew([cid]);
  await expect(relay?.renew([lacking.cid])).rejects.toThrow('lacks the previous version, and');
  expect(await openAfter(cid)).toBeNull();
});

test('a copy that was dropped before its entry is not confirmed', async () => {
  const { engine, open } = await setUp();
  const relay = await open();
  const items = await relay?.send(entriesOf({ f: bytesOf(1, 10) }), noProgress);
  const cids = items?.map(({ cid }) => cid) ?? [];
  await relay?.confirm(cids);
  await engine.unpin(cids[0] ?? '');
  await engine.collectGarbage([]);
  await expect(relay?.confirm(cids)).rejects.toMatchObject({ code: 'outcome-unknown' });
});
