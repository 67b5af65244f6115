import { expect, test } from 'vitest';
import {
  type KeyFacts,
  type KeyHolders,
  keyHoldersOf,
  strangersAmong,
} from '../../../../src/fleet/rules/outsiders.ts';
import { markedKey } from '../../../../src/wire/key-marks.ts';

const keyAfter = (after: string | null, changesSecret = true): string =>
  markedKey('ab'.repeat(24), { after, changesSecret });

const fleet: KeyFacts = {
  key: '0'.repeat(64),
  departed: [
    { peerId: 'a', name: 'a', how: 'forgotten' },
    { peerId: 'b', name: 'b', how: 'left' },
    { peerId: 'c', name: 'c', how: 'forgotten' },
  ],
  isRevoked: () => false,
  hasFederation: true,
  hasPrivateKubo: true,
};

test.each<[string, Partial<KeyFacts>, Partial<KeyHolders>]>([
  ['the first key', {}, { ofKey: ['a', 'c'] }],
  ['a revoked node that had left', { isRevoked: (one) => one === 'b' }, { ofKey: ['a', 'b', 'c'] }],
  ['a key from before all removals', { key: keyAfter(null) }, { ofKey: ['a', 'c'] }],
  ['a key from between them', { key: keyAfter('b') }, { ofKey: ['c'], shutOut: ['a'] }],
  ['a key from after them', { key: keyAfter('c') }, { shutOut: ['a', 'c'] }],
  ['a key that kept the secret', { key: keyAfter('c', false) }, { ofSecret: ['a', 'c'] }],
  [
    'the same without ipfs-cluster',
    { key: keyAfter('c', false), hasFederation: false },
    { shutOut: ['a', 'c'] },
  ],
  ['no daemon that uses a key', { hasFederation: false, hasPrivateKubo: false }, {}],
])('who knows the keys: %s', (_, facts, holders) => {
  const nobody = { ofKey: [], ofSecret: [], shutOut: [] };
  expect(keyHoldersOf({ ...fleet, ...facts })).toEqual({ ...nobody, ...holders });
});

test("a peer is a stranger only if no member's unnamed daemon could be it", () => {
  const known = new Set(['a']);
  expect(strangersAmong(['a'], known, 0)).toEqual([]);
  expect(strangersAmong(['y', 'a', 'x'], known, 1)).toEqual(['x', 'y']);
  expect(strangersAmong(['a', 'x'], known, 1)).toEqual([]);
});
