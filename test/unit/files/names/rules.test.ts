/** The rules of names. */
import { expect, test } from 'vitest';
import {
  type NameRecord,
  type NameSettings,
  settingsDefault,
} from '#cluster/catalog/names/names.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import * as shared from '#files/names/edit/rules.ts';
import * as rules from '#files/names/rules.ts';
import { supersedes } from '#files/pins/rules.ts';
import { pin } from '../../replication/plan/cluster.ts';

const nameOf = (cids: string[], settings: Partial<NameSettings> = {}) =>
  ({
    name: 'site',
    versions: cids.map((cid, at) => ({ cid, version: cids.length - at, atMs: 0 })),
    settings: { ...settingsDefault, ...settings },
    rowVersion: 9,
  }) as unknown as NameRecord;
const copies = (verified: number | null, allocated = 2) => {
  return { min: 2, verified, allocations: Array(allocated).fill('peer') };
};
const follow = { source: '/ipns/example.org', seen: [], error: null };

function refusalOf(rule: () => unknown): string | null {
  try {
    rule();
    return null;
  } catch (thrown) {
    return String(thrown);
  }
}
const refusal = (text: string | null) => (text === null ? null : expect.stringContaining(text));

test.each<[string[] | null, number | null, string | null]>([
  [null, null, null],
  [null, 0, null],
  [null, 1, 'does not exist'],
  [['b', 'a'], 2, null],
  [['b', 'a'], 0, 'is at version 2'],
])('versions %j, and the expected version %j', (cids, expected, text) => {
  const check = () => shared.checkVersion('site', cids && nameOf(cids), expected);
  expect(refusalOf(check)).toEqual(refusal(text));
});

test.each<[number, string | null]>([
  [999, null],
  [1000, 'which is the limit'],
])('a new name beside %i names', (names, text) => {
  expect(refusalOf(() => shared.checkNameCount(names))).toEqual(refusal(text));
});

test.each<[number, number, string | null]>([
  [99, 0, null],
  [100, 0, 'once the current one is verified'],
  [199, 2, null],
  [200, 2, 'while the cluster is paused'],
])('after %i versions, one with %i verified copies', (count, verified, text) => {
  const check = () => shared.checkVersionCount('site', count, supersedes(copies(verified)));
  expect(refusalOf(check)).toEqual(refusal(text));
});

test('settings that are left out stay, and a public name follows no other', () => {
  const old = nameOf(['a'], { keep: 3, follow });
  expect(rules.nameSettingsOf('site', old, { keep: undefined, domain: 'a.org' })).toEqual({
    ...old.settings,
    domain: 'a.org',
  });
  expect(() => rules.nameSettingsOf('site', old, { public: true })).toThrow('cannot both');
});

test.each<[Partial<NameSettings>, string[]]>([
  [{}, []],
  [{ public: true }, ['site.example.org']],
  [{ domain: 'other.org' }, ['other.org']],
  [{ domain: 'shop.example.org' }, ['shop.example.org', 'shop']],
])('the settings %j claim %j', (settings, ids) => {
  const change = { before: settingsDefault, after: { ...settingsDefault, ...settings } };
  expect(rules.newAddressesOf('site', change, 'example.org').map(({ id }) => id)).toEqual(ids);
});

test.each<[Partial<PinRecord> | null, string[], number | string]>([
  [null, [], 3],
  [{}, [], 3],
  [{}, ['site'], 0],
  [{ expiresAtMs: 5 }, [], 'expires'],
  [{ name: '$bw/pack/x' }, [], 'stored search result'],
])('a version whose pin is %j, held by %j', (old, names, outcome) => {
  const holds = { cid: 'x', pin: old && pin('x', [], old), names, shares: 0, count: names.length };
  const hold = () =>
    shared.holdCommands('site', { ...holds, pinVersion: 0, rowVersion: 0 }, [pinPut('x', {})]);
  if (typeof outcome === 'string') expect(hold).toThrow(outcome);
  else expect(hold()).toHaveLength(outcome);
});

test('a move adds a version, unless the name is there already or follows another', () => {
  const move = (old: NameRecord, cid: string, isFollowing = false) =>
    rules.moveCommands(
      old,
      { name: 'site', cid, settings: old.settings, keyed: null, isFollowing },
      [],
    );
  const moved = [{ expectedVersion: 9, value: { versions: [{ cid: 'b' }, { cid: 'a' }] } }];
  expect(move(nameOf(['a']), 'b')).toMatchObject(moved);
  expect(move(nameOf(['a']), 'a')).toEqual([]);
  expect(() => move(nameOf(['a'], { follow }), 'b')).toThrow('name unfollow');
  expect(move(nameOf(['a'], { follow }), 'b', true)).toMatchObject(moved);
});

test.each([
  [copies(2), [copies(2), copies(2)], 1],
  [copies(1), [copies(2), copies(2)], 3],
  [copies(null), [copies(2)], 2],
  [null, [copies(2)], 2],
  [copies(1, 1), [copies(1, 1), null], 1],
  [copies(1, 1), [copies(2), copies(1, 1)], 2],
])('with the current version %j and the surplus %j, %i stay', (current, surplus, needed) => {
  expect(rules.versionsNeeded(1, current, surplus)).toBe(needed);
});

test('a CID that a kept version has too is not dropped', () => {
  const record = nameOf(['a', 'b', 'a', 'c', 'c']);
  expect(rules.droppedCids(record, [record.versions[0]])).toEqual(['b', 'c']);
});
