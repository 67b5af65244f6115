/** A new version of a name is indexed by its difference, and answers like one indexed whole. */

import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { createFileCount } from '#search/file-count.ts';
import { planLayer } from '#search/plan/layers.ts';
import { requestIndexing } from '#search/plan/rows.ts';
import { readProblems } from '#search/problems.ts';
import { sampleOf } from '../../../tables.ts';
import { type Files, openName } from './indexed-name.ts';

type Name = ReturnType<typeof openName>;

const first: Files = Object.fromEntries(
  Array.from({ length: 120 }, (_, at) => [
    `${at < 100 ? 'big' : `d${at % 4}`}/${at}`,
    `all first${at}`,
  ]),
);
const without = (files: Files, prefix: string): Files =>
  Object.fromEntries(
    Object.entries(files).filter(([path]) => !`${path}/`.startsWith(`${prefix}/`)),
  );
const meaning = { model: 'm', vector: Float32Array.of(1, 0), similarityMin: 0.5 };

/** The pin has exactly these files by search, by their text and in the graph. */
async function expectShown(name: Name, cid: string, files: Files): Promise<void> {
  const { hits } = await name.files('all', { within: { cid, path: '' }, limit: 200 });
  const shown = hits.map((hit) => `${hit.cid} ${hit.path} ${hit.snippet}`);
  expect(shown.sort()).toEqual(
    Object.entries(files)
      .map((file) => `${cid} ${file.join(' ')}`)
      .sort(),
  );
  for (const { path } of hits.filter((_, at) => at % 10 === 0 || at > 110))
    expect((await name.text(cid, path)).text).toBe(files[path]);
  const paths = Object.keys(files);
  const entries = new Set([...paths, ...paths.map((path) => path.split('/')[0])]);
  const { edges } = name.neighbors(cid, { depth: 3, limit: 1000, type: 'contains' });
  expect(edges.map(({ to }) => to).sort()).toEqual(
    [...entries].map((path) => `${cid}/${path}`).sort(),
  );
}

async function withFirst(): Promise<Name & { readonly old: string }> {
  const name = openName();
  const old = await name.save(first);
  await name.settle();
  name.state.read = [];
  name.state.embedded = [];
  return { ...name, old };
}

test('only what changed is read and embedded, and both versions answer in full', async () => {
  const name = await withFirst();
  const next = { ...without(first, 'd1'), 'big/7': 'all walrus', 'new/a': 'all fresh' };
  const cid = await name.save(next);
  await name.settle();
  expect(name.state).toMatchObject({
    read: ['big/7', 'new/a'],
    embedded: ['all walrus', 'all fresh'],
  });
  await expectShown(name, cid, next);
  await expectShown(name, name.old, first);
  await expect(name.text(cid, 'd1/101')).rejects.toMatchObject({ code: 'not-found' });
  expect(name.totals().files).toBe(Object.keys(next).length);
  const current = { without: [name.old] };
  expect((await name.files('first7 first101', current)).hits).toEqual([]);
  expect((await name.files('first8', current)).hits).toMatchObject([{ cid, path: 'big/8' }]);
  expect((await name.files('first8', { allVersions: true })).hits).toHaveLength(2);
  expect((await name.files('notes', current)).hits).toMatchObject([{ cid, path: '' }]);
  await name.restart();
  await expectShown(name, cid, next);
});

test('a file of a removed base is found by meaning, by labels and by links as one of the layer', async () => {
  const name = openName();
  const files = { ...first, 'big/1': 'all walrus! >2' };
  name.state.embeds = false;
  const old = await name.save(files);
  await name.settle();
  const cid = await name.save({ ...files, 'big/3': 'all >2 >none' });
  await name.settle();
  name.apply([{ type: 'pin.rm', cid: old, expectedVersion: null }]);
  name.state.embeds = true;
  await name.settle();
  const { hits } = await name.files('tusks', { mode: 'semantic' }, meaning);
  expect(hits).toMatchObject([{ cid, path: 'big/1', snippet: 'all walrus! >2' }]);
  expect((await name.files('walrus', { labels: ['team'] })).hits).toEqual([]);
  const { edges } = name.neighbors(`${cid}/big/2`, { direction: 'in', type: 'links_to' });
  expect(edges.map(({ from }) => from).sort()).toEqual([`${cid}/big/1`, `${cid}/big/3`]);
  expect(name.neighbors(`${cid}/big/3`).edges).toHaveLength(1);
  expect(name.neighbors(old).edges).toEqual([]);
  expect((await readProblems(name.reader, [], 10)).filesPartlyRead).toEqual([
    { cid, inName: 'notes', path: 'big/1', reason: 'a part' },
  ]);
});

test('a partly read file is listed once, however many versions have it', async () => {
  const name = openName();
  await name.save({ ...first, a: 'one!', b: 'gone!' });
  await name.settle();
  const cid = await name.save({ ...first, a: 'two!' });
  await name.settle();
  const { filesPartlyRead } = await readProblems(name.reader, [], 10);
  expect(filesPartlyRead).toMatchObject([{ cid, inName: 'notes', path: 'a' }]);
});

