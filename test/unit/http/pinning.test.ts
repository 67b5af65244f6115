/** The Pinning Service API and the pin filters, on a real catalog. */
import { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { AgentError } from '../../../src/base/error.ts';
import type { PinRecord } from '../../../src/catalog/query-pins.ts';
import type { PinState } from '../../../src/content/api.ts';
import type { PinStatus } from '../../../src/http/pinning/schemas.ts';
import { progressOf } from '../../../src/http/pinning/status.ts';
import type { PinReport } from '../../../src/replication/pin-reports.ts';
import { nobodysCid } from '../../conformance/content.ts';
import { ask } from '../catalog/ask.ts';
import { createBench } from '../catalog/log-writer.ts';
import { token } from './fake-agent.ts';
import { openPorts } from './open-ports.ts';

const portOf = openPorts();
const [a, b] = [nobodysCid(1), nobodysCid(2)];
const v0 = 'QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPbdG';

function reportOf(pin: Partial<PinRecord>, states: PinState[]): PinReport {
  const copies = states.map((state, i) => ({ node: `node-${i}`, status: { state } }));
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

/** A node of the cluster whose catalog is `bench`. Only the pin `a` has copies. */
function setUp(bench = createBench()) {
  const { agent, port } = portOf();
  const pinOf = (cid: string) => ask(bench.db, 'pins.get', { cid }) as PinRecord | null;
  const shown = (pin: PinRecord) =>
    reportOf(pin, pin.cid === a ? ['pinned', 'pinned'] : ['unavailable']);
  agent.query = async (name, args) => ({
    value: ask(bench.db, name, args),
    appliedIndex: 1,
    staleMs: 0,
  });
  agent.propose = async (command) => bench.run(command);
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
  async function request(pin: object, replaced?: PinStatus): Promise<PinStatus> {
    const answer = await call(
      'POST',
      `/pinning/pins${replaced ? `/${replaced.requestid}` : ''}`,
      pin,
    );
    expect(answer.statusCode, answer.body).toBe(202);
    return answer.json();
  }
  const remove = async ({ requestid }: PinStatus) =>
    (await call('DELETE', `/pinning/pins/${requestid}`)).statusCode;
  return { agent, bench, port, pinOf, call, request, remove };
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
  expect([await two.remove(last as PinStatus), await one.remove(last as PinStatus)]).toEqual([
    202, 404,
  ]);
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
  expect([pinOf(a), pinOf(b)?.cid, bench.entries.length]).toEqual([null, b, length + 1]);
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
    return [count, ...results.map(({ pin }: PinStatus) => pin.name)];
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
  expect(progressOf(reportOf({}, states)).status).toBe(status);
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
