/** The embedded index: its file, users' vectors and the graph. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import type { VectorQuery } from '#search/api.ts';
import { bytesOfVector } from '#search/plan/vectors.ts';
import * as usearch from '#search-libraries/usearch';
import { chunk, file, named } from '../../../search-conformance/fixture.ts';
import { cidOf, put } from '../../cluster/catalog/log-writer.ts';
import { setUp } from './index-fixture.ts';

const cid = cidOf(1);
const walrus = [
  named(cid, 'arctic'),
  ...file(cid, 0, 'walrus.md', 'text/markdown', 'It has tusks.'),
];
const vector = (key: string, value: Record<string, unknown>) =>
  ({ ...put(key, value), index: 'embeddings' }) as const;
const remove = (index: 'embeddings' | 'knowledge_graph', key: string) =>
  ({ type: 'index.rm', index, key, expectedVersion: null }) as const;
const keys = (hits: { key: string }[]) => hits.map(({ key }) => key);

test("beside another engine it has the users' vectors, and nothing of the files", async () => {
  const { apply, restart, files, totals } = setUp(usearch, false);
  const own = ['!', 'a'].map((key) => vector(key, { vector: [1, 0] }));
  apply([...walrus, chunk(cid, 0, 'walrus.md', 'm', [1, 0]), ...own]);
  await restart();
  expect((await files('arctic walrus tusks')).hits).toEqual([]);
  expect(totals().collections).toMatchObject([{ name: 'default', vectors: 2 }]);
});

test('after a restart it finds what changed meanwhile, and it rebuilds a damaged file', async () => {
  const { apply, restart, location, vectors, write, files } = setUp();
  const found = async (words: string) => (await files(words)).hits.map(({ name }) => name);
  await write(...walrus, vector('a', { vector: [1, 0] }), vector('b', { vector: [0, 1] }));
  await restart(() =>
    apply([
      remove('embeddings', 'a'),
      vector('b', { vector: [1, 0] }),
      vector('c', { vector: [1, 1] }),
    ]),
  );
  expect(keys(vectors([1, 0]))).toEqual(['b', 'c']);
  await restart(() => writeFileSync(join(location.dir, 'index.sqlite'), 'no database'.repeat(500)));
  expect([keys(vectors([1, 0])), await found('tusks'), await found('arctic')]).toEqual([
    ['b', 'c'],
    ['walrus.md'],
    ['arctic'],
  ]);
});

test.each([usearch, null])(
  "users' vectors: cosine, collections, filters and unusable rows",
  async (native) => {
    const { vectors, write, totals } = setUp(native);
    await write(
      vector('a', { vector: [2, 0], tags: ['x', 'y'], meta: { year: 2020 }, ok: true }),
      vector('b', { vectorBase64: bytesOfVector(Float32Array.of(3, 4)).toString('base64'), ok: 1 }),
      vector('c', { vector: [1, 0, 0], collection: 'other' }),
      vector('plain', { note: 'no vector' }),
      ...[
        [0, 0],
        [1e40, 1],
        ['1', 2],
        [1, 2, 3],
      ].map((bad, at) => vector(`bad${at}`, { vector: bad })),
      vector('nan', {
        vectorBase64: bytesOfVector(Float32Array.of(Number.NaN, 1)).toString('base64'),
      }),
    );
    expect(vectors([1, 0])).toMatchObject([
      { key: 'a', score: 1, value: { vector: [2, 0] } },
      { key: 'b', score: expect.closeTo(0.6) },
    ]);
    const filtered = (filter: VectorQuery['filter']) => keys(vectors([0, 1], { filter, limit: 1 }));
    expect(
      [
        { tags: 'y' },
        { 'meta.year': 2020 },
        { ok: true },
        { ok: 1 },
        { meta: 2020 },
        { '\'"]': 1 },
      ].map(filtered as never),
    ).toEqual([['a'], ['a'], ['a'], ['b'], [], []]);
    expect(keys(vectors([1, 0, 0], { collection: 'other' }))).toEqual(['c']);
    expect(() => vectors([1, 0, 0])).toThrow("it has 3 dimensions; collection 'default' has 2");
    expect(() => vectors([1, 0], { collection: 'x' })).toThrow(
      "no collection 'x'; there are: default, other",
    );
    expect(() => vectors([0, 0])).toThrow('all zeros');
    expect(totals()).toMatchObject({
      unusable: { count: 5 },
      collections: [{ vectors: 2 }, { vectors: 1 }],
    });
    await write(remove('embeddings', 'a'));
    expect(keys(vectors([1, 0]))).toEqual(['b']);
  },
);

test('the approximate index agrees with exact search, after removals and a restart too', async () => {
  const { vectors, write, spaces, restart, apply, totals } = setUp();
  const prng = createPrng(1);
  const all = Array.from({ length: 5100 }, () =>
    Array.from({ length: 8 }, () => prng.float() - 0.5),
  );
  await write(...all.map((numbers, at) => vector(`k${at}`, { vector: numbers, rare: at === 77 })));
  await spaces().buildGraphs();
  const query = all[0] ?? [];
  expect(keys(vectors(query))).toEqual(keys(vectors(query, { exact: true })));
  expect(keys(vectors(query, { filter: { rare: true } }))).toEqual(['k77']);
  const view = Float32Array.from([...(all[1] ?? []), ...query]).subarray(8);
  const [space] = spaces().list();
  const found = (exact: boolean, asked: Float32Array) =>
    space && spaces().nearest(space, { vector: asked, count: 5, exact, where: null });
  for (const exact of [true, false]) expect(found(exact, view)).toEqual(found(exact, view.slice()));
  await restart(() => apply([remove('embeddings', 'k0'), vector('new', { vector: query })]));
  expect(totals().collections).toMatchObject([{ vectors: 5100, backlog: 1 }]);
  expect(keys(vectors(query, { limit: 1 }))).toEqual(['new']);
});

test('the graph: directions, types, cycles, limits and shortest paths', async () => {
  const { write, neighbors, path, totals } = setUp();
  const edges = ['a b x', 'b c x', 'c a x', 'c d y', 'a e y', 'e f y', 'f g y', 'g d y'];
  await write(
    ...edges.map((edge) => put(edge, { from: edge[0], to: edge[2], type: edge[4] })),
    put('alone', { note: 'from' }),
  );
  const ids = (node: string, more = {}) =>
    neighbors(node, more).nodes.map(({ id, depth }) => id + depth);
  expect(ids('a', { depth: 2 })).toEqual(['a0', 'b1', 'e1', 'c2', 'f2']);
  expect([ids('a', { direction: 'in' }), ids('a', { depth: 9, type: 'x' })]).toEqual([
    ['a0', 'c1'],
    ['a0', 'b1', 'c2'],
  ]);
  expect(neighbors('a', { depth: 9, direction: 'both' })).toMatchObject({
    edges: { length: 8 },
    truncated: false,
  });
  expect(neighbors('a', { limit: 2 })).toMatchObject({ nodes: { length: 2 }, truncated: true });
  expect(path('a', 'd').path).toEqual(['a', 'b', 'c', 'd']);
  expect(path('a', 'd', { type: 'y' }).path).toEqual(['a', 'e', 'f', 'g', 'd']);
  expect(path('d', 'a', { direction: 'both' }).path).toEqual(['d', 'c', 'a']);
  expect([path('d', 'a'), path('a', 'd', { depth: 2 })]).toEqual([
    { path: null, truncated: false },
    { path: null, truncated: true },
  ]);
  await write(put('a b x', { no: 'edge' }));
  expect([ids('a'), totals().graph]).toEqual([['a0', 'e1'], { nodes: 9, edges: 7 }]);
});

test('a frequent word of a query finds its files whenever they belong among the hits', async () => {
  const { write, files } = setUp();
  const bodies = {
    seals: Array(2001).fill('seal x'),
    otters: Array(1800).fill('otter x'),
    others: Array(1500).fill('x x'),
    dense: ['seal seal seal seal seal'],
    rare: ['walrus seal'],
  };
  await write(
    named(cid, 'arctic'),
    ...Object.values(bodies).flatMap((texts, at) => file(cid, at, `${at}`, 'text/plain', ...texts)),
  );
  const found = async (words: string, limit: number) =>
    (await files(words, { mode: 'text', limit })).hits.map(
      ({ path }) => Object.keys(bodies)[Number(path)],
    );
  expect(await found('walrus seal', 1)).toEqual(['rare']);
  expect(await found('walrus seal', 3)).toEqual(['rare', 'dense', 'seals']);
  expect(await found('otter seal', 1)).toEqual(['dense']);
  expect(await found('narwhal seal', 1)).toEqual(['dense']);
});

test('scores do not depend on what was indexed before', async () => {
  const { write, files } = setUp();
  const scores = async () =>
    (await files('tusks walrus', { mode: 'text' })).hits.map(({ score }) => score);
  const others = (text: string) =>
    [1, 2, 3].flatMap((at) => file(cid, at, `${at}.txt`, 'text/plain', text));
  await write(...walrus, ...others('It has fins.'));
  const before = await scores();
  await write(...others('Other tusks, a NUL \0 and half a pair \ud800 in a longer text.'));
  await write(...others('It has fins.'));
  expect([before.length, await scores()]).toEqual([1, before]);
});

test('the states of names leave the index, although they have no tombstones', async () => {
  const { write, rowsOf } = setUp();
  const cids = Array.from({ length: 600 }, (_, at) => cidOf(at + 1));
  await write(...cids.map((one) => ({ ...named(one, 'bucket'), kind: 'state' }) as never));
  const passed = cids.filter((_, at) => at % 2 === 0);
  await write(
    ...passed.map((one) => ({ type: 'pin.rm', cid: one, expectedVersion: null }) as const),
  );
  for (const key of ['a', 'b']) await write(put(key, {}));
  expect(['sources', 'parts', 'bodies'].map(rowsOf)).toEqual([300, 300, 300]);
});
