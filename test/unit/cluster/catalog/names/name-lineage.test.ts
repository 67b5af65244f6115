/** Which name a kept state belongs to, and which version makes it needless. */
import { expect, test } from 'vitest';
import { lineageOf, originOf, successorOf } from '#cluster/catalog/names/name-lineage.ts';
import {
  type NameRecord,
  type NameVersion,
  settingsDefault,
} from '#cluster/catalog/names/names.ts';

const edited = (version: number): NameVersion => ({ ...moved(version), edit: 'last' });

function moved(version: number, more: Partial<NameVersion> = {}): NameVersion {
  return { cid: `v${version}`, version, atMs: 0, ...more };
}

function recordOf(versions: NameVersion[], sinceIndex?: number): NameRecord {
  const settings = { ...settingsDefault, ...(sinceIndex !== undefined && { sinceIndex }) };
  return { name: 'home', versions: versions as never, settings, rowVersion: 0 };
}

const twoBranches = [edited(60), moved(50), edited(40), moved(30), edited(20), edited(10)];
const restored = [moved(30, { cid: 'back', restoresIndex: 15 }), edited(20)];

test.each([
  ['edits alone', [edited(20), edited(10)], 5, null],
  ['the edits since the last move', twoBranches, 50, null],
  ['an edit that lost against a move', twoBranches, 49, 40],
  ['the first edit after a move', twoBranches, 30, 40],
  ['the edits before the first move', twoBranches, 29, 20],
  ['an earlier run before that move', twoBranches, 5, 20],
  ['two moves in a row', [moved(40), moved(30), edited(20)], 15, 20],
  ['edits whose end is released', [edited(40), moved(30)], 15, null],
  ['a state before a restored one', restored, 14, 30],
  ['a rival of a restored state', restored, 15, 20],
  ['a state after a restored one', restored, 16, 20],
  ['a state before another branch', [moved(70, { restoresIndex: 35 }), ...twoBranches], 15, 20],
])('the successor for %s', (_, versions, index, expected) => {
  const successor = successorOf(lineageOf(recordOf(versions), 0), { cid: 'state', index });
  expect(successor?.version ?? null).toBe(expected);
});

test('a restored state is succeeded by the version that it has become', () => {
  const lineage = lineageOf(recordOf(restored), 0);
  expect(successorOf(lineage, { cid: 'back', index: 15 })?.version).toBe(30);
});

test.each([
  [7, 90, 6, 'removed'],
  [7, 90, 7, 'own'],
  [undefined, 90, 19, 'unknown'],
  [undefined, 90, 20, 'own'],
  [undefined, 8, 7, 'unknown'],
  [undefined, 8, 8, 'own'],
])('with sinceIndex %s and the fence %i, index %i is %s', (since, fence, index, origin) => {
  const lineage = lineageOf(recordOf([edited(40), edited(20)], since), fence);
  expect(originOf(lineage, index)).toBe(origin);
});
