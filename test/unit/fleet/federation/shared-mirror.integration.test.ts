/** The whole mirror of a leader with the engine ipfs-cluster, on a model service behind HTTP. */
import { expect, onTestFinished, test } from 'vitest';
import type { Daemons } from '#daemons/local-daemons.ts';
import { createMirror } from '#fleet/federation/mirror.ts';
import type { MirrorNode } from '#fleet/federation/mirror-changes.ts';
import { windowPins } from '#fleet/federation/mirror-scope.ts';
import { serve } from '../../../http-server.ts';
import { open, setUp } from './open-fleet.ts';
import { cidOf } from './shared-fleet.ts';

const poll = <T>(read: () => T) => expect.poll(read, { timeout: 25_000 });
const sortedCids = (count: number): string[] =>
  Array.from({ length: count }, (_, n) => cidOf(n)).sort();

/** The mirror's clock stands still, so a list of a large pinset never gets old. */
async function mirrorOf(fleet: ReturnType<typeof open>) {
  const { service, sightings, deps } = fleet.leader();
  const seen = { lists: 0, writes: [] as string[] };
  const daemon = { state: 'running', checkError: null };
  const server = await serve((request, response) => {
    const { pathname: path, searchParams } = new URL(request.url ?? '', 'http://service');
    const { method = 'GET' } = request;
    if (path === '/allocations') {
      seen.lists += 1;
      const lines = service.list().map((entry) => `${JSON.stringify(entry)}\n`);
      return response.end(lines.join(''));
    }
    if (method !== 'GET') seen.writes.push(path.slice('/pins/'.length));
    const answer = service.answer({ method, path, query: Object.fromEntries(searchParams) });
    return response.writeHead(answer === null ? 404 : 200).end(JSON.stringify(answer ?? {}));
  });
  const endpoint = { url: server.url, authorization: null, tls: null };
  const one = (type: string) => ({
    endpoint: () => (type === 'ipfs' ? null : endpoint),
    view: () => daemon,
  });
  const mirror = createMirror({
    shared: { ...deps, sightings },
    node: () => fleet.node as unknown as MirrorNode,
    record: () => fleet.record,
    daemons: () => ({ one }) as unknown as Daemons,
    hold: () => undefined,
    announceChange: async () => undefined,
    car: async function* () {},
    verify: async () => undefined,
    copiesOf: async () => [],
    bytesFreeOf: () => null,
    nowMs: () => 0,
    wallMs: deps.wallMs,
    event: deps.event,
    onFailure: deps.onFailure,
  });
  onTestFinished(async () => {
    await mirror.stop();
    await server.close();
  });
  mirror.start();
  return { mirror, seen, daemon };
}

test('a catch-up takes in what a resting mirror has not listed yet, with one listing', async () => {
  const fleet = await setUp(windowPins);
  const { mirror, seen } = await mirrorOf(fleet);
  await poll(() => mirror.state().state).toBe('mirroring');
  fleet.services[0].pin(cidOf(-1));
  expect(await Promise.all([mirror.catchUp(), mirror.catchUp()])).toEqual([null, null]);
  expect(fleet.ours()).toContain(cidOf(-1));
  expect(seen.lists).toBe(2);
});

test('a catch-up without a service says why it has failed', async () => {
  const { mirror, daemon } = await mirrorOf(open());
  daemon.state = 'stopped';
  expect(await mirror.catchUp()).toBe("the leader's ipfs-cluster-service is stopped");
});

test('a catch-up fails while the service is behind, and takes in what that service has', async () => {
  const fleet = await setUp(1);
  const { mirror, daemon } = await mirrorOf(fleet);
  const problems = [{ code: 'pinset-behind', text: 'it lacks pins' }];
  Object.assign(daemon, { finding: { problems } });
  fleet.services[0].pin(cidOf(1));
  expect(await mirror.catchUp()).toBe("the leader's ipfs-cluster-service is behind: it lacks pins");
  expect(fleet.ours()).toContain(cidOf(1));
});

