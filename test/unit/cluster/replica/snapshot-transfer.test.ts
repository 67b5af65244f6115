import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encode as encodeCbor } from 'cborg';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Event, SnapshotMeta } from '#cluster/consensus/api.ts';
import type { CatalogStore } from '#cluster/log/api.ts';
import { openCatalogStore } from '#cluster/log/catalog-store.ts';
import { writeSnapshot } from '#cluster/log/snapshot-file.ts';
import type { Mesh, MeshLink } from '#cluster/mesh/api.ts';
import { createSnapshots, databaseRoom } from '#cluster/replica/snapshot-transfer.ts';
import { createMetrics } from '#cluster/telemetry/metrics.ts';
import { reserveOf } from '#content/stores/disk-quota.ts';
import { allocate, cidOf, createBench, pin } from '../catalog/log-writer.ts';

const metrics = createMetrics();
const bytes = Buffer.from('the whole catalog');
const sha256 = createHash('sha256').update(bytes).digest('hex');
const meta: SnapshotMeta = {
  clusterId: 'c'.repeat(32),
  epoch: 'e'.repeat(32),
  index: 12,
  term: 3,
  hash: '1'.repeat(64),
  configuration: { members: [], voters: ['a'], outgoing: null, leaving: ['b'] },
  configurationIndex: 4,
};
const headerOf = (change: Record<string, unknown> = {}): Uint8Array =>
  encodeCbor({ meta, requestId: 9, bytes: bytes.length, sha256, ...change });
async function* chunksOf(...chunks: Uint8Array[]): AsyncIterable<Uint8Array> {
  yield* chunks;
}

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-snapshots-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Everybody that a test speaks of is linked, but for `away`. */
const links = (): MeshLink[] =>
  ['b', 'c', 'd', 'slow', 'full', 'away'].map(
    (peerId) => ({ peerId, connected: peerId !== 'away' }) as MeshLink,
  );

function setUp(
  sendStream: Mesh['sendStream'] = async () => undefined,
  {
    index = 12,
    useless = null,
    freeBytes = 2 ** 40,
  }: { index?: number; useless?: string | null; freeBytes?: number } = {},
) {
  const events: Event[] = [];
  const failures: string[] = [];
  let [dumps, dumping, dumpingMax] = [0, 0, 0];
  const snapshots = createSnapshots({
    dir: join(dir, 'incoming'),
    useless: () => useless,
    freeBytes: async () => freeBytes,
    mesh: { sendStream, links } as Mesh,
    catalog: {
      snapshot: async () => {
        const path = join(dir, `out-${++dumps}.snapshot`);
        dumpingMax = Math.max(dumpingMax, ++dumping);
        await new Promise((resolve) => setImmediate(resolve));
        writeFileSync(path, bytes);
        dumping -= 1;
        return { path, index, bytes: bytes.length, sha256 };
      },
    } as CatalogStore,
    metrics,
    metaAt: (at) => (at === 12 ? meta : null),
    post: (event) => events.push(event),
    onFailure: (text) => failures.push(text),
  });
  const dumped = () => ({ dumps, dumpingMax });
  return { snapshots, events, failures, dumped };
}

