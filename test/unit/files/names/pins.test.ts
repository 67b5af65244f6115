/** Which pins a name keeps and removes, beside users and pinning requests, on a real catalog. */
import { expect, test } from 'vitest';
import { queries } from '#cluster/catalog/queries.ts';
import { putRow, requestIndexing } from '#search/plan/rows.ts';
import { nobodysCid } from '../../../conformance/content.ts';
import { useNodes } from './cluster.ts';

const setUp = useNodes();
const a = nobodysCid(1);
const b = nobodysCid(2);
const c = nobodysCid(3);
const site = '/v1/names/site';

test('old versions go only once the current one is verified, and leave no rows', async () => {
  const { call, set, verified, pinnedOf, history, rows } = setUp();
  verified.add(a).add(b);
  await set('site', a, 2);
  await set('site', b);
  const version = await set('site', c);
  expect(await pinnedOf(a, b, c)).toEqual([a, b, c]);
  verified.add(c);
  expect(await pinnedOf(a, b, c)).toEqual([b, c]);
  expect(await history('site')).toMatchObject([{ cid: c, version }, { cid: b }]);
  expect(rows().filter((key) => key.includes('surplus') || key.includes(a))).toEqual([]);
  expect((await call('DELETE', site)).body.unpinned).toEqual([c, b]);
  expect([await pinnedOf(b, c), rows()]).toEqual([[], []]);
});

test.each(['is indexed', 'has waited five minutes'])(
  'the indexed version stays until the next one %s',
  async (end) => {
    const { agent, bench, set, verified, pinnedOf } = setUp();
    const indexed = (cid: string) =>
      bench.run(putRow('pin', cid, { hasText: true, indexer: 1, model: null }));
    verified.add(a).add(b);
    await set('site', a, 1);
    indexed(a);
    await set('site', b);
    bench.run(requestIndexing(b));
    const { atMs } = queries['names.get'](bench.db, { name: 'site' })?.versions[0] ?? { atMs: 0 };
    agent.reachedWallMs = () => atMs + 299_000;
    expect(await pinnedOf(a, b)).toEqual([a, b]);
    if (end === 'is indexed') indexed(b);
    else agent.reachedWallMs = () => atMs + 300_000;
    expect(await pinnedOf(a, b)).toEqual([b]);
  },
);

test('nothing is released by a follower, in a pause, or after a move to unverified content', async () => {
  const { agent, set, verified, pinnedOf, meanwhile } = setUp();
  verified.add(b);
  await set('site', a, 1);
  await set('site', b);
  const { answer } = agent;
  agent.answer = { ...answer, acting: false };
  expect(await pinnedOf(a)).toEqual([a]);
  agent.answer = answer;
  const { paused } = agent.operations;
  Object.assign(agent.operations, { paused: async () => ({}) });
  expect(await pinnedOf(a)).toEqual([a]);
  Object.assign(agent.operations, { paused });
  meanwhile.push(() => set('site', c));
  expect(await pinnedOf(a, b, c)).toEqual([a, b, c]);
});

test('a CID stays while another version, name or pinning request needs it', async () => {
  const { call, set, verified, pinnedOf, rows } = setUp();
  verified.add(a).add(b);
  for (const cid of [a, b, a]) await set('site', cid, 1);
  expect(await pinnedOf(a, b)).toEqual([a]);
  await set('other', a);
  const { requestid } = (await call('POST', '/pinning/pins', { cid: a })).body;
  await call('DELETE', site);
  await call('DELETE', `/pinning/pins/${requestid}`);
  expect(await pinnedOf(a)).toEqual([a]);
  const again = (await call('POST', '/pinning/pins', { cid: a })).body;
  await call('DELETE', '/v1/names/other');
  expect(await pinnedOf(a)).toEqual([a]);
  await call('DELETE', `/pinning/pins/${again.requestid}`);
  expect([await pinnedOf(a), rows()]).toEqual([[], []]);
});

