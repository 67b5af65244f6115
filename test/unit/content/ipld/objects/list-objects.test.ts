/** The changes and listings of S3, against a sorted array of keys. */
import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import type { TreeChange } from '#base/wire/files/edit-message.ts';
import type { ObjectQuery } from '#content/ipld/objects/list-objects.ts';
import { fuzzInputs, testSeed } from '../../../../seed.ts';
import { createBucketTree, leaf } from './bucket-tree.ts';

const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

function listedIn(
  keys: Iterable<string>,
  { prefix, delimiter, after }: Omit<ObjectQuery, 'limit'>,
) {
  const items = [...keys].flatMap((key) => {
    const end = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
    return key.startsWith(prefix) ? key.slice(0, end < 0 ? undefined : end + delimiter.length) : [];
  });
  return [...new Set(items)].filter((item) => byBytes(item, after) > 0).sort(byBytes);
}

async function allPages(tree: ReturnType<typeof createBucketTree>, query: ObjectQuery) {
  const items: string[] = [];
  for (let after: string | null = query.after; after !== null;) {
    const { objects, prefixes, next } = await tree.list({ ...query, after });
    const page = [...objects.map(({ key }) => key), ...prefixes].sort(byBytes);
    if (next !== null) expect(page).toHaveLength(query.limit);
    items.push(...page);
    after = next;
  }
  return items;
}

// Characters below and above the slash, both forms of é, and both sides of the surrogates.
const names = [
  'a',
  'a-',
  'a-b',
  'a.b',
  'a b',
  'a0',
  'b',
  '\u00e9',
  'e\u0301',
  '\uff5e',
  '\u{1f600}',
];

test('random puts and deletes are listed as a sorted array lists them', async () => {
  const prng = createPrng(testSeed);
  const anyKey = (): string =>
    Array.from({ length: prng.range(1, 3) }, () => prng.pick(names)).join('/') +
    (prng.chance(0.2) ? '/' : '');
  const anyStart = (): string => [...anyKey()].slice(0, prng.int(6)).join('');
  for (let round = 0; round < fuzzInputs(500) / 100; round++) {
    const tree = createBucketTree(prng.pick([2, 4, 1000]));
    const keys = new Set<string>();
    const empty = await tree.change({ type: 'mkdir', path: '' });
    for (let step = 0; step < 60; step++) {
      const key = prng.chance(0.2) && keys.size > 0 ? prng.pick([...keys]) : anyKey();
      const isInTheWay = (other: string) =>
        other.startsWith(`${key}/`) || key.startsWith(`${other}/`);
      if (prng.chance(0.3)) {
        await tree.change(tree.remove(key));
        keys.delete(key);
      } else if ([...keys].some(isInTheWay))
        await expect(tree.change(tree.put(key))).rejects.toMatchObject({ code: 'conflict' });
      else {
        await tree.change(tree.put(key));
        keys.add(key);
      }
      expect((await tree.find(key))?.key, key).toBe(keys.has(key) ? key : undefined);
      const query = {
        prefix: prng.chance(0.5) ? anyStart() : '',
        delimiter: prng.pick(['', '', '/', '/', '-', 'a', '/a']),
        after: prng.chance(0.5) ? anyStart() : '',
        limit: prng.pick([1, 3, 1000]),
      };
      expect(await allPages(tree, query), JSON.stringify(query)).toEqual(listedIn(keys, query));
    }
    expect(await tree.change(...prng.shuffle([...keys]).map(tree.remove))).toBe(empty);
  }
});

test('a sharded folder beyond the window is listed whole, and goes with its last object', async () => {
  const tree = createBucketTree(700);
  const empty = await tree.change({ type: 'mkdir', path: '' });
  const keys = Array.from({ length: 1100 }, (_, n) => `deep/wide/${`${n}`.padEnd(240, '_')}`);
  await tree.change(...keys.map(tree.put));
  const query = { prefix: '', delimiter: '', after: '', limit: 300 };
  expect(await allPages(tree, query)).toEqual(listedIn(keys, query));
  expect(await tree.change(...keys.map(tree.remove))).toBe(empty);
});

test('files and empty folders that came another way are objects without a time', async () => {
  const tree = createBucketTree();
  await tree.change(
    { type: 'put', path: 'f', cid: `${leaf.cid}`, size: 1 },
    { type: 'mkdir', path: 'e' },
  );
  const { objects } = await tree.list();
  expect(objects).toEqual([
    { key: 'e/', bytes: 0, modifiedAtMs: null, etag: 'd41d8cd98f00b204e9800998ecf8427e' },
    { key: 'f', bytes: 1, modifiedAtMs: null, etag: expect.stringMatching(/^[0-9a-f]{32}-1$/) },
  ]);
  expect(await tree.find('f')).toMatchObject({ ...objects[1], content: `${leaf.cid}`, info: null });
});

test('a page that one folder fills reads only few of the folders after it', async () => {
  const tree = createBucketTree();
  const own = Array.from({ length: 60 }, (_, n) => `a/${n}`);
  const others = Array.from({ length: 60 }, (_, n) => `b${n}/${n}`);
  await tree.change(...[...own, ...others].map(tree.put));
  expect((await tree.list({ limit: 50 })).objects).toHaveLength(50);
  expect(tree.listed.size).toBeLessThan(10);
});

test.each([
  ['a flat folder', 300],
  ['a folder at the size where it is sharded', 915],
  ['a sharded folder', 1500],
])('listings follow the edits of %s, and read only what has changed', async (_what, count) => {
  const prng = createPrng(count);
  const tree = createBucketTree();
  const keyOf = (n: number) => `${n}`.padEnd(240, '_');
  const keys = Array.from({ length: count }, (_, n) => keyOf(n));
  const dates = new Map<string, number | null>(keys.map((key) => [key, 1500]));
  await tree.change(...keys.map(tree.put));
  await tree.list({ limit: 2000 });
  for (let step = 0; step < 12; step++) {
    const path = prng.pick([...dates.keys()]);
    const changes: TreeChange[] = [{ type: 'put', path, cid: `${leaf.cid}`, size: 1 }];
    dates.set(path, null);
    for (const key of prng.shuffle([...keys]).slice(0, 5))
      if (dates.delete(key)) changes.push(tree.remove(key));
    const added = keyOf(count + step);
    dates.set(added, null);
    await tree.change(...changes, { type: 'put', path: added, cid: `${leaf.cid}`, size: 1 });
    tree.listed.clear();
    const { objects } = await tree.list({ limit: 2000 });
    const lines = objects.map(({ key, modifiedAtMs }) => `${key} ${modifiedAtMs}`);
    expect(lines).toEqual([...dates].map(([key, ms]) => `${key} ${ms}`).sort());
    if (count !== 915) expect(tree.listed).not.toContain(tree.objectCid);
  }
});

test('a repeated listing does not read the subfolders again', async () => {
  const tree = createBucketTree();
  await tree.change(...Array.from({ length: 20 }, (_, n) => tree.put(`${n}/${n}`)));
  const first = await tree.list({ limit: 50 });
  tree.listed.clear();
  expect(await tree.list({ limit: 50 })).toEqual(first);
  expect(tree.listed.size).toBeLessThanOrEqual(1);
});
