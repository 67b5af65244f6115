import { expect, test } from 'vitest';
import { markedKey } from '#base/wire/trust/key-marks.ts';
import {
  type KeyFacts,
  type KeyHolders,
  keyHoldersOf,
  rotationNeedOf,
  rotationObstacleOf,
  strangersAmong,
} from '#fleet/daemons/rules/outsiders.ts';

const keyAfter = (after: string | null, changesSecret = true): string =>
  markedKey('ab'.repeat(24), { after, changesSecret });

const fleet: KeyFacts = {
  key: '0'.repeat(64),
  departed: [
    { peerId: 'a', name: 'a' },
    { peerId: 'b', name: 'b' },
    { peerId: 'c', name: 'c' },
  ],
  isRevoked: () => false,
  hasFederation: true,
  hasPrivateKubo: true,
};

test.each<[string, Partial<KeyFacts>, Partial<KeyHolders>]>([
  ['the first key', {}, { ofKey: ['a', 'b', 'c'] }],
  ['a key from before all removals', { key: keyAfter(null) }, { ofKey: ['a', 'b', 'c'] }],
  ['a key from between them', { key: keyAfter('b') }, { ofKey: ['c'], shutOut: ['a', 'b'] }],
  ['a key from after them', { key: keyAfter('c') }, { shutOut: ['a', 'b', 'c'] }],
  ['a key that kept the secret', { key: keyAfter('c', false) }, { ofSecret: ['a', 'b', 'c'] }],
  [
    'the same without ipfs-cluster',
    { key: keyAfter('c', false), hasFederation: false },
    { shutOut: ['a', 'b', 'c'] },
  ],
  ['no daemon that uses a key', { hasFederation: false, hasPrivateKubo: false }, {}],
])('who knows the keys: %s', (_, facts, holders) => {
  const nobody = { ofKey: [], ofSecret: [], shutOut: [] };
  expect(keyHoldersOf({ ...fleet, ...facts })).toEqual({ ...nobody, ...holders });
});

const noDaemons = { hasFederation: false, hasPrivateKubo: false };

test.each<[string, Partial<KeyFacts>, string[]]>([
  ['every removal, with private daemons', {}, ['a', 'b', 'c']],
  ['those after the last key', { key: keyAfter('b') }, ['c']],
  ['only a revocation, without them', { ...noDaemons, isRevoked: (one) => one === 'b' }, ['b']],
])('a rotation is due for %s', (_, facts, due) => {
  expect(rotationNeedOf({ ...fleet, ...facts }).due).toEqual(due);
});

test.each([
  [{}, null],
  [{ networkKeys: { file: 'ab', accepts: [] } }, 'networkKeyFile is set on m'],
  [{ networkKeys: { accepts: ['a', 'b', 'c', 'd'] } }, '4 keys are in use'],
  [{ setup: { modes: { ipfs: 'external' } } }, 'cut off the external daemons on m'],
  [{ reasons: [{ code: 'unmanaged-peer' }] }, 'a follower that no agent manages'],
])('a member that reports %j leaves the rotation to the operator: %s', (report, why) => {
  const members = [{ name: 'm', record: { reasons: [], ...report } as never }];
  expect(rotationObstacleOf(members, fleet)).toEqual(why && expect.stringContaining(why));
});

test("a peer is a stranger only if no member's unnamed daemon could be it", () => {
  const known = new Set(['a']);
  expect(strangersAmong(['a'], known, 0)).toEqual([]);
  expect(strangersAmong(['y', 'a', 'x'], known, 1)).toEqual(['x', 'y']);
  expect(strangersAmong(['a', 'x'], known, 1)).toEqual([]);
});
