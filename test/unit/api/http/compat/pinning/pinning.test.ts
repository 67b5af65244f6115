/** The Pinning Service API and the pin filters, on a real catalog. */

import { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Scope } from '#base/wire/trust/api-token.ts';
import type { IndexRecord } from '#cluster/catalog/index/query-index.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { PinState } from '#content/api.ts';
import type { RequestStatus } from '#files/pins/requests/listing.ts';
import { releaseReplacedPins } from '#files/pins/requests/releases.ts';
import { requestProgressOf } from '#files/pins/requests/rules.ts';
import { supersedes } from '#files/pins/rules.ts';
import type { PinReport } from '#replication/pin-reports.ts';
import { nobodysCid } from '../../../../../conformance/content.ts';
import { ask } from '../../../../cluster/catalog/ask.ts';
import { createBench } from '../../../../cluster/catalog/log-writer.ts';
import { openPorts } from '../../open-ports.ts';
import { token } from '../../test-agent.ts';

const portOf = openPorts();
const a = nobodysCid(1);
const b = nobodysCid(2);
const c = nobodysCid(3);
const v0 = 'QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPbdG';

function reportOf(pin: Partial<PinRecord>, states: PinState[]): PinReport {
  const copies = states.map((state, i) => ({
    node: `node-${i}`,
    status: { state },
    verified: state === 'pinned',
  }));
  const verified = states.filter((state) => state === 'pinned').length;
  return {
    min: 2,
    bytes: null,
    ...pin,
    expiresAt: null,
    allocations: states,
    verified,
    copies,
  } as unknown as PinReport;
}

/** A node of the cluster whose catalog is `bench`. At first only the pin `a` has copies. */
function setUp(bench = createBench()) {
  const { agent, port } = portOf({ bench });
  const verified = new Set([a]);
  const { time, pinOf } = agent;
  const shown = (pin: PinRecord) =>
    reportOf(pin, verified.has(pin.cid) ? ['pinned', 'pinned'] : ['unavailable']);
  agent.pin = async (cid) => {
    const pin = pinOf(cid);
    if (pin === null) throw new AgentError('not-found', 'no pin');
    return shown(pin);
  };
  agent.pins = async (after, limit) => {
    const page = ask(bench.db, 'pins.list', { after, limit }) as {
      pins: PinRecord[];
      next: string | null;
    };
    return { ...page, pins: page.pins.map(shown) };
  };
  const call = (method: 'GET' | 'PUT' | 'POST' | 'DELETE', url: string, payload?: object) =>
    port.server.inject({
      method,
      url,
      headers: { authorization: `Bearer ${token}` },
      ...(payload && { payload }),
    });
  async function request(pin: object, replaced?: RequestStatus): Promise<RequestStatus> {
    const answer = await call(
      'POST',
      `/pinning/pins${replaced ? `/${replaced.requestid}` : ''}`,
      pin,
    );
    expect(answer.statusCode, answer.body).toBe(202);
    return answer.json();
  }
  const remove = async ({ requestid }: RequestStatus) =>
    (await call('DELETE', `/pinning/pins/${requestid}`)).statusCode;
  /** Runs the leader's round, and returns those of the CIDs that are pinned afterwards. */
  async function pinnedOf(...cids: string[]): Promise<string[]> {
    await releaseReplacedPins(agent);
    return cids.filter((cid) => pinOf(cid) !== null);
  }
  const rows = () =>
    (
      ask(bench.db, 'index.list', { index: 'content_metadata', derived: true }) as {
        entries: IndexRecord[];
      }
    ).entries;
  return { agent, bench, port, pinOf, call, request, remove, verified, time, pinnedOf, rows };
}

test('a pin goes with the last of its requests, also if two nodes take them at once', async () => {
  const one = setUp();
  const two = setUp(one.bench);
  const [last, ...others] = await Promise.all(
    [one, two, one, two].map((node) => node.request({ cid: a })),
  );
  expect(new Set([last, ...others].map((each) => each?.created)).size).toBe(4);
  await Promise.all(others.map((each, i) => (i % 2 ? one : two).remove(each)));
  expect(one.pinOf(a)).not.toBeNull();
  expect([
    await two.remove(last as RequestStatus),
    await one.remove(last as RequestStatus),
  ]).toEqual([202, 404]);
  expect(one.pinOf(a)).toBeNull();
  expect(
    ask(one.bench.db, 'index.list', { index: 'content_metadata', derived: true }),
  ).toMatchObject({ entries: [] });
});

