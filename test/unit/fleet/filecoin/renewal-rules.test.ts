/** Which source an order gets, who may export, and how long a snapshot stays. */
import { expect, test } from 'vitest';
import { chainArchives } from '#base/wire/fleet/chain-archives.ts';
import { chooseOrigin } from '#fleet/filecoin/rules/renewal-plan.ts';
import { exportObjection, judgeRoom } from '#fleet/filecoin/rules/room.ts';
import { isDispensable } from '#fleet/filecoin/rules/snapshot-copy.ts';

const [mainnet = '', calibnet = ''] = chainArchives.map(({ genesis }) => genesis);
const url = 'https://mirror.example/latest';
const gibibyte = 2 ** 30;

const originOf = (order: object, facts: object) =>
  chooseOrigin(
    { from: null, force: false, discardOld: false, confirm: true, ...order },
    { setting: undefined, genesis: mainnet, hasDonor: true, hasSyncedNode: true, ...facts },
  );

test.for([
  [{ from: '/a.car' }, { setting: url }, { type: 'file', location: '/a.car' }],
  [{}, { setting: url }, { type: 'url', location: url }],
  [{ fromMember: true }, { setting: url }, { type: 'export' }],
  [{}, { genesis: 'private', setting: '/first.car' }, { type: 'export' }],
  [{}, { genesis: calibnet }, { type: 'export' }],
] as const)('the order %o with %o has its origin', ([order, facts, origin]) => {
  expect(originOf(order, facts)).toEqual(origin);
});

test.for([
  [{}, {}, 'mainnet'],
  [{ force: true }, { hasDonor: false }, 'mainnet'],
  [{ confirm: false }, { genesis: calibnet }, 'calibnet'],
  [{}, { genesis: calibnet, hasDonor: false }, 'calibnet'],
] as const)(
  'an archive that the order %o does not name is only proposed',
  ([order, facts, name]) => {
    const message = expect.stringContaining(`https://forest-archive.chainsafe.dev/latest/${name}/`);
    expect(() => originOf(order, facts)).toThrow(
      expect.objectContaining({ code: 'needs-confirmation', message }),
    );
  },
);

test('the question says if there is nothing to compare with', () => {
  expect(() => originOf({}, { hasSyncedNode: false })).toThrow('branch is not checked');
});

test.for([
  [{ from: 'a.car' }, {}, 'absolute path'],
  [{ from: 'http://user:5%@host/' }, {}, 'percent-encoded'],
  [{ from: url, fromMember: true }, {}, 'exclude each other'],
  [{ fromMember: true }, { hasDonor: false }, 'use --from'],
] as const)('the order %o is refused', ([order, facts, why]) => {
  expect(() => originOf(order, facts)).toThrow(why);
});

test.for([
  [mainnet, { storeBytes: 0, freeMemoryBytes: 127 * gibibyte }, true],
  [mainnet, { storeBytes: 900 * gibibyte, freeMemoryBytes: 128 * gibibyte }, false],
  [mainnet, null, true],
  ['private', { storeBytes: 9 * gibibyte, freeMemoryBytes: 4 * gibibyte }, true],
  ['private', { storeBytes: 8 * gibibyte, freeMemoryBytes: 4 * gibibyte }, false],
  ['private', null, false],
] as const)('a donor exports only with enough memory: case %#', ([genesis, machine, refuses]) => {
  expect(exportObjection({ genesis, machine }) !== null).toBe(refuses);
});

test('with the blocks on a disk of their own, each disk needs room for its part only', () => {
  const disks = { repo: '/repo', isOneDisk: false, oldBytes: 0, reserveBytes: 10 };
  const typeOf = (repoFreeBytes: number, storeFreeBytes: number, dueBytes = 100) =>
    judgeRoom({ dueBytes, unpackedBytes: 200 }, { ...disks, repoFreeBytes, storeFreeBytes }, false)
      .type;
  expect(typeOf(110, 260)).toBe('fits');
  expect(typeOf(109, 260)).toBe('refused');
  expect(typeOf(110, 259)).toBe('refused');
  expect(typeOf(0, 260, 0)).toBe('fits');
});

test('an unused snapshot goes after a day, or as soon as the reserve is touched', () => {
  const idle = { unusedMs: 86_400_000, freeBytes: 10, reserveBytes: 10 };
  expect(isDispensable(idle)).toBe(false);
  expect(isDispensable({ ...idle, unusedMs: 86_400_001 })).toBe(true);
  expect(isDispensable({ ...idle, freeBytes: 9 })).toBe(true);
});
