/** How a name gets its copies and its rule, and which pins that leaves, on a real catalog. */
import { expect, test } from 'vitest';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { nobodysCid } from '../../../conformance/content.ts';
import recording from '../../../fixtures/formats/name-pin-1/pin.json' with { type: 'json' };
import { useNodes } from './cluster.ts';

const setUp = useNodes();
const a = nobodysCid(1);
const b = nobodysCid(2);
const c = nobodysCid(3);
const site = '/v1/names/site';
const pinOfSite = '/v1/pins/@site';

test('`name set` gives the current and later versions its copies, and makes no pin', async () => {
  const { call, set, pinOf, pinnedOf, rows } = setUp();
  const version = await set('site', a);
  const copies = { min: 1, max: 1, on: ['master-1'] };
  const { body } = await call('PUT', site, { cid: '@site', min: 1, on: ['master-1'] });
  expect(body).toMatchObject({ version, moved: false, copies });
  await set('site', b);
  expect([pinOf(a), pinOf(b)]).toMatchObject([copies, copies]);
  await call('PUT', site, { cid: '@site', max: 4, on: [] });
  expect((await call('GET', site)).body.copies).toEqual({ min: 1, max: 4, on: [] });
  expect([pinOf(b)?.max, pinOf(b)?.on]).toEqual([4, undefined]);
  await call('DELETE', site);
  expect([await pinnedOf(a, b), rows()]).toEqual([[], []]);
});

test.each([
  [{ min: 3, max: 2 }, 'at most max'],
  [{ min: 0 }, 'min'],
  [{ on: ['nobody'] }, 'no node is named nobody'],
  [{ on: ['master-1'] }, 'allows only master-1'],
  [{ max: 2, everywhere: true }, 'give one of them'],
])('`name set` refuses %j', async (fields, why) => {
  const { call, set } = setUp();
  await set('site', a);
  const { status, body } = await call('PUT', site, { cid: '@site', ...fields });
  expect([status, body.detail]).toEqual([400, expect.stringContaining(why)]);
});

test.each([1, 10])('`pin rm @NAME` undoes `pin add @NAME --min` with keep %i', async (keep) => {
  const { call, set, verified, pinnedOf, rows } = setUp();
  verified.add(b);
  await set('site', a, keep);
  await call('PUT', pinOfSite, { min: 1 });
  await call('PUT', pinOfSite, { max: 2 });
  await set('site', b);
  expect(await pinnedOf(a, b)).toEqual([a, b]);
  expect((await call('DELETE', pinOfSite)).body.cid).toBe(a);
  expect((await call('DELETE', pinOfSite)).body.cid).toBe(b);
  await call('DELETE', site);
  expect([await pinnedOf(a, b), rows()]).toEqual([[], []]);
});

type Step = readonly [url: string, body: object];

test.each<[string, Step[]]>([
  ['that sets no copies', [[pinOfSite, {}]]],
  ['with a name', [[pinOfSite, { min: 1, name: 'snapshot' }]]],
  ['with labels', [[pinOfSite, { min: 1, labels: { kind: 'snapshot' } }]]],
  [
    'from before',
    [
      [`/v1/pins/${a}`, {}],
      [pinOfSite, { min: 1 }],
    ],
  ],
  [
    'that was changed since',
    [
      [pinOfSite, { min: 1 }],
      [`/v1/pins/${a}`, {}],
    ],
  ],
])('`pin rm @NAME` leaves an earlier pin %s', async (_, steps) => {
  const { call, set, pinnedOf } = setUp();
  await set('site', a);
  for (const [url, body] of steps) expect((await call('PUT', url, body)).status).toBe(200);
  await set('site', b);
  expect((await call('DELETE', pinOfSite)).body.cid).toBe(b);
  await call('DELETE', site);
  expect(await pinnedOf(a, b)).toEqual([a]);
});

test("`pin rm @NAME` takes the current version first, if that is a user's pin", async () => {
  const { call, set, pinnedOf, rows } = setUp();
  await set('site', a);
  await call('PUT', pinOfSite, { min: 1 });
  await call('PUT', `/v1/pins/${b}`);
  await set('site', b);
  expect((await call('DELETE', pinOfSite)).body.cid).toBe(b);
  await call('DELETE', site);
  expect(await pinnedOf(a, b)).toEqual([a]);
  expect(rows().filter((key) => key.includes('name-pin'))).toEqual([]);
});

test.each([{}, { min: 1 }])('`pin add @NAME` %j pins no state that has gone', async (fields) => {
  const { call, set, verified, pinnedOf, meanwhile } = setUp();
  verified.add(b);
  await set('site', a, 1);
  meanwhile.push(async () => {
    await set('site', b);
    await pinnedOf();
  });
  expect((await call('PUT', pinOfSite, fields)).body.cid).toBe(b);
  expect(await pinnedOf(a, b)).toEqual([b]);
});

test.each([
  ['PUT', site, { cid: '@site', quotaBytes: null, keep: 3 }],
  ['POST', `${site}/rollback`, undefined],
  ['DELETE', site, undefined],
  ['PUT', pinOfSite, { min: 1 }],
] as const)('%s %s takes a turn once it has lost a race', async (method, url, body) => {
  const { agent, call, set, meanwhile } = setUp();
  const steps: string[] = [];
  agent.turnOf = (name) => ({
    take: async () => steps.push(`take ${name}`),
    end: () => void steps.push(`end ${name}`),
  });
  await set('site', a);
  await set('site', b);
  meanwhile.push(() => set('site', c));
  expect((await call(method, url, body)).status).toBe(200);
  expect(steps).toEqual(['take site', 'end site']);
});

test('the recording name-pin-1 leads `pin rm @NAME` to its pin', async () => {
  const { bench, call, set, pinOf } = setUp();
  await set('site', b);
  bench.run({ type: 'batch', commands: recording.commands as SimpleCommand[] });
  await call('DELETE', pinOfSite);
  expect([pinOf(a), pinOf(b)?.cid]).toEqual([null, b]);
});