test('a pin that was made another way, before or after the request, stays as it is', async () => {
  const { call, request, remove, pinOf } = setUp();
  await call('PUT', `/v1/pins/${a}`, { name: 'mine' });
  const requests = [await request({ cid: a, name: 'theirs' }), await request({ cid: b })];
  await call('PUT', `/v1/pins/${b}`);
  const before = [pinOf(a), pinOf(b)];
  for (const each of requests) expect(await remove(each)).toBe(202);
  expect([pinOf(a), pinOf(b)]).toEqual(before);
  expect(before).toMatchObject([{ name: 'mine' }, { cid: b }]);
});

test('a replacement is one step, and keeps the pin if the CID stays', async () => {
  const { request, remove, pinOf, bench } = setUp();
  const first = await request({ cid: a });
  const made = pinOf(a);
  const second = await request({ cid: a, name: 'renamed' }, first);
  expect([pinOf(a), await remove(first)]).toEqual([made, 404]);
  const { length } = bench.entries;
  await request({ cid: b }, second);
  expect([pinOf(a), pinOf(b)?.cid, bench.entries.length]).toEqual([made, b, length + 1]);
  expect(pinOf(b)).toMatchObject({ replaces: a, labels: {} });
});

test('replaced pins stay until a later one is verified, whichever node leads by then', async () => {
  const { request, bench } = setUp();
  await request({ cid: c }, await request({ cid: b }, await request({ cid: a })));
  const { pinnedOf, verified, rows } = setUp(bench);
  expect(await pinnedOf(a, b, c)).toEqual([a, b, c]);
  verified.add(b);
  expect(await pinnedOf(a, b, c)).toEqual([b, c]);
  verified.add(c);
  expect(await pinnedOf(a, b, c)).toEqual([c]);
  expect(rows()).toHaveLength(2);
});

test('a replaced pin stays when its other request goes, or the pin that replaced it', async () => {
  const { request, remove, call, pinnedOf } = setUp();
  const other = await request({ cid: a });
  await request({ cid: b }, await request({ cid: a }));
  expect(await remove(other)).toBe(202);
  expect((await call('DELETE', `/v1/pins/${b}`)).statusCode).toBe(200);
  expect(await pinnedOf(a, b)).toEqual([a]);
});

test('removing a request removes what it replaced, unless another request holds that', async () => {
  const { request, remove, pinnedOf, rows } = setUp();
  const other = await request({ cid: b });
  await remove(await request({ cid: c }, await request({ cid: b }, await request({ cid: a }))));
  expect(await pinnedOf(a, b, c)).toEqual([b]);
  await remove(other);
  expect([await pinnedOf(b), rows()]).toEqual([[], []]);
});

test('a replace back to an earlier CID keeps that one', async () => {
  const { request, remove, pinnedOf, rows } = setUp();
  const last = await request({ cid: a }, await request({ cid: b }, await request({ cid: a })));
  expect(await pinnedOf(a, b)).toEqual([a]);
  await remove(last);
  expect([await pinnedOf(a), rows()]).toEqual([[], []]);
});

test('no replaced pin goes on a follower, or while the cluster is paused', async () => {
  const { agent, request, pinnedOf } = setUp();
  await request({ cid: a }, await request({ cid: b }));
  const by = { owner: 'me', reason: '' };
  await agent.operations.pause(by, null);
  expect(await pinnedOf(b)).toEqual([b]);
  await agent.operations.resume();
  agent.answer = { ...agent.answer, acting: false };
  expect(await pinnedOf(b)).toEqual([b]);
});

test('replaces count for the guard against many removals', async () => {
  const { request, pinnedOf, time } = setUp();
  const cids = Array.from({ length: 110 }, (_, i) => nobodysCid(100 + i));
  for (const cid of cids) await request({ cid: a }, await request({ cid }));
  expect(await pinnedOf(...cids)).toHaveLength(10);
  time.monoMs += 3_600_000;
  expect(await pinnedOf(...cids)).toEqual([]);
});

test('a request keeps at most 64 replaced pins, and `pin rm` makes room', async () => {
  const { request, call, pinnedOf } = setUp();
  let last = await request({ cid: a });
  for (let i = 0; i < 64; i++) last = await request({ cid: nobodysCid(100 + i) }, last);
  const refused = await call('POST', `/pinning/pins/${last.requestid}`, { cid: b });
  expect([refused.statusCode, refused.body]).toEqual([409, expect.stringContaining('keeps 64')]);
  await call('DELETE', `/v1/pins/${nobodysCid(100)}`);
  expect(await pinnedOf(a)).toEqual([a]);
  await request({ cid: b }, last);
});

