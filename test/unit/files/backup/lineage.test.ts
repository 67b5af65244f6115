import { expect, test } from 'vitest';
import { isDisputed, isWrittenAfter, type Listing, rivalOf } from '#files/backup/lineage.ts';

const at = (index: number, epochNumber = 1) => ({ epochNumber, index });

test.each([
  ['an earlier index', { id: 'c', position: at(4, 2) }, true],
  ['an earlier epoch', { id: 'c', position: at(9) }, true],
  ['the same position', { id: 'c', position: at(5, 2) }, false],
  ['an earlier date', { id: 'a', position: at(4) }, false],
  ['a lost position', { id: 'c', position: null }, false],
  ['no leader', { id: 'c', position: at(4), linearizable: false }, false],
])('a snapshot with %s is a rival', (_, other, isRival) => {
  const one = { id: 'b', position: at(5, 2), linearizable: true };
  expect(rivalOf(one, [one, { linearizable: true, ...other }]) !== undefined).toBe(isRival);
});

test.each([
  ['more packs', 2, 'abc', 'ab', true],
  ['the same packs', 2, 'ab', 'ab', false],
  ['fewer packs', 2, 'a', 'ab', false],
  ['other packs, as of a run at the same time', 2, 'acd', 'ab', false],
  ['more packs than a remade manifest', 2, 'a', '', false],
  ['a later generation', 3, 'c', 'ab', true],
  ['an earlier generation', 1, 'abc', 'ab', false],
])('a snapshot with %s is written later', (_, generation, packs, earlier, isLater) => {
  const other = { generation: 2, packs: [...earlier] };
  expect(isWrittenAfter({ generation, packs: [...packs] }, other)).toBe(isLater);
});

const listed = (id: string, index: number, more: Partial<Listing> = {}): Listing => ({
  id,
  position: at(index),
  isFull: true,
  isAbandoned: false,
  ...more,
});
const old = listed('a', 3);

test.each([
  ['the recorded one', [listed('b', 10), old], 'b', false],
  ['a limited one after it', [listed('b', 5, { isFull: false }), old], 'a', false],
  ['a whole one after it', [listed('b', 5), old], 'a', true],
  ['one beyond the log', [listed('b', 11, { isFull: false }), old], null, true],
  ['one of a later epoch', [listed('b', 1, { position: at(1, 2) })], null, true],
  [
    'the recorded one, before an abandoned',
    [old, listed('b', 11, { isAbandoned: true })],
    'a',
    false,
  ],
  ['another than the abandoned record', [old, listed('b', 5, { isAbandoned: true })], 'b', true],
  ['one after a pruned record', [listed('b', 5)], 'a', false],
])('the newest snapshot is %s', (_, snapshots, recorded, disputed) => {
  expect(isDisputed(snapshots, { position: at(10), recorded })).toBe(disputed);
});
