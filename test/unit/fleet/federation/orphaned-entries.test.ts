/** A member removes the entries of removed pins that only its own service has. */
import { expect, onTestFinished, test } from 'vitest';
import { createOrphanedEntries, isEnded } from '#fleet/federation/orphaned-entries.ts';
import { serve } from '../../../http-server.ts';
import { createService } from './crdt-services.ts';
import { cidOf } from './shared-fleet.ts';

const cid = cidOf(0);
const marked = { metadata: { bellwether: 'pin' } };
const removedAtMs = 100_000;
const row = { entries: [], digests: {}, writtenAtMs: 50_000, isOwn: false };

async function open(isShared = true) {
  const world = {
    nowMs: 50_000,
    kind: 'ipfs_cluster_service',
    mode: 'managed',
    state: 'running',
    held: null as string | null,
    row: row as object | null,
    pid: 1,
    leads: false,
    isPaused: false,
    removedAtMs: removedAtMs as number | null,
    listings: 0,
    announced: [] as string[],
    events: [] as string[],
    /** What happens in the service after it was listed. */
    onAnnounce: () => {},
    /** What a linearizable read brings. */
    onRead: () => {},
  };
  const service = createService('own', ['own'], () => world.nowMs);
  const server = await serve(({ method = 'GET', url = '' }, response) => {
    const [path = ''] = url.split('?');
    if (path !== '/allocations') {
      const answer = service.answer({ method, path });
      return response.writeHead(answer === null ? 404 : 200).end(JSON.stringify(answer));
    }
    world.listings += 1;
    const lines = service.list().map((entry) => `${JSON.stringify(entry)}\n`);
    return response.end(lines.join(''));
  });
  onTestFinished(server.close);
  const answers = {
    operations: () => ({ pause: world.isPaused ? { expiresAtMs: null } : null }),
    'tombstones.list': ({ above }) => ({ tombstones: above < 5 ? [{ removedAtMs }] : [] }),
    'clusterPins.get': ({ cids }) =>
      cids.map((each) => ({
        cid: each,
        row: world.row,
        removedAtMs: each === cid ? world.removedAtMs : null,
      })),
  } satisfies Record<string, (args: { above: number; cids: string[] }) => unknown>;
  const query = async (name: keyof typeof answers, args: never) => ({ value: answers[name](args) });
  const node = {
    self: 'a',
    stores: { catalog: { query, appliedIndex: () => 5 } },
    replica: { mayAct: () => (world.leads ? {} : null), read: async () => world.onRead() },
  };
  const daemon = {
    endpoint: () => ({ url: server.url, authorization: null, tls: null }),
    view: () => ({ mode: world.mode, state: world.state, held: world.held, pid: world.pid }),
  };
  const { round } = createOrphanedEntries({
    node: () => node as never,
    daemons: () => ({ one: () => daemon as never }),
    record: () => ({ peers: [{ node: 'a', kind: world.kind }] }) as never,
    isShared,
    announceChange: async (each) => {
      world.announced.push(each);
      world.onAnnounce();
    },
    nowMs: () => world.nowMs,
    wallMs: () => world.nowMs,
    event: (type) => void world.events.push(type),
    onFailure: (text) => expect.unreachable(text),
  });
  async function listedAt(nowMs: number): Promise<string[]> {
    world.nowMs = nowMs;
    await round();
    return service.list().map((entry) => entry.cid);
  }
  return { world, service, listedAt };
}

test('the entry of a removed pin goes once the leader has had its time, and others stay', async () => {
  const { world, service, listedAt } = await open();
  service.pin(cid, marked);
  service.pin(cidOf(1), marked);
  expect(await listedAt(114_999)).toEqual([cid, cidOf(1)]);
  expect(await listedAt(115_000)).toEqual([cidOf(1)]);
  expect([world.announced, world.events]).toEqual([[cid], ['cluster-unpin']]);
});

test.each([
  { isShared: true, writtenAtMs: 50_000, left: [] },
  { isShared: true, writtenAtMs: 51_000, left: [cid] },
  { isShared: false, writtenAtMs: 50_000, left: [cid] },
])("a user's entry goes only if the shared pin's removal has ended it: %o", async (how) => {
  const { world, service, listedAt } = await open(how.isShared);
  world.nowMs = how.writtenAtMs;
  service.pin(cid);
  expect(await listedAt(200_000)).toEqual(how.left);
});

test("the mirror's own entry goes, although the removed pin was never shared", async () => {
  const { world, service, listedAt } = await open(false);
  world.row = null;
  service.pin(cid, marked);
  expect(await listedAt(200_000)).toEqual([]);
});

test("a user's entry stays if the removed pin was never shared", async () => {
  const { world, service, listedAt } = await open();
  world.row = null;
  service.pin(cid);
  expect(await listedAt(200_000)).toEqual([cid]);
});

test('an entry that a user writes after the listing stays', async () => {
  const { world, service, listedAt } = await open();
  service.pin(cid);
  world.onAnnounce = () => void service.pin(cid);
  expect(await listedAt(200_000)).toEqual([cid]);
});

test('an entry that goes by itself after the listing is not unpinned again', async () => {
  const { world, service, listedAt } = await open();
  service.pin(cid, marked);
  world.onAnnounce = () => void service.unpin(cid);
  expect([await listedAt(200_000), world.events]).toEqual([[], []]);
});

test('neither a shard nor the entry of a living pin has ended', () => {
  const entry = createService('own', ['own'], () => 0).pin(cid, marked);
  const known = { row, removedAtMs } as never;
  expect(isEnded(entry, known, true)).toBe(true);
  expect(isEnded({ ...entry, type: 'shard-pin' }, known, true)).toBe(false);
  expect(isEnded(entry, { row, removedAtMs: null } as never, true)).toBe(false);
});

test.each([
  { mode: 'external' },
  { kind: 'ipfs_cluster_follow' },
  { state: 'starting' },
  { held: 'an operator has stopped it' },
  { isPaused: true },
  { leads: true },
])('nothing is listed or removed with %o', async (how) => {
  const { world, service, listedAt } = await open();
  service.pin(cid, marked);
  Object.assign(world, how);
  expect([await listedAt(200_000), world.listings]).toEqual([[cid], 0]);
});

test.each([
  ['the pin was made again', { removedAtMs: null }],
  ['the pin was made and removed again', { removedAtMs: 199_000 }],
  ['the cluster is paused', { isPaused: true }],
  ['the agent was frozen', { nowMs: 202_001 }],
])('the entry stays if the confirming read shows that %s, and is tried again', async (_, news) => {
  const { world, service, listedAt } = await open();
  service.pin(cid, marked);
  world.onRead = () => void Object.assign(world, news);
  expect(await listedAt(200_000)).toEqual([cid]);
  Object.assign(world, { removedAtMs, isPaused: false, onRead: () => {} });
  expect(await listedAt(300_000)).toEqual([]);
});

test('the pinset is listed again only after a restart, which may forget the unpin', async () => {
  const { world, service, listedAt } = await open();
  service.pin(cid, marked);
  await listedAt(200_000);
  expect([await listedAt(300_000), world.listings]).toEqual([[], 1]);
  service.kill(1);
  world.pid = 2;
  expect([await listedAt(400_000), world.listings]).toEqual([[], 2]);
});
