import { expect, test } from 'vitest';
import { type Role, rankOf, rightsOf } from '#base/wire/cluster/member.ts';
import { monitoringRowOf } from '#base/wire/fleet/monitoring-rows.ts';
import { adoptionState, takeOver } from '#base/wire/replication/adoption-rows.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { QueryName } from '#cluster/catalog/queries.ts';
import type { Facts } from '#cluster/prediction/facts.ts';
import { createWhatIf, type WhatIfDeps } from '#fleet/operations/what-if.ts';
import { factsOf, lotusOn } from '../../cluster/prediction/given-facts.ts';
import { createPinCatalog, pinRecord } from '../../replication/pin-catalog.ts';

const roles: Record<string, Role> = { m: 'master', w: 'worker', x: 'witness', l: 'leecher' };

interface Setting {
  readonly voters?: readonly string[];
  readonly pins?: readonly PinRecord[];
  readonly down?: string;
  readonly draining?: string;
  readonly full?: string;
  readonly facts?: Partial<Facts>;
  readonly isLeaderless?: boolean;
  /** The holders that are far behind in the busy name `home`, whose state is the first pin. */
  readonly lagging?: string[];
  /** The values of reserved rows, by their keys. */
  readonly rows?: Readonly<Record<string, object>>;
  readonly unknown?: readonly { node: string; peerId: string; cause: string; forMs?: number }[];
  readonly gaps?: readonly { cid: string; peers: string[] }[];
}

/** m1 leads. A node's zone is its number. */
function start(setting: Setting) {
  const { voters = ['m1', 'm2', 'w1', 'w2', 'x3'], pins = [], down, draining, full } = setting;
  const members = ['m1', 'm2', 'w1', 'w2', 'x3', 'l3'].map((name) => {
    const role = roles[name.charAt(0)] ?? 'leecher';
    const rights = rightsOf(role, true);
    return {
      name,
      peerId: name,
      role,
      rank: rankOf(role),
      zone: name.charAt(1),
      tags: {},
      ...rights,
    };
  });
  const states = members.map(({ name, rank, leads }) => {
    return [
      name,
      { rank, leads, isFit: name !== draining, ...(name === down && { vote: 'none' }) },
    ];
  });
  const facts = factsOf(voters, Object.fromEntries(states), setting.facts);
  const heads = [{ name: 'home', pin: pins[0], states: pins.slice(0, 1) }];
  const catalog = createPinCatalog(pins);
  const rowAt = (key = '') => setting.rows?.[key] && { key, value: setting.rows[key], version: 1 };
  const query = async (name: QueryName, args: { key?: string }) => ({
    value:
      name === 'index.get'
        ? (rowAt(args.key) ?? null)
        : name === 'names.heads'
          ? heads
          : await catalog.query(name, { ...args, limit: 2 } as never),
  });
  const storedOn = (peer: string) =>
    pins.reduce((sum, pin) => sum + Number(pin.allocation.peers.includes(peer) && pin.bytes), 0);
  const deps = {
    node: {
      stores: { catalog: { query } },
    },
    health: {
      of: (peer: string) => ({
        state: peer === down ? 'failed' : 'alive',
        score: 100,
        flapsForMs: 0,
        record: {
          figures: { bytes_free: peer === full ? 0 : 1e9, bytes_stored: storedOn(peer) },
        },
      }),
    },
    view: { facts: () => facts, evidenceAgeMs: () => (setting.isLeaderless ? null : 0) },
    isDraining: (peer: string) => peer === draining,
    isPaused: () => false,
    members: async () => members,
    rebalances: () => true,
    replication: () => ({ unknown: setting.unknown ?? [] }),
    gaps: async () => ({
      pins: setting.gaps ?? [],
      next: null,
      names: setting.lagging && [{ name: 'home', peers: setting.lagging }],
    }),
  } as unknown as WhatIfDeps;
  return createWhatIf(deps);
}

const never = new AbortController().signal;

