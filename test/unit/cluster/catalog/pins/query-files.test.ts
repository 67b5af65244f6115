/** Pins in the orders of the Files page. */
import { expect, test } from 'vitest';
import { settingsDefault, writeName } from '#cluster/catalog/names/names.ts';
import { type Holds, holdForName, holdsGet } from '#cluster/catalog/pins/holds.ts';
import { dateLabel } from '#cluster/catalog/pins/pin-date.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { fileOrders, treeSorted } from '#cluster/catalog/pins/query-files.ts';
import type { QueryResult } from '#cluster/catalog/queries.ts';
import { allPages } from '#cluster/catalog/query.ts';
import { ask } from '../ask.ts';
import { cidOf, createBench, pin } from '../log-writer.ts';

test('pins are sorted, filtered and paged, and the totals cover all pages', () => {
  const { db, run } = createBench();
  for (const [i, name] of ['beta', 'Gamma 100%', 'alpha'].entries())
    run({ ...pin(cidOf(i), 1, 1), name, bytes: [30, 10, 20][i] ?? 0 });
  // The pins that hold the search index are not a user's files.
  run({ ...pin(cidOf(9), 1, 1), name: `$bw/pack/${cidOf(0)}`, bytes: 5 });
  const names = (args: object) =>
    (ask(db, 'pins.sorted', args) as QueryResult<'pins.sorted'>).pins.map(({ name }) => name);
  expect(names({})).toEqual(['alpha', 'beta', 'Gamma 100%']);
  expect(names({ sort: 'size', descending: true })).toEqual(['beta', 'alpha', 'Gamma 100%']);
  expect(names({ sort: 'date', offset: 1, limit: 1 })).toEqual(['Gamma 100%']);
  expect(names({ contains: '%' })).toEqual(['Gamma 100%']);
  expect(names({ name: 'alph' })).toEqual([]);
  expect(ask(db, 'pins.sorted', { contains: 'A', limit: 1 })).toMatchObject({
    total: 3,
    bytes: 60,
  });
});

test.each(fileOrders.flatMap((sort) => [false, true].map((descending) => ({ sort, descending }))))(
  'a cursor leads through all pins once, with ties and unknown sizes: %j',
  (order) => {
    const { db, run } = createBench();
    for (const [i, name] of ['b', 'B', '', 'a/b\nc', 'b', '10', '9'].entries())
      run({ ...pin(cidOf(i), 1, 1), name, bytes: i < 2 ? null : i % 2 });
    const page = (args: object) =>
      ask(db, 'pins.sorted', { ...order, ...args }) as QueryResult<'pins.sorted'>;
    const pages = [page({ limit: 1 })];
    for (let after = pages[0]?.next; after && pages.length < 9; after = pages.at(-1)?.next)
      pages.push(page({ limit: 1, after }));
    expect(pages).toHaveLength(7);
    expect(pages.flatMap(({ pins }) => pins)).toEqual(page({}).pins);
  },
);

test('names sort as in folders, with IMG_2 before IMG_10, also across pages', () => {
  const { db, run } = createBench();
  const sorted = ['Äpfel', 'beta', 'IMG_2', 'img_9', 'IMG_10', 'IMG_100'];
  for (const [i, name] of sorted.toReversed().entries()) run({ ...pin(cidOf(i), 1, 1), name });
  const page = (args: object) => ask(db, 'pins.sorted', args) as QueryResult<'pins.sorted'>;
  const first = page({ limit: 4 });
  const pins = [...first.pins, ...page({ after: first.next }).pins];
  expect(pins.map(({ name }) => name)).toEqual(sorted);
});

test('an adopted pin is listed and sorted by its own date', () => {
  const { db, run } = createBench();
  const dates = [null, '2000', '1000', '9000', '12x', ''];
  for (const [i, date] of dates.entries()) {
    const labels: Record<string, string> = date === null ? {} : { [dateLabel]: date };
    run({ ...pin(cidOf(i), 1, 1), name: `${i}`, labels }, { atMs: 5000 + i });
  }
  const page = (args: object) =>
    ask(db, 'pins.sorted', { sort: 'date', ...args }) as QueryResult<'pins.sorted'>;
  const first = page({ limit: 1 });
  const pins = [...first.pins, ...page({ after: first.next }).pins];
  expect(pins.map(({ name }) => name)).toEqual(['2', '1', '0', '3', '4', '5']);
  expect(pins.map(({ createdAtMs }) => createdAtMs)).toEqual([1000, 2000, 5000, 5003, 5004, 5005]);
});

test.each(fileOrders.flatMap((sort) => [false, true].map((descending) => ({ sort, descending }))))(
  'a cursor leads through the tree once, also past names of one CID: %j',
  (order) => {
    const { db, run } = createBench();
    for (const i of [0, 1, 2]) run({ ...pin(cidOf(i), 1, 1), name: 'same', bytes: 5 });
    for (const name of ['same', 'a-1', '7']) {
      const [holds] = holdsGet(db, { cids: [cidOf(0)] });
      const value = { versions: [{ cid: cidOf(0) }], settings: settingsDefault };
      const hold = holdForName(holds as Holds, pinPut(cidOf(0), {}), name);
      for (const command of [...writeName(name, null, value), ...hold]) run(command);
    }
    const all = treeSorted(db, order);
    expect(all).toMatchObject({ total: 5, bytes: 25 });
    expect(all.pins.flatMap(({ name, isName }) => (isName ? name : [])).sort()).toEqual([
      '7',
      'a-1',
      'same',
    ]);
    const pages = [...allPages((after) => treeSorted(db, { ...order, after, limit: 1 }))];
    expect(pages.flatMap(({ pins }) => pins)).toEqual(all.pins);
    expect(treeSorted(db, { ...order, offset: 3 }).pins).toEqual(all.pins.slice(3));
    expect(treeSorted(db, { name: 'same' }).total).toBe(3);
  },
);
