/** Setting, reading and rolling back names, and `@NAME` in other routes, on a real catalog. */
import { expect, test, vi } from 'vitest';
import { namesMax, settingsDefault, writeName } from '#cluster/catalog/names/names.ts';
import { queries } from '#cluster/catalog/queries.ts';
import type { SearchApi } from '#search/api.ts';
import { nobodysCid } from '../../../conformance/content.ts';
import { pin } from '../../cluster/catalog/log-writer.ts';
import { useNodes } from './cluster.ts';

const setUp = useNodes();
const a = nobodysCid(1);
const b = nobodysCid(2);
const c = nobodysCid(3);
const site = '/v1/names/site';

test('one entry moves the name, pins the CID and queues it for indexing', async () => {
  const { call, set, bench, pinOf } = setUp();
  const before = bench.log.index();
  expect(await set('site', `ipfs://${a}`)).toBe(before + 1);
  expect(bench.log.index()).toBe(before + 1);
  expect(await call('GET', site)).toMatchObject({
    headers: { etag: `"${before + 1}"` },
    body: { name: 'site', cid: a, version: before + 1, ipns: null, public: false, keep: 10 },
  });
  expect(pinOf(a)).toMatchObject({ name: 'site', min: 2, max: 3 });
  const queued = { index: 'content_metadata', key: `$bw/queue/${a}` } as const;
  expect(queries['index.get'](bench.db, queued)).not.toBeNull();
});

test('an existing pin keeps its policy, and the next version gets its copies', async () => {
  const { call, set, pinOf } = setUp();
  const policy = { name: 'mine', min: 4, max: 5, labels: { team: 'web' } };
  await call('PUT', `/v1/pins/${a}`, policy);
  await set('site', a);
  await set('site', b);
  expect([pinOf(a), pinOf(b)]).toMatchObject([policy, { name: 'site', min: 4, max: 5 }]);
});

test('the same CID makes no new version, even with another `keep`', async () => {
  const { call, set, history, bench } = setUp();
  const version = await set('site', a);
  expect((await call('PUT', site, { cid: a })).body).toMatchObject({ version, moved: false });
  expect(bench.log.index()).toBe(version);
  expect(await set('site', a, 3)).toBe(version);
  await set('site', b);
  expect((await call('GET', site)).body.keep).toBe(3);
  expect(await history('site')).toMatchObject([{ cid: b }, { cid: a, version }]);
});

test('of two writers that expect one version, one wins and the other gets a conflict', async () => {
  const one = setUp();
  const two = setUp(one.bench);
  const version = await one.set('site', a);
  one.meanwhile.push(() => two.call('PUT', site, { cid: c }, { 'if-match': `"${version}"` }));
  expect(await one.call('PUT', `${site}?expectedVersion=${version}`, { cid: b })).toMatchObject({
    status: 409,
    body: { currentVersion: version + 1, detail: `name site is at version ${version + 1}` },
  });
  expect([one.pinOf(b), (await one.call('GET', site)).body.cid]).toEqual([null, c]);
  expect((await one.call('PUT', site, { cid: b }, { 'if-none-match': '*' })).status).toBe(409);
  expect((await one.call('DELETE', `${site}?expectedVersion=${version}`)).status).toBe(409);
});

test('writers that expect nothing each get a version', async () => {
  const one = setUp();
  const two = setUp(one.bench);
  await Promise.all([one.set('site', a), two.set('site', b), one.set('site', c)]);
  expect((await one.history('site')).map(({ cid }) => cid).sort()).toEqual([a, b, c].sort());
});

test('a name that is made again does not match a version of its former self', async () => {
  const { call, set } = setUp();
  const version = await set('site', a);
  await call('DELETE', site);
  await set('site', a);
  expect((await call('PUT', `${site}?expectedVersion=${version}`, { cid: b })).status).toBe(409);
});

test('a rollback is a new version with an earlier CID', async () => {
  const { call, set, history } = setUp();
  const back = (body?: object) => call('POST', `${site}/rollback`, body);
  expect((await back()).body.detail).toContain('no name site');
  const first = await set('site', a);
  expect((await back()).body.detail).toContain('no earlier version');
  await set('site', b);
  await set('site', c);
  expect((await back()).body).toMatchObject({ cid: b, version: first + 3 });
  expect((await back({ to: first })).body.cid).toBe(a);
  expect(await back({ to: 999 })).toMatchObject({ status: 404 });
  expect((await history('site')).map(({ cid }) => cid)).toEqual([a, b, c, b, a]);
});

test('a repeated request gets its first answer, on any node and after later moves', async () => {
  const one = setUp();
  const two = setUp(one.bench);
  const put = [`${site}?expectedVersion=0`, { cid: a }, { 'idempotency-key': 'put' }] as const;
  const back = [`${site}/rollback`, {}, { 'idempotency-key': 'back' }] as const;
  const made = await one.call('PUT', ...put);
  await one.set('site', b);
  const rolled = await one.call('POST', ...back);
  await one.set('site', c);
  expect((await two.call('PUT', ...put)).body).toEqual(made.body);
  expect((await two.call('POST', ...back)).body).toEqual(rolled.body);
  expect((await one.history('site')).map(({ cid }) => cid)).toEqual([c, a, b, a]);
});