function whatIf(lose: string, setting: Setting = {}, signal = never) {
  const isZone = /^\d$/.test(lose);
  const loss = { names: isZone ? [] : lose.split(','), zones: isZone ? [lose] : [] };
  return start(setting).lose(loss, signal);
}

test.each<[string, Setting, object]>([
  ['w1', {}, { quorum: true, leader: 'm1', failureTolerance: 1 }],
  ['m1', {}, { leader: 'm2' }],
  ['m1', { draining: 'm2' }, { leader: 'w1' }],
  ['m1,m2', {}, { quorum: true, leader: 'w1', failureTolerance: 0 }],
  ['1', {}, { lose: ['m1', 'w1'], leader: 'm2' }],
  ['1', { down: 'x3' }, { quorum: false, leader: null, alreadyDown: ['x3'] }],
  ['m1,m2', { voters: ['m1', 'm2', 'w1'] }, { quorum: false }],
  ['m1', { voters: ['m1', 'w2', 'x3'], draining: 'w2' }, { leader: 'w2' }],
])('losing %s with %j', async (lose, setting, outcome) => {
  expect(await whatIf(lose, setting)).toMatchObject(outcome);
});

test('copies that stop counting while the pins are counted are not in the sums', async () => {
  const unknown: { node: string; peerId: string; cause: string }[] = [];
  const pins = [pinRecord('a', ['w1', 'w2'], { min: 2, max: 2 })];
  const setting = {
    pins,
    unknown,
    get gaps() {
      unknown[0] = { node: 'w2', peerId: 'w2', cause: 'content-down' };
      return [];
    },
  };
  expect(await whatIf('w1', setting)).toMatchObject({ pinsLost: 1 });
});

test('a cut link is named, unless one of its ends is lost', async () => {
  const setting: Setting = { voters: ['m1', 'm2', 'w1'], facts: { cuts: [['w1', 'm2']] } };
  const notes = ['m2 and w1 have no link to each other'];
  expect(await whatIf('m1', setting)).toMatchObject({ quorum: false, notes });
  expect(await whatIf('w1', setting)).toMatchObject({ quorum: true, notes: [] });
});

test('a daemon that would serve nowhere is named, and so is the lack of a leader', async () => {
  const facts = { services: [lotusOn('w1', 'serves'), lotusOn('w2', 'down')] };
  expect(await whatIf('w1', { facts })).toMatchObject({ daemonsLost: ['lotus'], notes: [] });
  expect(await whatIf('w2', { facts, isLeaderless: true })).toMatchObject({
    daemonsLost: [],
    evidenceAgeMs: null,
    notes: [expect.stringContaining('unknown')],
  });
});

const pins = [
  pinRecord('a', ['w1'], { bytes: 1 }),
  pinRecord('b', ['m1', 'w1'], { min: 2, max: 2, bytes: 10 }),
  pinRecord('c', ['m1', 'w1'], { min: 2, max: 2, bytes: 100 }),
  pinRecord('d', ['m1', 'm2', 'w1'], { min: 2, max: 3, bytes: 1000 }),
  pinRecord('e', ['m1', 'm2', 'w1', 'w2'], { min: 4, max: 4, bytes: 10_000 }),
  pinRecord('f', ['m2', 'w1', 'w2'], { min: 3, max: 3, bytes: 100_000 }),
];

test.each<[string, Setting, number[]]>([
  ['l3', {}, [0, 0, 0, 0]],
  ['w1', {}, [1, 5, 2, 101_110]],
  ['w1', { full: 'm1' }, [1, 5, 3, 1110]],
  ['w1,m2', {}, [1, 6, 3, 101_110]],
  ['w1,w2,x3', {}, [1, 5, 5, 0]],
])('pins after losing %s with %j', async (lose, setting, expected) => {
  const outcome = await whatIf(lose, { ...setting, pins });
  const { pinsLost, pinsBelowMin, pinsStayingBelowMin, bytesToCopy } = outcome;
  expect([pinsLost, pinsBelowMin, pinsStayingBelowMin, bytesToCopy]).toEqual(expected);
  expect(outcome.pins).toBe(pins.length);
});