describe('receiving', () => {
  test('a whole snapshot is on disk before the machine hears of it, with its configuration', async () => {
    const { snapshots, events } = setUp();
    await snapshots.receive('b', headerOf(), chunksOf(bytes.subarray(0, 5), bytes.subarray(5)));
    expect(events).toMatchObject([{ type: 'snapshot-received', from: 'b', meta, requestId: 9 }]);
    const [event] = events;
    const ref = event?.type === 'snapshot-received' ? event.ref : '';
    expect(readFileSync(ref)).toEqual(bytes);
    snapshots.installed(ref);
    await vi.waitFor(() => expect(existsSync(ref)).toBe(false), { timeout: 60_000 });
  });

  test.each([
    ['a changed byte', headerOf(), [Buffer.from('the whole cAtalog')]],
    ['too few bytes', headerOf(), [bytes.subarray(1)]],
    ['too many bytes', headerOf(), [bytes, bytes]],
    ['another hash', headerOf({ sha256: '2'.repeat(64) }), [bytes]],
    ['a header without its meta', headerOf({ meta: null }), [bytes]],
  ])('%s is refused and leaves nothing behind', async (_, header, chunks) => {
    const { snapshots, events } = setUp();
    await expect(snapshots.receive('b', header, chunksOf(...chunks))).rejects.toThrow();
    expect(events).toEqual([]);
    const left = existsSync(join(dir, 'incoming')) ? readdirSync(join(dir, 'incoming')) : [];
    expect(left).toEqual([]);
  });

  test('a node that could do nothing with one sends it away before the first byte', async () => {
    const { snapshots, events } = setUp(undefined, { useless: 'store-failed' });
    const receiving = snapshots.receive('b', headerOf(), chunksOf(bytes));
    await expect(receiving).rejects.toMatchObject({
      code: 'overloaded',
      message: 'this node takes no snapshot: store-failed',
    });
    expect(events).toEqual([]);
  });

  test('one that would not fit is refused before the first byte, and reported', async () => {
    const { snapshots, failures } = setUp(undefined, { freeBytes: 70 * 2 ** 20 });
    const header = headerOf({ bytes: 2 * 2 ** 20 });
    const arrival = snapshots.receive('b', header, chunksOf(bytes));
    await expect(arrival).rejects.toMatchObject({ code: 'disk-full' });
    expect(failures).toHaveLength(1);
  });

  test('content leaves room for a snapshot of the catalog, and for its database', async () => {
    const { catalog, run } = createBench();
    const peers = [...'abc'].map((name) => `12D3KooW${name.repeat(44)}`);
    for (let part = 0; part < 10; part++) {
      const cids = Array.from({ length: 300 }, (_, i) => cidOf(300 * part + i));
      run({ type: 'batch', commands: cids.flatMap((cid) => [pin(cid), allocate(cid, peers, 0)]) });
    }
    const made = writeSnapshot(join(dir, 'made'), catalog.appliedIndex(), catalog.dump());
    const log = { startIndex: () => 0, lastIndex: () => 0 };
    const store = await openCatalogStore({ dir: join(dir, 'catalog'), log });
    await store.install(made.path);
    await store.close();
    const databaseBytes = statSync(join(dir, 'catalog', 'catalog-2.sqlite')).size;
    expect(made.bytes + databaseBytes).toBeLessThan(databaseRoom.times * databaseBytes);

    const roomFor = { dir: join(dir, 'catalog'), ...databaseRoom };
    const freeBytes = reserveOf({ reserveBytes: 0, roomFor });
    const { snapshots, events } = setUp(undefined, { freeBytes });
    await snapshots.receive(
      'b',
      headerOf({ bytes: made.bytes, sha256: made.sha256 }),
      chunksOf(readFileSync(made.path)),
    );
    expect(events).toHaveLength(1);
  });

  test('only the newest two are kept', async () => {
    const { snapshots } = setUp();
    for (let i = 0; i < 4; i++) await snapshots.receive('b', headerOf(), chunksOf(bytes));
    await vi.waitFor(() => expect(readdirSync(join(dir, 'incoming'))).toHaveLength(2), {
      timeout: 60_000,
    });
    await snapshots.clear();
    expect(readdirSync(join(dir, 'incoming'))).toEqual([]);
  });
});

describe('concurrent transfers', () => {
  test('while one arrives another one is refused, and nobody is asked for it', async () => {
    const { snapshots, events } = setUp();
    let finish = (): void => undefined;
    async function* slow(): AsyncIterable<Uint8Array> {
      yield bytes.subarray(0, 5);
      await new Promise<void>((resolve) => {
        finish = resolve;
      });
      yield bytes.subarray(5);
    }
    const first = snapshots.receive('b', headerOf(), slow());
    expect(snapshots.arriving()).toBe(true);
    await expect(snapshots.receive('c', headerOf(), chunksOf(bytes))).rejects.toMatchObject({
      code: 'overloaded',
      message: expect.stringContaining('from b already'),
    });
    await vi.waitFor(() => expect(finish.length).toBe(1), { timeout: 60_000 });
    finish();
    await first;
    expect(snapshots.arriving()).toBe(false);
    expect(events).toHaveLength(1);
  });

  test('a snapshot that is being installed is not displaced by newer ones', async () => {
    const { snapshots, events } = setUp();
    const receive = () => snapshots.receive('b', headerOf(), chunksOf(bytes));
    const refs = () => events.map((event) => (event.type === 'snapshot-received' ? event.ref : ''));
    await receive();
    snapshots.installing(refs()[0] ?? '');
    for (let i = 0; i < 3; i++) await receive();
    await vi.waitFor(() => expect(readdirSync(join(dir, 'incoming'))).toHaveLength(2), {
      timeout: 60_000,
    });
    expect(refs().map((ref) => existsSync(ref))).toEqual([true, false, false, true]);
    snapshots.installing(refs()[3] ?? '');
    await expect(receive()).rejects.toMatchObject({ code: 'overloaded' });
    snapshots.installed(refs()[0] ?? '');
    await receive();
  });
});