test('a catch-up waits for a service that is starting', async () => {
  const fleet = await setUp(1);
  const { mirror, daemon } = await mirrorOf(fleet);
  daemon.state = 'starting';
  fleet.services[0].pin(cidOf(1));
  const caughtUp = mirror.catchUp();
  await poll(() => mirror.state().code).toBe('no-trusted-service');
  daemon.state = 'running';
  expect(await caughtUp).toBeNull();
  expect(fleet.ours()).toContain(cidOf(1));
});

test('a catch-up fails if the node stops leading while its service starts', async () => {
  const fleet = await setUp(1);
  const { mirror, daemon } = await mirrorOf(fleet);
  daemon.state = 'starting';
  fleet.services[0].pin(cidOf(1));
  const caughtUp = mirror.catchUp();
  await poll(() => mirror.state().code).toBe('no-trusted-service');
  Object.assign(fleet.node.replica, { mayAct: () => null });
  daemon.state = 'running';
  expect(await caughtUp).toBe('the leader has changed');
  expect(fleet.ours()).toEqual(fleet.cids);
});

test('during a pause, a catch-up fails only if a pin waits, and the state counts it', async () => {
  const fleet = await setUp(1);
  const { query } = fleet.node.stores.catalog;
  const paused = { value: { pause: { expiresAtMs: null } } };
  Object.assign(fleet.node.stores.catalog, {
    query: (name: never, args: never) => (name === 'operations' ? paused : query(name, args)),
  });
  const { mirror } = await mirrorOf(fleet);
  expect(await mirror.catchUp()).toBeNull();
  fleet.services[0].pin(cidOf(1));
  expect(await mirror.catchUp()).toBe('the cluster is paused');
  await poll(() => mirror.state().incoming).toBe(1);
  expect(fleet.ours()).toEqual(fleet.cids);
});

test('their pins come in before any of ours go out, and hide none of those', async () => {
  const fleet = open();
  const cids = sortedCids(windowPins + 300);
  const theirs = cids.slice(-200);
  for (const cid of cids.slice(0, -200)) fleet.add(cid);
  for (const cid of theirs) fleet.services[0].pin(cid);
  const { mirror, seen } = await mirrorOf(fleet);
  await poll(() => seen.writes.length).toBeGreaterThan(0);
  expect(fleet.ours()).toEqual(cids);
  await poll(() => mirror.state().state).toBe('mirroring');
  expect(mirror.state().queued).toBe(cids.length - fleet.services[0].list().length);
});

test('entries without a pin here do not hide the pins that ipfs-cluster lacks', async () => {
  const fleet = open();
  const cids = sortedCids(windowPins + 300);
  const expired = { expire_at: new Date(1000).toISOString() };
  for (const cid of cids.slice(0, 200)) fleet.add(cid);
  for (const cid of cids.slice(200)) fleet.services[0].pin(cid, expired);
  const { mirror, seen } = await mirrorOf(fleet);
  await poll(() => mirror.state().state).toBe('mirroring');
  expect(mirror.state().queued).toBe(200 - seen.writes.length);
});

test('pins that ipfs-cluster lacks do not wait until all others are rewritten', async () => {
  const fleet = open();
  const cids = sortedCids(windowPins + 100);
  const lacking = [cids[windowPins - 1] ?? '', cids.at(-1) ?? ''];
  const stale = { name: 'old', metadata: { bellwether: 'pin' } };
  for (const cid of cids) {
    fleet.add(cid);
    if (!lacking.includes(cid)) fleet.services[0].pin(cid, stale);
  }
  const { seen } = await mirrorOf(fleet);
  await poll(() => seen.writes).toEqual(expect.arrayContaining(lacking));
  expect(Math.max(...lacking.map((cid) => seen.writes.indexOf(cid)))).toBeLessThan(200);
});
