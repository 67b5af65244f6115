/** The embedded index follows results that are in packs, or on their way there. */
import { expect, test } from 'vitest';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { idOf, putRow } from '#search/plan/rows.ts';
import * as usearch from '#search-libraries/usearch';
import { chunk, file, named } from '../../../search-conformance/fixture.ts';
import { cidOf } from '../../cluster/catalog/log-writer.ts';
import { setUp } from './index-fixture.ts';

const cid = cidOf(1);
const rows = [
  ...file(cid, 0, 'walrus.md', 'text/markdown', 'It has tusks.'),
  chunk(cid, 0, 'walrus.md', 'm', [1, 0]),
  putRow('edge', idOf(cid, 0, 0), { from: cid, to: `${cid}/walrus.md`, type: 'contains' }),
];
const removalsOf = (commands: readonly SimpleCommand[]): SimpleCommand[] =>
  commands.flatMap((put) =>
    put.type === 'index.put'
      ? [{ type: 'index.rm', index: put.index, key: put.key, expectedVersion: null } as const]
      : [],
  );

function open(hasFiles = true) {
  const index = setUp(usearch, hasFiles);
  const contents = async () => ({
    hits: (await index.files('tusks')).hits.length,
    vectors: index.totals().collections[0]?.vectors ?? 0,
    edges: index.totals().graph.edges,
  });
  return { ...index, contents };
}
const all = { hits: 1, vectors: 1, edges: 1 };
const none = { hits: 0, vectors: 0, edges: 0 };

test('a pack is read once, its pin is never found, and its rows go with it', async () => {
  const { write, restart, packs, contents, files } = open();
  const packed = await packs.packed(rows);
  await write(named(cid, 'arctic'), ...packed);
  await restart();
  expect([await contents(), packs.reads.length]).toEqual([all, 1]);
  expect((await files('pack')).hits).toEqual([]);
  await write(...removalsOf(packed));
  expect(await contents()).toEqual(none);
});

test.each(['running', 'stopped'])(
  'rows that move while the index is %s stay searchable until their pack arrives',
  async (state) => {
    const { write, apply, restart, packs, feed, contents, files } = open();
    const dropped = file(cid, 1, 'seal.md', 'text/markdown', 'whiskers');
    await write(named(cid, 'arctic'), ...rows, ...dropped);
    const move = [...(await packs.packed(rows)), ...removalsOf([...rows, ...dropped])];
    for (const pack of packs.stored.keys()) packs.away.add(pack);
    await (state === 'running' ? write(...move) : restart(() => apply(move)));
    expect(await contents()).toEqual(all);
    expect(feed.missing()).toMatch(/1 cannot be read, such as no node has bafk/);
    // Queries do not wait for it again.
    await write(named(cid, 'renamed'));
    expect([packs.reads.length, await feed.retry()]).toEqual([1, false]);
    packs.away.clear();
    expect(await feed.retry()).toBe(true);
    await feed.feed();
    expect([await contents(), feed.missing()]).toEqual([all, null]);
    expect((await files('whiskers')).hits).toEqual([]);
  },
);

test('rows that move into a pack before the index has read them are found at once', async () => {
  const { writeAhead, packs, contents } = open();
  const move = [...(await packs.packed(rows)), ...removalsOf(rows)];
  await writeAhead([named(cid, 'arctic'), ...rows], move);
  expect(await contents()).toEqual(all);
});

test('rows that move into a pack while the index is rebuilt are found at once', async () => {
  const { apply, restart, packs, contents } = open();
  const move = [...(await packs.packed(rows)), ...removalsOf(rows)];
  apply([named(cid, 'arctic'), ...rows]);
  // It reads the first range, that of the packs, before it yields.
  const rebuilding = restart();
  apply(move);
  await rebuilding;
  expect(await contents()).toEqual(all);
});

test('rows in the log replace a pack that was removed while the index was stopped', async () => {
  const { write, apply, restart, packs, contents } = open();
  const packed = await packs.packed(rows);
  await write(named(cid, 'arctic'), ...packed);
  await restart(() => apply([...removalsOf(packed), ...rows]));
  expect(await contents()).toEqual(all);
});

test('content that is no pack is named, and is forgotten with its row', async () => {
  const { write, packs, feed, contents } = open();
  const packed = await packs.packed(rows);
  for (const pack of packs.stored.keys()) packs.stored.set(pack, Buffer.from('something else'));
  await write(named(cid, 'arctic'), ...packed);
  expect([await contents(), await feed.retry()]).toEqual([none, false]);
  expect(feed.missing()).toContain('it is not a pack of format 1');
  await write(...removalsOf(packed));
  expect(feed.missing()).toBeNull();
});

test('beside another engine it reads only the edges, and no pack without any', async () => {
  const { write, packs, contents } = open(false);
  const vectors = await packs.packed([chunk(cid, 1, 'b.md', 'm', [0, 1])]);
  await write(named(cid, 'arctic'), ...(await packs.packed(rows)), ...vectors);
  expect([await contents(), packs.reads.length]).toEqual([{ ...none, edges: 1 }, 1]);
});
