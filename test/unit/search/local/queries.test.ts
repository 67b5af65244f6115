/** Queries of the search index. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import * as usearch from '#native/usearch';
import { createPrng } from '../../../../src/base/prng.ts';
import type { VectorQuery } from '../../../../src/search/api.ts';
import { idOf, putRow } from '../../../../src/search/plan/rows.ts';
import { bytesOf } from '../../../../src/search/plan/vectors.ts';
import { cidOf, pin, put } from '../../catalog/log-writer.ts';

import { setUp } from './index-fixture.ts';

const [c1, c2] = [cidOf(1), cidOf(2)];
const named = (cid: string, name: string, labels = {}) => ({ ...pin(cid), name, labels });
const file = (
  cid: string,
  number: number,
  path: string,
  mediaType: string,
  ...bodies: string[]
) => [
  putRow('file', idOf(cid, number), { path, mediaType, bytes: 1 }),
  ...bodies.map((body, at) => putRow('text', idOf(cid, number, at), { path, mediaType, body })),
];
const vector = (key: string, value: Record<string, unknown>) =>
  ({ ...put(key, value), index: 'embeddings' }) as const;
const remove = (index: 'embeddings' | 'knowledge_graph', key: string) =>
  ({ type: 'index.rm', index, key, expectedVersion: null }) as const;
const keys = (hits: { key: string }[]) => hits.map(({ key }) => key);

async function withFiles() {
  const search = setUp();
  await search.write(
    named(c1, 'arctic', { team: 'biology' }),
    ...file(c1, 0, 'sea/walrus.md', 'text/markdown', 'Walruses swim.', 'A walrus has tusks.'),
    ...file(c1, 1, 'city.html', 'text/html', 'Köln 東京都の天気'),
    named(c2, 'report.pdf'),
    ...file(c2, 0, '', 'application/pdf', 'One walrus among many other animals of the cold sea.'),
  );
  const found = (words: string, more = {}) =>
    search.files(words, more).hits.map(({ name }) => name);
  return { ...search, found };
}

test('text search gives one hit a file, and finds stems, accents, CJK, names and labels', async () => {
  const { files, found } = await withFiles();
  expect(files('the tusk')).toMatchObject({
    mode: 'text',
    hits: [
      {
        cid: c1,
        path: 'sea/walrus.md',
        mediaType: 'text/markdown',
        snippet: 'A walrus has tusks.',
      },
    ],
  });
  expect(found('walrus')).toEqual(['walrus.md', 'report.pdf']);
  expect([found('koln'), found('天気'), found('気天')]).toEqual([['city.html'], ['city.html'], []]);
  expect([found('biology'), found('report')]).toEqual([['arctic'], ['report.pdf']]);
});

test('filters by media type and label', async () => {
  const { found } = await withFiles();
  expect(found('walrus', { mediaType: 'text/*' })).toEqual(['walrus.md']);
  expect(found('report', { mediaType: 'application/pdf' })).toEqual(['report.pdf']);
  expect(found('walrus', { labels: ['team=biology', 'team'] })).toEqual(['walrus.md']);
  expect(found('walrus', { labels: ['team=bio'] })).toEqual([]);
});

test('query text is never syntax', async () => {
  const { found } = await withFiles();
  for (const text of ['"', 'AND', 'words:', '*', '^', 'NEAR(x y)', "'; --", '\0', '-'])
    expect([found(text), found(`${text} tusks`)]).toEqual([[], ['walrus.md']]);
});

test('a removed pin is no hit while its rows remain, and a renamed one has its new name', async () => {
  const { found, write } = await withFiles();
  await write({ type: 'pin.rm', cid: c1, expectedVersion: null }, named(c2, 'summary.pdf'));
  expect([found('walrus'), found('report')]).toEqual([['summary.pdf'], []]);
});

test("meaning uses only the query's model, and hybrid fuses both rankings", async () => {
  const { files, write } = await withFiles();
  const embedded = (cid: string, path: string, model: string, numbers: number[]) =>
    putRow('vector', idOf(cid, 0, 0, 0), {
      path,
      mediaType: 'text/plain',
      collection: `$bw/${model}`,
      start: 4,
      vectorBase64: bytesOf(Float32Array.from(numbers)).toString('base64'),
    });
  await write(embedded(c2, '', 'm', [1, 1]), embedded(c1, 'sea/walrus.md', 'other', [1, 0]));
  const meaning = (model: string) => ({ model, vector: Float32Array.of(1, 0), similarityMin: 0 });
  expect(files('x', { mode: 'semantic' }, meaning('m')).hits).toMatchObject([
    { cid: c2, snippet: expect.stringMatching(/^walrus among/) },
  ]);
  expect(files('walrus', {}, meaning('m'))).toMatchObject({
    mode: 'hybrid',
    hits: [{ cid: c2 }, { cid: c1 }],
  });
  expect(files('walrus', { mode: 'semantic' }, meaning('third')).mode).toBe('text');
});

test('after a restart it finds what changed meanwhile, and it rebuilds a damaged file', async () => {
  const { apply, restart, location, vectors, write, found } = await withFiles();
  await write(vector('a', { vector: [1, 0] }), vector('b', { vector: [0, 1] }));
  await restart(() =>
    apply([
      remove('embeddings', 'a'),
      vector('b', { vector: [1, 0] }),
      vector('c', { vector: [1, 1] }),
    ]),
  );
  expect(keys(vectors([1, 0]))).toEqual(['b', 'c']);
  await restart(() => writeFileSync(join(location.dir, 'index.sqlite'), 'no database'.repeat(500)));
  expect([keys(vectors([1, 0])), found('tusks'), found('arctic')]).toEqual([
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
      vector('b', { vectorBase64: bytesOf(Float32Array.of(3, 4)).toString('base64'), ok: 1 }),
      vector('c', { vector: [1, 0, 0], collection: 'other' }),
      vector('plain', { note: 'no vector' }),
      ...[
        [0, 0],
        [1e40, 1],
        ['1', 2],
        [1, 2, 3],
      ].map((bad, at) => vector(`bad${at}`, { vector: bad })),
      vector('nan', { vectorBase64: bytesOf(Float32Array.of(Number.NaN, 1)).toString('base64') }),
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