test('replaced pins stay if a node of release 0.2.0 takes their request away', async () => {
  const { request, bench, pinnedOf, rows } = setUp();
  await request({ cid: a }, await request({ cid: b }));
  for (const { key } of rows().filter(({ key }) => key.includes('/request/') || key.endsWith(a)))
    bench.run({ type: 'index.rm', index: 'content_metadata', key, expectedVersion: null });
  expect([await pinnedOf(b), rows()]).toEqual([[b], []]);
});

test.each<[PinState[], PinState[], boolean]>([
  [['pinned', 'pinned', 'fetching'], ['pinned', 'pinned', 'pinned'], true],
  [['pinned'], ['pinned'], true],
  [['pinned'], ['pinned', 'pinned'], false],
  [['pinned', 'fetching'], ['pinned'], false],
  [[], [], false],
])('copies that are %j supersede those that are %j: %s', (states, old, wanted) => {
  const pin = reportOf({}, states);
  expect(supersedes(pin, reportOf({}, old))).toBe(wanted);
  expect(supersedes({ ...pin, verified: null }, reportOf({}, old))).toBe(false);
});

test('a request is queued on a node that has not applied its pin yet', async () => {
  const { agent, request } = setUp();
  agent.pin = () => Promise.reject(new AgentError('not-found', 'no pin'));
  expect((await request({ cid: a })).status).toBe('queued');
});

test('a listing is newest first, counts beyond its limit and takes every filter', async () => {
  const { call, request } = setUp();
  const old = await request({ cid: a, name: 'Old', meta: { app: 'x', n: '1' } });
  await request({ cid: v0, name: 'bold' });
  await request({ cid: a, name: 'new' });
  const names = async (query: string) => {
    const { count, results } = (await call('GET', `/pinning/pins?${query}`)).json();
    return [count, ...results.map(({ pin }: RequestStatus) => pin.name)];
  };
  const all = 'status=pinned,pinning';
  expect(await names('')).toEqual([2, 'new', 'Old']);
  expect(await names(`${all}&limit=2`)).toEqual([3, 'new', 'bold']);
  expect(await names('name=old&match=ipartial')).toEqual([2, 'bold', 'Old']);
  expect(await names(`${all}&name=old`)).toEqual([0]);
  expect(await names(`${all}&cid=${b},${CID.parse(v0).toV1()}`)).toEqual([1, 'bold']);
  expect(await names(`meta=${encodeURIComponent('{"app":"x"}')}`)).toEqual([1, 'Old']);
  expect(await names(`after=${old.created}`)).toEqual([1, 'new']);
  expect(await names(`before=${old.created}`)).toEqual([0]);
});

test('errors have the format of the API, and reads need the token too', async () => {
  const { call, port, bench } = setUp();
  const answers = [
    await port.server.inject('/pinning/pins'),
    await call('POST', '/pinning/pins', { cid: 'nonsense' }),
    await call('POST', '/pinning/pins', { cid: a, meta: { big: 'x'.repeat(40_000) } }),
    await call('GET', '/pinning/pins?meta={'),
    await call('POST', '/pinning/pins/1-unknown', { cid: a }),
  ];
  expect(answers.map((each) => `${each.statusCode} ${each.json().error.reason}`)).toEqual([
    '401 UNAUTHORIZED',
    ...Array(3).fill('400 BAD_REQUEST'),
    '404 NOT_FOUND',
  ]);
  expect(bench.entries).toHaveLength(1);
});

test.each<[PinState[], string]>([
  [[], 'queued'],
  [['queued', 'queued'], 'queued'],
  [['pinned', 'fetching'], 'pinning'],
  [['unavailable', 'failed'], 'pinning'],
  [['pinned', 'pinned', 'failed'], 'pinned'],
  [['pinned'], 'pinned'],
  [['failed', 'failed'], 'failed'],
])('copies that are %j make a request %s', (states, status) => {
  expect(requestProgressOf(reportOf({}, states)).status).toBe(status);
});