test('an unknown name or zone is refused, and a client that is gone ends the work', async () => {
  await expect(whatIf('m1,m9')).rejects.toThrow('no member has the name m9; there are l3, m1');
  await expect(whatIf('7')).rejects.toThrow('no member has the zone 7; there are 1, 2, 3');
  await expect(whatIf('m1', { pins }, AbortSignal.abort())).rejects.toThrow('cancelled');
});

test.each<[string, Setting]>([
  ['is incomplete', { gaps: [{ cid: 'a', peers: ['w2'] }] }],
  [
    'is on a node that runs and has stopped reporting',
    { unknown: [{ node: 'w2', peerId: 'w2', cause: 'silent', forMs: 5000 }] },
  ],
  ['is far behind the edits of its name', { lagging: ['w2'] }],
  [
    'is on a node whose store is down',
    { unknown: [{ node: 'w2', peerId: 'w2', cause: 'store-down' }] },
  ],
])('a pin is lost if its remaining copy %s', async (_, setting) => {
  const pins = [pinRecord('a', ['w1', 'w2'], { max: 2 })];
  expect(await whatIf('w1', { pins })).toMatchObject({ pinsLost: 0, pinsBelowMin: 0 });
  expect(await whatIf('w1', { pins, ...setting })).toMatchObject({ pinsLost: 1, pinsBelowMin: 1 });
});

test('a pin whose rule has no other node stays below its minimum', async () => {
  const pins = [pinRecord('a', ['m1', 'w1'], { min: 2, max: 2, on: ['m1', 'w1'] })];
  expect(await whatIf('w1', { pins })).toMatchObject({ pinsStayingBelowMin: 1, bytesToCopy: 0 });
});

test.each<[string, Partial<PinRecord>, string, object]>([
  ['a fifth of the copies', {}, '3', { bytesMoved: 800, pins: 8, from: { length: 4 } }],
  ['half of the copies of its zone', { max: 2 }, '1', { bytesMoved: 400, from: { length: 1 } }],
  ['the copies that pins lack', { max: 5 }, '3', { bytesMissing: 1000, bytesMoved: 0 }],
  ['nothing that a rule keeps away', { on: ['m1', 'm2', 'w1', 'w2'] }, '3', { pins: 0 }],
])('a new machine of the same size would receive %s', async (_, policy, zone, expected) => {
  const peers = policy.max === 2 ? ['m1', 'm2'] : ['m1', 'm2', 'w1', 'w2'];
  const count = policy.max === 2 ? 8 : 10;
  const pins = Array.from({ length: count }, (_, i) =>
    pinRecord(`c${i}`, peers, { max: 4, bytes: 100, ...policy }),
  );
  const newcomer = { bytes: 1e9, zone, tags: {} };
  expect(await start({ pins }).add(newcomer, never)).toMatchObject(expected);
});

const takenOver = { [takeOver.at().key]: {} };
const asked = {
  [monitoringRowOf('settings').key]: { values: { 'replication.rebalance': true }, changes: [] },
};
const unfinished = { [adoptionState.at().key]: { peers: [], isFinishing: false } };

test.each<[Record<string, object>, number, string[]]>([
  [takenOver, 0, ['no copy moves until you run config set replication.rebalance true']],
  [
    { ...takenOver, ...asked, ...unfinished },
    0,
    ['no copy moves until adopt ipfs-cluster --finish has ended'],
  ],
  [{ ...takenOver, ...asked }, 800, []],
])('after an adoption with %j, %i bytes move to a new machine', async (rows, bytesMoved, notes) => {
  const pins = Array.from({ length: 10 }, (_, i) =>
    pinRecord(`c${i}`, ['m1', 'm2', 'w1', 'w2'], { max: 4, bytes: 100 }),
  );
  const newcomer = { bytes: 1e9, zone: '3', tags: {} };
  expect(await start({ pins, rows }).add(newcomer, never)).toMatchObject({ bytesMoved, notes });
});