test('a pin that a user made before, afterwards or during its release stays', async () => {
  const { call, set, verified, pinnedOf, meanwhile, history } = setUp();
  const last = nobodysCid(4);
  await call('PUT', `/v1/pins/${a}`);
  for (const cid of [a, b, c, last]) await set('site', cid, 1);
  await call('PUT', `/v1/pins/${b}`);
  expect((await history('site')).map(({ pin }) => pin)).toEqual(['name', 'name', 'user', 'user']);
  verified.add(last);
  meanwhile.push(() => call('PUT', `/v1/pins/${c}`));
  await pinnedOf();
  expect(await pinnedOf(a, b, c)).toEqual([a, b, c]);
  expect(await history('site')).toHaveLength(1);
});

test("removing a version's pin leaves it to the name", async () => {
  const { call, set, pinnedOf } = setUp();
  for (const cid of [a, b, c]) await call('PUT', `/v1/pins/${cid}`);
  for (const cid of [a, b, c]) await set('site', cid);
  expect((await call('DELETE', `/v1/pins/${a}`)).body.keptFor).toEqual(['site']);
  expect((await call('POST', '/v1/pins/batch', { unpin: [b] })).body.results).toMatchObject([
    { ok: true, keptFor: ['site'] },
  ]);
  expect((await call('DELETE', '/v1/pins/@site?expectedVersion=1')).status).toBe(409);
  expect(await pinnedOf(a, b, c)).toEqual([a, b, c]);
  await call('DELETE', site);
  expect(await pinnedOf(a, b, c)).toEqual([c]);
});

const expiry = { expiresInMs: 1e10 };
const endings = [
  ['a removal', 'DELETE', `/v1/pins/${a}`, undefined, 'keptFor'],
  ['a removal in a batch', 'POST', '/v1/pins/batch', { unpin: [a] }, 'keptFor'],
  ['an expiry', 'PUT', `/v1/pins/${a}`, expiry, 'cannot expire'],
  ['an expiry in a batch', 'POST', '/v1/pins/batch', { pin: [{ cid: a, ...expiry }] }, 'cannot'],
] as const;

test.each(endings)(
  '%s spares a pin that is named meanwhile',
  async (_, method, url, body, told) => {
    const { call, set, pinOf, meanwhile } = setUp();
    await call('PUT', `/v1/pins/${a}`);
    meanwhile.push(() => set('site', a));
    const answer = await call(method, url, body, { 'idempotency-key': 'once' });
    expect(JSON.stringify(answer.body)).toContain(told);
    expect(pinOf(a)).toMatchObject({ expiresAtMs: null });
  },
);

test('a pin that is removed while it is being named is made again', async () => {
  const { call, set, meanwhile, history } = setUp();
  await call('PUT', `/v1/pins/${a}`);
  meanwhile.push(() => call('DELETE', `/v1/pins/${a}`));
  await set('site', a);
  expect(await history('site')).toMatchObject([{ pin: 'name' }]);
});

test('a pin that an older release removed is shown, releases nothing, and can be restored', async () => {
  const { set, bench, verified, pinnedOf, history } = setUp();
  verified.add(b);
  await set('site', a, 1);
  await set('site', b);
  bench.run({ type: 'pin.rm', cid: b, expectedVersion: null });
  expect(await pinnedOf(a, b)).toEqual([a]);
  expect(await history('site')).toMatchObject([{ pin: 'missing' }, { pin: 'name' }]);
  await set('site', b);
  expect(await pinnedOf(a, b)).toEqual([b]);
});

test('unverified versions are limited, and a verified one ends the pile', async () => {
  const { call, set, verified, pinnedOf, history } = setUp();
  verified.add(a);
  for (let at = 1; at <= 100; at++) await set('site', nobodysCid(at));
  expect((await call('PUT', site, { cid: b })).body.detail).toContain('has 100 versions');
  await set('site', a);
  expect(await pinnedOf(a, b)).toEqual([a]);
  expect(await history('site')).toHaveLength(10);
});