test('a key that has moved a name is refused with another request', async () => {
  const { call, history } = setUp();
  const key = { 'idempotency-key': 'once' };
  await call('PUT', site, { cid: a });
  await call('PUT', site, { cid: b }, key);
  const refused = { status: 409, body: { detail: expect.stringContaining('another request') } };
  expect(await call('PUT', site, { cid: c }, key)).toMatchObject(refused);
  expect(await call('POST', `${site}/rollback`, {}, key)).toMatchObject(refused);
  expect(await history('site')).toMatchObject([{ cid: b }, { cid: a }]);
  expect((await history('site'))[0]).not.toHaveProperty('key');
});

test('a move keeps settings that a later release wrote', async () => {
  const { set, bench } = setUp();
  const settings = { ...settingsDefault, later: 'kept' };
  const commands = writeName('site', null, { versions: [{ cid: a }], settings });
  bench.run({ type: 'batch', commands });
  await set('site', b);
  expect(queries['names.get'](bench.db, { name: 'site' })?.settings).toEqual({
    ...settings,
    copies: { min: 2, max: 3, on: [] },
  });
});

test('names are listed in pages, and their number is limited', async () => {
  const { call, set, bench } = setUp();
  const value = { versions: [{ cid: a }], settings: settingsDefault };
  const names = Array.from({ length: namesMax }, (_, at) => `n${1000 + at}`);
  bench.run({ type: 'batch', commands: names.flatMap((name) => writeName(name, null, value)) });
  expect((await call('GET', '/v1/names?limit=2&after=n1000')).body).toMatchObject({
    names: [{ name: 'n1001' }, { name: 'n1002' }],
    next: 'n1002',
  });
  expect((await call('PUT', site, { cid: a })).status).toBe(413);
  await set('n1999', b);
  await set('n1000', c);
  await set('n1000', a);
  expect(queries['tree.searched'](bench.db, {}).folded).toEqual([c]);
});

test('bad input is refused with its cause, and writes nothing', async () => {
  const { call, bench, rows } = setUp();
  await call('PUT', `/v1/pins/${b}`, { expiresAt: '2999-01-01T00:00:00Z' });
  bench.run({ ...pin(c), name: `$bw/pack/${a}` });
  const cases: [string, object, number, string][] = [
    ['Site', { cid: a }, 400, 'lower-case'],
    ['a%2Fb', { cid: a }, 400, 'lower-case'],
    ['x'.repeat(64), { cid: a }, 400, '1 to 63'],
    ['site', { cid: 'nonsense' }, 400, 'It takes a CID'],
    ['site', { cid: '@' }, 400, 'lower-case'],
    ['site', { cid: '@other' }, 404, 'no name other'],
    ['site', { cid: a, keep: 0 }, 400, 'body.keep'],
    ['site', { cid: a, public: 'yes' }, 400, 'public'],
    ['site', { cid: b }, 409, '--expire-in never'],
    ['site', { cid: c }, 400, 'search result'],
  ];
  for (const [name, body, status, cause] of cases)
    expect(await call('PUT', `/v1/names/${name}`, body)).toMatchObject({
      status,
      body: { detail: expect.stringContaining(cause) },
    });
  expect(rows()).toEqual([]);
});

test('routes that take no path take the CID at the path of a name', async () => {
  const { call, set, store, pinOf } = setUp();
  const { root, cids } = await store({ 'docs/a.txt': 'a', 'b.txt': 'b' });
  await set('site', root);
  await set('docs', '@site/docs/');
  expect((await call('GET', '/v1/pins/@docs')).body.cid).toBe(cids.docs);
  expect((await call('POST', '/v1/pins', { cid: '@docs/a.txt' })).body.cid).toBe(
    cids['docs/a.txt'],
  );
  expect((await call('POST', '/v1/indexing/rebuild', { cid: '@site' })).body.queued).toBe(1);
  const batch = { pin: ['@site/b.txt', '@site/none', '@none'], unpin: ['@site/docs/a.txt'] };
  expect((await call('POST', '/v1/pins/batch', batch)).body.results).toMatchObject([
    { ok: true, cid: cids['b.txt'] },
    { code: 'not-found', cid: '@site/none' },
    { code: 'not-found', cid: '@none' },
    { ok: true },
  ]);
  expect(pinOf(cids['docs/a.txt'] ?? '')).toBeNull();
});

test('the gateway redirects a name to its CID, and forbids caching that', async () => {
  const { call, set } = setUp();
  await set('site', a);
  expect(await call('GET', '/ipfs/@site/a%20%3F/b/?x=1')).toMatchObject({
    status: 302,
    headers: { location: `/ipfs/${a}/a%20%3F/b/?x=1`, 'cache-control': 'no-store' },
  });
  expect((await call('GET', '/ipfs/@none')).status).toBe(404);
});

test("search and the graph take names, and users' nodes may still begin with @", async () => {
  const { agent, call, set } = setUp();
  await set('site', a);
  const ask = vi.fn(async (_query: object) => ({ value: {}, appliedIndex: 1, staleMs: 0 }));
  agent.search = () => ({ files: ask, text: ask, neighbors: ask, path: ask }) as never as SearchApi;
  await call('GET', '/v1/search?q=x&in=@site/docs/');
  await call('GET', '/v1/search?q=x&allVersions=true');
  await call('GET', '/v1/search/text?cid=@site/docs&path=a.md');
  await call('GET', '/v1/graph/neighbors?node=@site/a.md');
  await call('GET', '/v1/graph/path?from=@alice&to=@site');
  expect(ask.mock.calls.map(([query]) => query)).toMatchObject([
    { within: { cid: a, path: 'docs' }, allVersions: false },
    { within: undefined, allVersions: true },
    { cid: a, path: 'docs/a.md' },
    { node: `${a}/a.md` },
    { from: '@alice', to: a },
  ]);
});