test.each(sampleOf([1, 2, 3], (seed) => seed === 1))(
  'random edits with seed %i leave each version right, and nothing behind',
  async (seed) => {
    const prng = createPrng(seed);
    const name = await withFirst();
    const saved = new Map([[name.old, first]]);
    let files = first;
    for (let step = 0; step < 12; step++) {
      const path =
        ['big/1', `big/${prng.int(10)}`, `d${prng.int(6)}`, `d${prng.int(6)}/x`][prng.int(4)] ?? '';
      const [folder = ''] = path.split('/');
      files = without(folder in files ? without(files, folder) : files, path);
      if (prng.int(4) > 0) files = { ...files, [path]: `all step${step}` };
      if (prng.int(8) === 0) files = [...saved.values()][prng.int(saved.size)] ?? first;
      saved.set(await name.save(files, 3), files);
      if (prng.int(4) === 0) continue;
      await (step % 2 === 0 ? name.settle() : name.keepUp());
      const record = await name.reader.query('names.get', { name: 'notes' });
      for (const { cid } of record?.versions ?? [])
        await expectShown(name, cid, saved.get(cid) ?? {});
    }
    await name.settle();
    await name.keepUp();
    const { versions = [] } = (await name.reader.query('names.get', { name: 'notes' })) ?? {};
    const needed = versions.flatMap(({ cid }) => Object.values(saved.get(cid) ?? {}));
    expect(new Set(await name.storedTexts())).toEqual(new Set(needed));
    name.apply(versions.map(({ cid }) => ({ type: 'pin.rm', cid, expectedVersion: null })));
    await name.settle();
    expect(Object.entries(await name.reader.counts()).filter(([, count]) => count !== 0)).toEqual(
      [],
    );
  },
);

test('the text of a deleted file goes with the last version that had it', async () => {
  const name = await withFirst();
  const next = without(first, 'big/7');
  const cid = await name.save(next);
  await name.settle();
  expect(await name.storedTexts()).toContain('all first7');
  await name.save(next, 1);
  await name.settle();
  expect((await name.storedTexts()).sort()).toEqual(Object.values(next).sort());
  expect(await name.reader.counts()).toMatchObject({
    file: 119,
    vector: 119,
    pack: 2,
    packPins: 2,
  });
  await expectShown(name, cid, next);
  await name.save(first);
  await name.settle();
  await expectShown(name, name.old, first);
  await expectShown(name, cid, next);
});

test('a version that comes while the first is indexed waits for it', async () => {
  const name = openName();
  await name.save(first);
  await name.save({ ...first, 'big/7': 'all other' });
  await name.settle();
  expect(name.state.read).toHaveLength(121);
});

test.each([
  ['a rebuild', async (name: Name, cid: string) => name.apply([requestIndexing(cid, true)])],
  ['an engine without layers', (name: Name) => name.keepUp(false)],
  [
    'a lost pack of the removed base',
    async (name: Name) => {
      const [{ cid = '' } = {}] = (await name.reader.query('pins.packs', {})).pins;
      name.packs.away.add(cid);
      name.state.lostPacks.push(cid);
      await name.keepUp();
    },
  ],
])('%s has a layer indexed whole', async (_, cause) => {
  const name = await withFirst();
  const next = { ...first, 'big/7': 'all other' };
  const cid = await name.save(next);
  await name.settle();
  await name.save(next, 1);
  await name.settle();
  expect(await name.reader.counts()).toMatchObject({ layer: 1, pin: 2 });
  await cause(name, cid);
  await name.settle();
  expect(await name.reader.counts()).toMatchObject({ layer: 0, base: 0, pin: 1, file: 120 });
  await expectShown(name, cid, next);
});

test('a version is indexed whole if the index takes no layers', async () => {
  const name = await withFirst();
  name.state.mayLayer = false;
  await name.save({ ...first, 'big/7': 'all other' });
  await name.settle();
  expect([name.state.read.length, (await name.reader.counts()).layer]).toEqual([120, 0]);
});

test('of 1,000 changes, each is indexed a few times, and few layers lie on each other', () => {
  let layers: { base: string; paths: readonly string[] }[] = [];
  let indexed = 0;
  for (let at = 0; at < 1000; at++) {
    const layer = planLayer([`file${at}`], { cid: `v${at}`, layers });
    if (layer === null) throw new Error('it is indexed whole');
    const merged = layers.findIndex(({ base }) => base === layer.base);
    layers = [layer, ...layers.slice(merged + 1)];
    indexed += layer.paths.length;
    expect(layers.length).toBeLessThanOrEqual(12);
  }
  expect(indexed).toBeLessThan(4500);
  expect(layers.flatMap(({ paths }) => paths)).toHaveLength(1000);
});

test('edits of a small name read only their files, however much of it they replace', async () => {
  const name = openName();
  let files: Files = { a: `all ${'long '.repeat(300)}`, b: 'all b', c: 'all c' };
  await name.save(files);
  await name.settle();
  for (const [at, path] of ['b', 'c', 'd', 'd', 'e', 'a', 'f'].entries()) {
    name.state.read = [];
    files = { ...files, [path]: `all step${at}` };
    const cid = await name.save(files, 2);
    await name.settle();
    expect(name.state.read).toEqual([path]);
    if (at >= 5) await expectShown(name, cid, files);
  }
});

test('a layer takes the paths of 20,000 changed files', () => {
  const paths = Array.from({ length: 20_000 }, (_, at) => `photos/IMG_${at}.jpg`);
  expect(planLayer(paths, { cid: 'v1', layers: [] })?.paths).toHaveLength(20_000);
});

test('the status counts current files, and asks the index only after versions have changed', async () => {
  const name = await withFirst();
  let answers = false;
  const count = createFileCount(
    name.reader,
    async () => (answers ? (name.totals().files ?? null) : null),
    () => 0,
  );
  const files = () => count.refresh().then(name.reader.counts).then(count.of);
  expect(await files()).toBe(120);
  await name.save({ ...without(first, 'd1'), 'big/7': 'all walrus' });
  await name.settle();
  expect(await files()).toBeUndefined();
  answers = true;
  expect(await files()).toBe(115);
  answers = false;
  expect(await files()).toBe(115);
});
