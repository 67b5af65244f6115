/** A leecher's engine, whose thread starts when it is needed. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type MemberFacts, noMemberFacts } from '#content/api.ts';
import {
  createEmbeddedEngine,
  type EngineEvent,
  spawnContentWorker,
} from '#content/thread/embedded-engine.ts';
import { createRestingEngine } from '#content/thread/resting-engine.ts';
import { bytesOf, entriesOf, readAll } from '../../../conformance/content.ts';
import { createEnginePlace, type EngineFixture } from '../engine-fixture.ts';

const read = { timeoutMs: 20_000 };
const bytes = bytesOf(1, 1000);
let place: EngineFixture;

beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

function newFolder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-resting-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return join(dir, 'content');
}

async function startIn(dir: string, members: MemberFacts = noMemberFacts) {
  const listen = ['/ip4/127.0.0.1/tcp/0'];
  const options = { dir, listen, networkKey: 'ef'.repeat(32), storeBytesMax: 5000 };
  const spawn = vi.fn(spawnContentWorker);
  const events: EngineEvent[] = [];
  const report = (event: EngineEvent): void => void events.push(event);
  const thread = createEmbeddedEngine({ report, spawn, members }, options);
  const engine = createRestingEngine(thread, report, options);
  onTestFinished(engine.stop);
  await engine.start();
  return { engine, spawn, events };
}

async function holderOfFile() {
  const holder = (await place.openHere('holder')).engine;
  const { cid } = await holder.add(entriesOf({ file: bytes }), () => undefined);
  return { holder, cid };
}

test('the thread starts at the first read, as the host that the members have admitted', async () => {
  const { holder, cid } = await holderOfFile();
  const holdersOf = vi.fn(async () => [holder.provider().peerId]);
  const dir = newFolder();
  const { engine, spawn, events } = await startIn(dir, { ...noMemberFacts, holdersOf });
  const published = engine.provider();
  expect(published).toMatchObject({ addresses: [], onDemand: true });
  holder.setProviders([published]);
  const absent = [...'abcd'].map((peerId) => ({ peerId, addresses: [] }));
  engine.setProviders([...absent, holder.provider()]);
  expect(await engine.usage()).toEqual({ bytesStored: 0, bytesFree: 5000, blocks: 0 });
  expect([await engine.pinsOf([cid]), await engine.leases('epoch')]).toEqual([[], []]);
  expect(await engine.collectGarbage()).toEqual({ blocks: 0, bytes: 0 });
  expect(spawn).not.toHaveBeenCalled();

  const reads = [1, 2].map(() => readAll(engine.cat(cid, '', read)));
  expect(await Promise.all(reads)).toEqual([Buffer.from(bytes), Buffer.from(bytes)]);
  expect(spawn).toHaveBeenCalledTimes(1);
  expect(holdersOf).toHaveBeenCalledWith(cid);
  expect([engine.provider(), events]).toEqual([published, []]);

  await engine.stop();
  const again = await startIn(dir);
  expect(again.engine.provider()).toEqual(published);
  expect(again.spawn).not.toHaveBeenCalled();
});

test('a holder that cannot be dialled is asked to call, and the read waits for it', async () => {
  const { holder, cid } = await holderOfFile();
  const { engine, events } = await startIn(newFolder(), {
    ...noMemberFacts,
    isRunning: async () => true,
  });
  holder.setProviders([engine.provider()]);
  engine.setProviders([{ ...holder.provider(), addresses: [] }]);
  const reading = readAll(engine.cat(cid, '', read));
  await vi.waitFor(() => expect(events).toMatchObject([{ type: 'content-moved' }]), 20_000);
  holder.setProviders([engine.provider()]);
  expect(await reading).toEqual(Buffer.from(bytes));
});

test('a promoted engine publishes its addresses, and its copies are served after a restart', async () => {
  const dir = newFolder();
  const { engine, events } = await startIn(dir);
  await engine.add(entriesOf({ file: bytes }), () => undefined);
  const provider = { addresses: [expect.stringContaining('/ip4/127.0.0.1/')] };
  expect(events).toMatchObject([{ type: 'content-moved', provider }]);
  expect(engine.provider().onDemand).toBeUndefined();

  await engine.stop();
  const again = (await startIn(dir)).engine;
  expect(again.provider()).toMatchObject(provider);
  expect(await again.pins()).toHaveLength(1);
});