describe('sending', () => {
  test('each gets a file of its own, which goes afterwards', async () => {
    const sent: string[] = [];
    const { snapshots, events, dumped } = setUp(async (to, name, _header, source) => {
      let text = '';
      for await (const chunk of source) text += Buffer.from(chunk).toString();
      sent.push(`${name} to ${to}: ${text}`);
    });
    snapshots.send({ to: 'b', requestId: 1, atLeast: 10 });
    snapshots.send({ to: 'c', requestId: 2, atLeast: 10 });
    await snapshots.idle();
    // They go beside each other: either may be first at its end.
    const texts = ['snapshot to b: the whole catalog', 'snapshot to c: the whole catalog'];
    expect(sent.sort()).toEqual(texts);
    expect(events).toHaveLength(2);
    for (const [to, requestId] of Object.entries({ b: 1, c: 2 }))
      expect(events).toContainEqual({ type: 'snapshot-sent', to, requestId, ok: true });
    expect(dumped()).toEqual({ dumps: 2, dumpingMax: 1 });
    expect(readdirSync(dir)).toEqual([]);
  });

  test('a slow peer gets one however often it asks, and holds up nobody, not even the end', async () => {
    const sent: string[] = [];
    const { snapshots, events, dumped } = setUp(async (to) => {
      sent.push(to);
      if (to === 'slow') await new Promise(() => undefined);
    });
    for (const to of ['slow', 'b', 'slow', 'c', 'd', 'slow'])
      snapshots.send({ to, requestId: 1, atLeast: 10 });
    await vi.waitFor(() => expect(events).toHaveLength(3), { timeout: 60_000 });
    snapshots.send({ to: 'slow', requestId: 2, atLeast: 10 });
    expect(sent.sort()).toEqual(['b', 'c', 'd', 'slow']);
    expect(dumped()).toEqual({ dumps: 4, dumpingMax: 1 });
    await snapshots.stop();
    expect(events.at(-1)).toMatchObject({ type: 'snapshot-sent', to: 'slow', ok: false });
    expect(readdirSync(dir)).toEqual([]);
  });

  test('no snapshot is written, and nothing is reported, for a member that is away', async () => {
    const { snapshots, events, failures, dumped } = setUp();
    for (let requestId = 1; requestId <= 3; requestId++)
      snapshots.send({ to: 'away', requestId, atLeast: 10 });
    await snapshots.idle();
    expect(events).toMatchObject([1, 2, 3].map((requestId) => ({ requestId, ok: false })));
    expect([dumped().dumps, failures]).toEqual([0, []]);
  });

  test.each(['overloaded', 'disk-full'] as const)(
    'a peer that says %s gets a rest, in which nothing is written out',
    async (code) => {
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
      try {
        const { snapshots, events, failures, dumped } = setUp(async (to) => {
          if (to === 'full') throw new AgentError(code, 'no room for a snapshot');
        });
        snapshots.send({ to: 'full', requestId: 1, atLeast: 10 });
        snapshots.send({ to: 'b', requestId: 2, atLeast: 10 });
        while (events.length === 0 || failures.length === 0)
          await new Promise((resolve) => setImmediate(resolve));
        await vi.advanceTimersByTimeAsync(10_000);
        snapshots.send({ to: 'full', requestId: 3, atLeast: 10 });
        expect(events).toEqual([{ type: 'snapshot-sent', to: 'b', requestId: 2, ok: true }]);
        await vi.advanceTimersByTimeAsync(10_000);
        expect(events.at(-1)).toEqual({
          type: 'snapshot-sent',
          to: 'full',
          requestId: 1,
          ok: false,
        });
        expect(dumped().dumps).toBe(2);
        snapshots.send({ to: 'full', requestId: 4, atLeast: 10 });
        while (dumped().dumps < 3) await new Promise((resolve) => setImmediate(resolve));
        await snapshots.stop();
      } finally {
        vi.useRealTimers();
      }
    },
  );

  test('the file for a peer that is gone is closed, though nobody has read it', async () => {
    const sources: unknown[] = [];
    const { snapshots, events } = setUp(async (_to, _name, _header, source) => {
      sources.push(source);
      throw new Error('not connected');
    });
    snapshots.send({ to: 'b', requestId: 1, atLeast: 10 });
    await snapshots.idle();
    expect(events).toMatchObject([{ type: 'snapshot-sent', ok: false }]);
    await vi.waitFor(() => expect(sources).toMatchObject([{ closed: true }]), { timeout: 60_000 });
  });

  test.each([
    ['older than wanted', 12, 13],
    ['of an index whose meta the log no longer has', 11, 1],
  ])('a snapshot %s is not sent, and the machine is told', async (_, index, atLeast) => {
    const { snapshots, events, failures } = setUp(undefined, { index });
    snapshots.send({ to: 'b', requestId: 1, atLeast });
    await snapshots.idle();
    expect(events).toEqual([{ type: 'snapshot-sent', to: 'b', requestId: 1, ok: false }]);
    expect(failures).toHaveLength(1);
  });
});
