import { expect, test } from 'vitest';
import {
  type Indexing,
  keptCount,
  settingsDefault,
  unexpiredCount,
} from '#cluster/catalog/names/names.ts';
import { beforeEdit, planCompaction, versionsInUse } from '#files/names/edit/runs.ts';

const kinds = { v: undefined, l: 'last', s: 'step', p: 'passed' } as const;

/** One letter for each version, newest first. Its CID and number are its place. */
const versionsOf = (letters: string, newest = {}) =>
  [...letters].map((letter, at) => ({
    cid: `${at}`,
    version: at,
    atMs: 0,
    edit: kinds[letter as keyof typeof kinds],
    ...(at === 0 && newest),
  })) as never;

test.each([
  ['v', true, 0, undefined],
  ['l', true, 10, 'last'],
  ['l', false, 10, 'passed'],
  ['lv', false, 2000, 'passed'],
  ['lv', false, 300_000, 'last'],
  ['lpv', true, 10, 'step'],
  ['lpsv', true, 10, 'passed'],
  ['lpsv', true, 1000, 'step'],
  ['llsv', true, 10, 'step'],
])(
  '%s before an edit with loss %s after %d ms: the newest is %s',
  (letters, hasLoss, wallMs, is) => {
    expect(beforeEdit(versionsOf(letters), { hasLoss, wallMs })[0].edit).toBe(is);
  },
);

test.each([
  ['lppspvlv', 2, 6],
  ['lpsv', 1, 2],
  ['vvv', 10, 3],
])('of %s, keep %d covers %d', (letters, keep, count) => {
  const settings = { ...settingsDefault, keep };
  expect(keptCount({ versions: versionsOf(letters), settings })).toBe(count);
});

test.each([
  ['a name without search', 'lppv', '----', false, [1, 2], false],
  ['the last indexed state stays as the base', 'lpppv', '--ddd', true, [1, 3], true],
  ['search gets one state at a time', 'lpppv', '--wdd', true, [1], false],
  ['the base stays while the newest is indexed', 'lpv', 'wdd', false, [], false],
  ['the base goes once the newest is indexed', 'lpv', 'ddd', false, [1], false],
  ['the base goes if search has given the newest up', 'lpv', '-dd', false, [1], false],
  ['five steps stay', 'lssslssss', '---------', false, [7, 8], false],
])('%s', (_, letters, states, awaitsIndexing, released, indexesNewest) => {
  const names: Record<string, Indexing> = { '-': 'none', w: 'waiting', d: 'done' };
  const indexingOf = (cid: string) => names[states[Number(cid)] ?? ''] ?? 'none';
  expect(planCompaction(versionsOf(letters, { awaitsIndexing }), indexingOf, new Set())).toEqual({
    released: new Set(released),
    indexesNewest,
  });
});

test.each([
  ['has the newest state needs no other', 'yyn', []],
  ['is behind keeps its newest state and the next', 'nnnyy', [2, 3]],
  ['has nothing keeps the oldest state that it was given', 'nnn-', [2]],
  ['is not given the newest state needs nothing', '-ny', []],
])('a holder that %s', (_, letters, inUse) => {
  const held = [...letters].map((letter, version) => ({
    version,
    copies: letter === '-' ? [] : [{ peerId: 'slow', verified: letter === 'y' }],
  }));
  expect(versionsInUse(held)).toEqual(new Set(inUse));
});

test.each([
  ['lpsv', {}, 10, 'step'],
  ['llv', { isDeletion: true }, 10, 'passed'],
  ['lsv', { isDeletion: true }, 60_000, 'passed'],
  ['lsv', { isDeletion: true }, 300_000, 'last'],
])(
  '%s with %j before a delete of S3 after %d ms: the newest is %s',
  (letters, newest, wallMs, is) => {
    const next = { hasLoss: true, isDeletion: true, wallMs };
    expect(beforeEdit(versionsOf(letters, newest), next)[0]).toMatchObject({
      edit: is,
      replacedAtMs: wallMs,
    });
  },
);

test.each([
  [null, 1e9, 3],
  [100, 1099, 3],
  [100, 1100, 2],
  [100, 2099, 2],
  [100, 2100, 1],
])('with the age %s, at %d ms %d versions are unexpired', (keepForMs, wallMs, count) => {
  // A run of edits has gone on since 2000 ms, and a sync has replaced the oldest at 1000 ms.
  const versions = [{ atMs: wallMs }, { atMs: 1000, replacedAtMs: 2000 }, { atMs: 0 }];
  expect(unexpiredCount({ versions, settings: { keepForMs } } as never, wallMs)).toBe(count);
});

test('an undo point outlasts the five steps', () => {
  const { released } = planCompaction(versionsOf('lssssssss'), () => 'none', new Set([7]));
  expect(released).toEqual(new Set([6, 8]));
});

test.each([
  ['lsv', {}, 10, 'step', true],
  ['lsv', { onlyRemoves: true }, 999, 'passed', undefined],
  ['lsv', { onlyRemoves: true }, 1000, 'step', true],
  ['lsv', {}, 300_000, 'last', true],
  ['v', {}, 10, undefined, true],
] as const)(
  '%s with %j before a removal after %d ms: %s, undo point: %s',
  (letters, newest, wallMs, edit, isPoint) => {
    const [{ edit: is, precedesRemoval }] = beforeEdit(versionsOf(letters, newest), {
      hasLoss: true,
      needsUndo: true,
      wallMs,
    });
    expect([is, precedesRemoval]).toEqual([edit, isPoint]);
  },
);