test('pins are filtered across pages, and keep the spelling that they were given', async () => {
  const { call } = setUp();
  await call('PUT', `/v1/pins/${a}`, { name: 'Report', labels: { team: 'a=1' } });
  await call('PUT', `/v1/pins/${b}`, { labels: { team: 'b' } });
  await call('PUT', `/v1/pins/${v0}`);
  await call('PUT', `/v1/pins/${CID.parse(v0).toV1()}`, { labels: { tier: '1' } });
  async function found(query: string, after = ''): Promise<string[]> {
    const { pins, next } = (await call('GET', `/v1/pins?limit=1&after=${after}&${query}`)).json();
    return [
      ...pins.map(({ given }: { given: string }) => given),
      ...(next ? await found(query, next) : []),
    ].sort();
  }
  expect(await found('label=team')).toEqual([a, b].sort());
  for (const query of ['label=team=a=1', 'name=port', 'state=pinned', 'node=node-1'])
    expect(await found(query)).toEqual([a]);
  expect(await found('state=unavailable&label=tier')).toEqual([v0]);
  expect(await found('label=team&label=tier')).toEqual([]);
  expect((await call('GET', '/v1/pins?state=lost')).statusCode).toBe(400);
});

test('the rows of requests and tokens are read only with the scope admin', async () => {
  const { agent, bench, port, request } = setUp();
  const { tokens, owner } = agent.access;
  await request({ cid: a });
  const shown = ['$bw/a', '$bw/file/x', '$bw/queue/x', 'own'];
  for (const key of shown)
    bench.run({ type: 'index.put', index: 'content_metadata', key, value: {}, expectedVersion: 0 });
  const create = async (scope: Scope) =>
    (await tokens.create({ scope, name: null, ttlMs: null }, owner, 1000)).token;
  const narrow = [null, await create('read'), await create('write')];
  const read = (by: string | null, rest: string) =>
    port.server.inject({
      url: `/v1/index/content_metadata${rest}`,
      headers: by === null ? {} : { authorization: `Bearer ${by}` },
    });
  /** Every key and every cursor, page by page. */
  async function listed(by: string | null, query: string, after = ''): Promise<string[]> {
    const { entries, next } = (
      await read(by, `?${query}&limit=1${after && `&after=${after}`}`)
    ).json();
    const rest = next === null ? [] : [next, ...(await listed(by, query, next))];
    return [...new Set([...entries.map(({ key }: { key: string }) => key), ...rest])];
  }
  const hidden = (await listed(token, 'derived=true')).filter((key) => !shown.includes(key));
  expect(hidden).toHaveLength(4);
  for (const by of narrow) {
    expect(await listed(by, 'derived=true')).toEqual(shown);
    expect(await listed(by, 'prefix=$bw/')).toEqual(shown.slice(0, 3));
    expect((await read(by, `/${encodeURIComponent('$bw/file/x')}`)).statusCode).toBe(200);
    for (const key of hidden) {
      expect(await listed(by, `prefix=${key}`)).toEqual([]);
      for (const query of ['', '?waitMs=1'])
        expect((await read(by, `/${encodeURIComponent(key)}${query}`)).statusCode).toBe(403);
    }
  }
  const admin = await create('admin');
  for (const key of hidden)
    expect((await read(admin, `/${encodeURIComponent(key)}`)).statusCode).toBe(200);
});

test("of kubo's many origins 20 are kept, and loopback ones are dropped first", async () => {
  const origin = (host: string, port: number): string => `/ip4/${host}/tcp/${port}`;
  const local = Array.from({ length: 4 }, (_, port) => origin('127.0.0.1', port));
  const others = Array.from({ length: 400 }, (_, port) => origin('192.0.2.1', port));
  const { pin } = await setUp().request({ cid: a, origins: [...local, ...others] });
  expect(pin.origins).toEqual(others.slice(0, 20));
});

test('paging asks for each status at most twice, and leaves out what was removed meanwhile', async () => {
  const { agent, call, request, remove } = setUp();
  const made: RequestStatus[] = [];
  for (let i = 0; i < 60; i++) made.unshift(await request({ cid: i % 3 === 0 ? b : a }));
  const pinned = made.filter(({ status }) => status === 'pinned');
  const { pin } = agent;
  let asks = 0;
  agent.pin = (cid) => {
    asks += 1;
    return pin(cid);
  };
  const listed: RequestStatus[] = [];
  const counts: number[] = [];
  for (let query = ''; ; query = `?before=${listed.at(-1)?.created}`) {
    const { count, results } = (await call('GET', `/pinning/pins${query}`)).json();
    listed.push(...results);
    counts.push(count);
    if (count === results.length) break;
    if (query === '') await remove(pinned.splice(15, 1)[0] as RequestStatus);
  }
  expect(listed).toEqual(pinned);
  expect(counts).toEqual([40, 29, 19, 9]);
  expect(asks).toBeLessThanOrEqual(2 * made.length);
});