test('the guard against mass removals delays no release, but asks before a name goes', async () => {
  const { call, set, verified, pinnedOf } = setUp();
  const others = Array.from({ length: 100 }, (_, at) => nobodysCid(10 + at));
  await call('POST', '/v1/pins/batch', { pin: others });
  await call('POST', '/v1/pins/batch', { unpin: others });
  verified.add(b);
  await set('site', a, 1);
  await set('site', b);
  await set('other', c);
  expect(await pinnedOf(a)).toEqual([]);
  expect((await call('DELETE', '/v1/names/other')).body.code).toBe('needs-confirmation');
  expect((await call('DELETE', '/v1/names/other?confirmMany=true')).body.unpinned).toEqual([c]);
});

test('the release of 120 old versions leaves the allowance for removals whole', async () => {
  const { agent, call, set, verified, pinnedOf } = setUp();
  const cids = Array.from({ length: 122 }, (_, at) => nobodysCid(200 + at));
  for (const [at, cid] of cids.entries()) await set(`site-${at % 2}`, cid, 1);
  const laterMs = agent.clusterWallMs() + 86_400_000;
  agent.clusterWallMs = () => laterMs;
  for (const cid of cids) verified.add(cid);
  expect(await pinnedOf(...cids)).toEqual(cids.slice(-2));
  const others = Array.from({ length: 100 }, (_, at) => nobodysCid(10 + at));
  await call('POST', '/v1/pins/batch', { pin: others });
  await call('POST', '/v1/pins/batch', { unpin: others });
  expect(await pinnedOf(...others)).toEqual([]);
});

test('a name is held back once ten versions too many have piled up for 15 minutes', async () => {
  const { bench, set, verified, pinnedOf, pinOf } = setUp();
  for (let at = 0; at < 11; at++) await set('site', nobodysCid(200 + at), 2);
  const begunMs = Number(pinOf(nobodysCid(202))?.createdAtMs);
  const heldBackAfter = (minutes: number) =>
    queries['names.heldBack'](bench.db, { wallMs: begunMs + minutes * 60_000 });
  expect(heldBackAfter(60)).toEqual([]);
  await set('site', a);
  expect([heldBackAfter(14), heldBackAfter(15)]).toEqual([[], ['site']]);
  verified.add(a);
  await pinnedOf(a);
  expect(heldBackAfter(60)).toEqual([]);
});

test('a pinning request for a name holds the CID that the name had then', async () => {
  const { call, set, pinOf } = setUp();
  await set('site', a);
  expect((await call('POST', '/pinning/pins', { cid: '@site' })).body.pin).toEqual({ cid: a });
  const listed = await call('GET', '/pinning/pins?cid=@site&status=queued,pinning,pinned');
  expect(listed.body.count).toBe(1);
  expect((await call('POST', '/pinning/pins', { cid: '@other' })).status).toBe(404);
  expect((await call('DELETE', site)).body.unpinned).toEqual([]);
  expect(pinOf(a)).not.toBeNull();
});

test('a name leads to its files when they are browsed', async () => {
  const { call, set, store } = setUp();
  await set('site', (await store({ 'docs/a.txt': 'walrus' })).root);
  expect((await call('GET', '/v1/files/@site/docs')).body.entries).toMatchObject([
    { name: 'a.txt', bytes: 6 },
  ]);
});

test('a version counts as needed, so an ipfs-cluster that shares the pinset cannot end it', async () => {
  const { bench, call, set } = setUp();
  await set('site', a);
  await call('PUT', `/v1/pins/${b}`, {});
  const shared = queries['clusterPins.get'](bench.db, { cids: [a, b] });
  expect(shared.map(({ isNeeded }) => isNeeded)).toEqual([true, false]);
});
