/** The differences between the versions of a name, on real UnixFS blocks. */
import { expect, test } from 'vitest';
import { useNodes } from './cluster.ts';

const setUp = useNodes();
const diff = '/v1/names/site/diff';

test.each([
  ['flat', 1e6],
  ['sharded', 0],
])('it lists the changes in %s folders, and reads no equal folder', async (_, shardBytes) => {
  const { call, set, store, blocks } = setUp();
  const same = { 'same/a': 'a', 'docs/same': 'b' };
  const old = await store({ ...same, 'docs/x': '1', 'gone/y': '2', kind: '3' }, shardBytes);
  const now = await store({ ...same, 'docs/x': '4', 'docs/z': '5', 'kind/f': '3' }, shardBytes);
  expect(blocks.delete((await store({ a: 'a' }, shardBytes)).root)).toBe(true);
  await set('site', old.root);
  await set('site', now.root);
  expect((await call('GET', `${diff}?limit=4`)).body).toMatchObject({
    changes: [
      { path: 'docs/x', change: 'changed' },
      { path: 'docs/z', change: 'added' },
      { path: 'gone', change: 'removed' },
      { path: 'kind', change: 'changed' },
    ],
    truncated: false,
  });
  expect((await call('GET', `${diff}?limit=1`)).body).toMatchObject({
    changes: [{ path: 'docs/x' }],
    truncated: true,
  });
});

test('it compares the chosen versions, and fails if one or its blocks are missing', async () => {
  const { call, set, store, blocks } = setUp();
  const one = await store({ a: '1' });
  const two = await store({ a: '1', b: '2' });
  const first = await set('site', one.root);
  const second = await set('site', two.root);
  await set('site', '@site/a');
  const get = async (query: string) => (await call('GET', `${diff}?${query}`)).body;
  expect((await get('')).changes).toEqual([{ path: '', change: 'changed' }]);
  expect(await get(`to=${second}`)).toMatchObject({ from: first, changes: [{ change: 'added' }] });
  expect((await get(`from=${second}&to=${first}`)).changes).toMatchObject([{ change: 'removed' }]);
  expect((await get(`from=${first}&to=${first}`)).changes).toEqual([]);
  expect((await get(`to=${first}`)).detail).toContain('no earlier version');
  expect((await get('from=999')).detail).toContain('no version 999');
  blocks.delete(one.root);
  expect((await get(`to=${second}`)).detail).toContain(`no block ${one.root}`);
});

test('it refuses folders that are too deep', async () => {
  const { call, set, store } = setUp();
  for (const text of ['1', '2'])
    await set('site', (await store({ [`${'d/'.repeat(257)}f`]: text })).root);
  expect((await call('GET', diff)).body.detail).toContain('more than 256 levels');
});

test('of a large sharded folder it reads only the shards that differ', async () => {
  const { agent, call, set, store } = setUp();
  const files = Object.fromEntries(Array.from({ length: 300 }, (_, n) => [`f${n}`, 'same']));
  await set('site', (await store(files, 0)).root);
  await set('site', (await store({ ...files, f7: 'other' }, 0)).root);
  const read = new Set<string>();
  const { block } = agent.reads;
  agent.reads.block = (where) => block(where).finally(() => read.add(where.cid));
  expect((await call('GET', diff)).body.changes).toEqual([{ path: 'f7', change: 'changed' }]);
  expect(read.size).toBeLessThanOrEqual(6);
});
