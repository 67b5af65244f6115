/** Users' kubo pins survive ipfs-cluster, on a model of kubo, the local peer and the catalog. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { KuboChange } from '#daemons/cluster/kubo-changes.ts';
import type { KuboPin } from '#daemons/kubo/kubo-pins.ts';
import { openUserPinFile } from '#daemons/kubo/user-pin-file.ts';
import { createUserPins, type PinSources } from '#fleet/federation/user-pins.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'bellwether-user-pins-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const plain: KuboPin = { name: '', direct: false };

function open() {
  const kubo = new Map<string, KuboPin>();
  const shields = new Set<string>();
  const failures: string[] = [];
  /** What the peer's output says about `x`. */
  const logged: KuboChange[] = [];
  const now = {
    state: 'unpinned',
    live: false,
    removals: 0,
    ms: 0,
    pinnedMs: 0,
    hasBlocks: true,
    isHolder: true,
    removedMs: 0,
    isFollowed: false,
  };
  const from: PinSources = {
    kubo: {
      list: async () => new Map(kubo),
      find: async (cid) => kubo.get(cid) ?? null,
      add: async (cid, { name, direct }) => {
        if (!now.hasBlocks) throw new Error('block was not found locally');
        kubo.set(cid, { name, direct });
      },
      remove: async (cid) => void kubo.delete(cid),
      shield: async (cid) => void shields.add(cid),
      unshield: async (cid) => void shields.delete(cid),
    },
    stateOf: async () => now.state,
    failedUnpins: async () => (now.state === 'unpin_error' ? ['x'] : []),
    lastChangeOf: async () => logged.at(-1) ?? null,
    catalog: {
      all: async () => new Set(now.live ? ['x'] : []),
      ageMs: async () => (now.live ? now.ms - now.pinnedMs : null),
      isForThisPeer: async () => now.live && now.isHolder,
      removals: async function* (above) {
        const removal = { cid: 'x', index: now.removals, agoMs: now.ms - now.removedMs };
        if (!now.live && now.removals > above) yield removal;
      },
      isRemovedHere: async () => !now.live && !now.isFollowed,
      tombstone: async () => (now.live || now.removals === 0 ? null : `removal ${now.removals}`),
    },
  };
  const agent = () =>
    createUserPins({
      file: openUserPinFile(folder),
      nowMs: () => now.ms,
      onRestored: () => undefined,
      onUnpinned: () => undefined,
      onFailure: (text) => failures.push(text),
    });
  /** Does to the CID `x` what ipfs-cluster does. */
  const cluster = (state: 'pinned' | 'remote' | 'unpinned'): void => {
    Object.assign(now, { state, live: state !== 'unpinned' });
    if (state === 'unpinned') now.removals += 1;
    if (state !== 'pinned') kubo.delete('x');
    else if (kubo.get('x')?.direct !== false) kubo.set('x', plain);
  };
  return { kubo, shields, failures, logged, now, from, agent, cluster };
}

test.each([plain, { name: 'mine', direct: false }, { name: '', direct: true }])(
  'the pin %j survives allocation here, elsewhere and removal, across restarts of the agent',
  async (pin) => {
    const { kubo, shields, from, agent, cluster } = open();
    kubo.set('x', pin);
    for (const state of ['pinned', 'remote', 'unpinned'] as const) {
      await agent().beforeChange(from, 'x');
      expect(shields).toContain('x');
      cluster(state);
      await agent().reconcile(from);
      expect(kubo.has('x')).toBe(true);
    }
    expect([kubo.get('x'), shields.size]).toEqual([pin, 0]);
  },
);

test.each(['remote', 'unpinned'] as const)("ipfs-cluster's own pin goes when %s", async (state) => {
  const { kubo, shields, from, agent, cluster } = open();
  const pins = agent();
  await pins.beforeChange(from, 'x');
  cluster('pinned');
  await pins.reconcile(from);
  await agent().beforeStart(from, true);
  await agent().beforeChange(from, 'x');
  cluster(state);
  await agent().reconcile(from);
  expect([kubo.size, shields.size]).toEqual([0, 0]);
});

test('a pin that ipfs-cluster made just before its restart is still its own', async () => {
  const { kubo, from, agent, cluster } = open();
  const pins = agent();
  await pins.reconcile(from);
  await pins.beforeChange(from, 'x');
  cluster('pinned');
  await pins.beforeStart(from, true);
  cluster('unpinned');
  await pins.reconcile(from);
  expect(kubo.size).toBe(0);
});

test.each([
  ['remote', plain],
  ['pinned', { name: 'mine', direct: false }],
] as const)('a pin made while the CID is %s survives the removal', async (state, pin) => {
  const { kubo, from, agent, cluster } = open();
  const pins = agent();
  cluster(state);
  await pins.reconcile(from);
  kubo.set('x', pin);
  await pins.reconcile(from);
  cluster('unpinned');
  await pins.reconcile(from);
  expect(kubo.get('x')).toEqual(pin);
});

test.each([
  ['a first start keeps', false, true],
  ['an upgrade does not keep', true, false],
])("%s an unnamed pin of the catalog's CID", async (_, ranBefore, isKept) => {
  const { kubo, now, from, agent, cluster } = open();
  kubo.set('x', plain);
  now.live = true;
  await agent().beforeStart(from, ranBefore);
  cluster('unpinned');
  await agent().reconcile(from);
  expect(kubo.has('x')).toBe(isKept);
});

test('a pin made while the peer was down survives, even if the catalog catches up late', async () => {
  const { kubo, now, from, agent } = open();
  const pins = agent();
  await pins.reconcile(from);
  kubo.set('x', plain);
  await pins.beforeStart(from, true);
  kubo.delete('x');
  await pins.reconcile(from);
  now.removals = 1;
  await pins.reconcile(from);
  expect(kubo.get('x')).toEqual(plain);
});

test.each([false, true])(
  'users can remove their pins; mirrored before: %s',
  async (wasMirrored) => {
    const { kubo, now, from, agent, cluster } = open();
    const pins = agent();
    kubo.set('x', plain);
    await pins.reconcile(from);
    if (wasMirrored) cluster('unpinned');
    await pins.reconcile(from);
    now.ms = 60_000;
    expect(kubo.delete('x')).toBe(true);
    await pins.reconcile(from);
    cluster('remote');
    await pins.reconcile(from);
    expect(kubo.size).toBe(0);
  },
);

test.each([plain, { name: 'renamed', direct: false }])(
  'the pin %j survives on a peer that hears of a CID only after its removal',
  async (pin) => {
    const { kubo, now, from, agent } = open();
    const pins = agent();
    Object.assign(now, { ms: 60_000, removals: 1 });
    kubo.set('x', plain);
    await pins.beforeChange(from, 'x');
    kubo.set('x', pin);
    await pins.reconcile(from);
    kubo.delete('x');
    await pins.reconcile(from);
    expect(kubo.get('x')).toEqual(pin);
  },
);

test.each(['beforeChange', 'beforeStart', 'afterSilence'] as const)(
  "a user's pin survives an unpin that a killed peer repeats, after %s",
  async (warning) => {
    const { kubo, shields, now, from, agent, cluster } = open();
    const pins = agent();
    kubo.set('x', plain);
    await pins.beforeChange(from, 'x');
    cluster('unpinned');
    await pins.reconcile(from);
    expect([kubo.get('x'), shields.size]).toEqual([plain, 0]);

    now.state = warning === 'beforeChange' ? 'pinned' : 'unpinned';
    if (warning === 'beforeChange') await pins.beforeChange(from, 'x');
    else await pins[warning](from, true);
    await pins.reconcile(from);
    expect(shields).toContain('x');
    Object.assign(now, { state: 'unpinned', ms: 600_000 });
    kubo.delete('x');
    await pins.reconcile(from);
    expect([kubo.get('x'), shields.size]).toEqual([plain, 0]);
  },
);

test.each([
  ['that a killed peer has forgotten goes with the removal', 0, false],
  ["that a user made just after ipfs-cluster's removal stays", 2000, true],
])('a kubo pin %s', async (_, pinnedMs, isKept) => {
  const { kubo, now, from, agent, cluster } = open();
  const pins = agent();
  cluster('pinned');
  await pins.reconcile(from);
  now.ms = 1000;
  await pins.beforeStart(from, true);
  Object.assign(now, { state: 'unpinned', ms: 3000, pinnedMs });
  await pins.beforeChange(from, 'x');
  cluster('pinned');
  await pins.beforeChange(from, 'x');
  cluster('unpinned');
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(isKept);
});

test.each([
  ['holder', true, false],
  ['node that is no holder', false, true],
])(
  'whether a pin that appears on a %s just before a power cut stays',
  async (_, isHolder, isKept) => {
    const { kubo, now, from, agent, cluster } = open();
    const pins = agent();
    Object.assign(now, { live: true, isHolder });
    await pins.beforeChange(from, 'x');
    await pins.reconcile(from);
    kubo.set('x', plain);

    now.ms = 600_000;
    const restarted = agent();
    await restarted.beforeStart(from, true);
    await restarted.beforeChange(from, 'x');
    cluster('pinned');
    await restarted.beforeChange(from, 'x');
    cluster('unpinned');
    await restarted.reconcile(from);
    expect(kubo.has('x')).toBe(isKept);
  },
);

test("a pin that was announced while kubo was away is the peer's after a power cut", async () => {
  const { kubo, now, from, agent, cluster } = open();
  now.live = true;
  await agent().beforeChangeWithoutKubo(from, 'x');
  await expect.poll(() => openUserPinFile(folder).cluster.has('x')).toBe(true);
  cluster('pinned');
  const restarted = agent();
  await restarted.beforeStart(from, true);
  Object.assign(now, { state: 'unpinned', live: false, removals: 1 });
  await restarted.reconcile(from);
  expect(kubo.has('x')).toBe(false);
});

test("a pin that appears while the announced one does not come is a user's", async () => {
  const { kubo, now, from, agent, cluster } = open();
  const pins = agent();
  now.live = true;
  await pins.beforeChange(from, 'x');
  kubo.set('x', plain);
  await pins.reconcile(from);
  cluster('pinned');
  cluster('unpinned');
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(true);
});

test.each([
  ["a user's pin stays", [], true],
  ["the peer's own pin goes", [{ isUnpin: false, line: 'just before' }], false],
])('after a change that was announced while the peer was silent, %s', async (_, lines, stays) => {
  const { kubo, logged, from, agent, cluster } = open();
  const pins = agent();
  await pins.reconcile(from);
  kubo.set('x', plain);
  logged.push(...lines);
  await pins.beforeChangeWithoutPeer(from, 'x');
  cluster('pinned');
  await pins.reconcile(from);
  cluster('unpinned');
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(stays);
});

test("a user's pin that has gone is found between two listings", async () => {
  const { kubo, now, from, agent } = open();
  const pins = agent();
  for (let n = 0; n < 60; n++) kubo.set(`${n}`, plain);
  await pins.reconcile(from);
  now.ms = 600_000;
  kubo.delete('55');
  expect([await pins.seemsSettled(from), await pins.seemsSettled(from)]).toEqual([true, false]);
});

/** The peer has pinned `x`, and starts an hour later without knowing of it. */
async function afterForgetting() {
  const opened = open();
  const { now, from, agent, cluster } = opened;
  cluster('pinned');
  await agent().reconcile(from);
  Object.assign(now, { state: 'unpinned', ms: 3_600_000 });
  const pins = agent();
  await pins.beforeStart(from, true);
  const remove = (afterStartMs: number): void => {
    const removedMs = 3_600_000 + afterStartMs;
    Object.assign(now, { live: false, removals: 1, removedMs, ms: Math.max(now.ms, removedMs) });
  };
  return { ...opened, pins, remove };
}

test.each([
  [-600_001, true],
  [-600_000, false],
  [600_000, false],
  [600_001, true],
])('whether a forgotten pin stays that is removed %i ms after the start', async (ms, isKept) => {
  const { kubo, from, pins, remove } = await afterForgetting();
  await pins.reconcile(from);
  remove(ms);
  await pins.beforeChange(from, 'x');
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(isKept);
});

test('a removal that the peer was about to carry out is looked at again after its next start', async () => {
  const { kubo, now, from, pins, remove } = await afterForgetting();
  remove(1000);
  now.state = 'pinned';
  await pins.reconcile(from);
  now.state = 'unpinned';
  await pins.beforeStart(from, true);
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(false);
});

test("a user's pin that follows the peer's removal survives a repeat of that", async () => {
  const { kubo, now, from, pins, remove, cluster } = await afterForgetting();
  remove(1000);
  now.state = 'pinned';
  await pins.reconcile(from);
  now.state = 'unpinned';
  await pins.beforeChange(from, 'x');
  cluster('unpinned');
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(true);
});

test.each([
  ['remote', false, false],
  ['unpinned', false, false],
  ['remote', true, true],
  ['unpinned', true, true],
])(
  'a forgotten pin that is made again and is %s; the last logged change is an unpin: %s; it stays: %s',
  async (state, isUnpin, isKept) => {
    const { kubo, now, logged, from, pins, cluster } = await afterForgetting();
    logged.push({ isUnpin, line: 'the last change' });
    Object.assign(now, { state, pinnedMs: now.ms + 1000, ms: now.ms + 2000 });
    await pins.beforeChange(from, 'x');
    cluster('unpinned');
    await pins.reconcile(from);
    expect(kubo.has('x')).toBe(isKept);
  },
);

test("a user's pin that follows the agent's removal of a forgotten one survives", async () => {
  const { kubo, logged, from, pins, remove, cluster } = await afterForgetting();
  logged.push({ isUnpin: false, line: 'before the kill' });
  remove(1000);
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(false);
  kubo.set('x', plain);
  await pins.beforeChange(from, 'x');
  cluster('remote');
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(true);
});

type Forgetting = Awaited<ReturnType<typeof afterForgetting>>;

test.each<[string, (forgetting: Forgetting) => unknown]>([
  ['has a name', ({ kubo }) => kubo.set('x', { name: 'mine', direct: false })],
  ['was unpinned in ipfs-cluster', ({ now }) => Object.assign(now, { isFollowed: true })],
  ['the peer is about to remove', ({ now }) => Object.assign(now, { state: 'pinned' })],
  [
    'a user made just after the peer removed its own',
    async ({ now, from, pins }) => {
      now.state = 'pinned';
      await pins.beforeChange(from, 'x');
      now.state = 'unpinned';
    },
  ],
])('the agent does not take a pin for left behind that %s', async (_, meanwhile) => {
  const forgetting = await afterForgetting();
  forgetting.remove(1000);
  await meanwhile(forgetting);
  await forgetting.pins.reconcile(forgetting.from);
  expect(forgetting.kubo.has('x')).toBe(true);
});

test.each(['logged', 'lost in a crash'])(
  "a user's pin is restored once after an unpin that no catalog knows of, and that was %s",
  async (how) => {
    const { kubo, now, logged, from, agent } = open();
    const pins = agent();
    kubo.set('x', plain);
    await pins.reconcile(from);
    kubo.delete('x');
    if (how === 'logged') logged.push({ isUnpin: true, line: 'first' });
    else await pins.beforeStart(from, true);
    now.ms = 600_000;
    await pins.reconcile(from);
    expect(kubo.has('x')).toBe(true);
    kubo.delete('x');
    await pins.reconcile(from);
    expect(kubo.has('x')).toBe(false);
  },
);

test("an unpin from before a user's pin does not bring that back", async () => {
  const { kubo, logged, from, agent } = open();
  const pins = agent();
  logged.push({ isUnpin: true, line: 'first' });
  kubo.set('x', plain);
  await pins.reconcile(from);
  kubo.delete('x');
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(false);
});

test.each([
  ['pinned', false],
  ['unpinned', true],
])('whether an unnoted pin stays that a killed peer has last %s', async (verb, isKept) => {
  const { kubo, logged, from, agent, cluster } = open();
  const pins = agent();
  await pins.reconcile(from);
  logged.push({ isUnpin: verb === 'unpinned', line: 'first' });
  cluster('pinned');
  await pins.beforeStart(from, true);
  cluster('unpinned');
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(isKept);
});

test('a failed restore is reported once and tried again', async () => {
  const { kubo, now, failures, from, agent, cluster } = open();
  const pins = agent();
  kubo.set('x', plain);
  await pins.beforeChange(from, 'x');
  cluster('unpinned');
  for (const hasBlocks of [false, false, true]) {
    now.hasBlocks = hasBlocks;
    await pins.reconcile(from);
  }
  expect([kubo.has('x'), failures]).toEqual([true, [expect.stringContaining('pin of x')]]);
});

test('a damaged file is named, and never taken for an empty one', () => {
  mkdirSync(join(folder, 'daemons'));
  writeFileSync(join(folder, 'daemons', 'kubo-pins.json'), '{"users":');
  expect(() => openUserPinFile(folder)).toThrow('kubo-pins.json is not JSON');
});

test.each([
  ["the peer's own pin goes", 'pinned', plain, false],
  ["a user's pin stays", 'unpinned', plain, true],
  ['a pin that a user has named since stays', 'pinned', { ...plain, name: 'mine' }, true],
])('after an unpin that has failed, %s', async (_, state, pin, stays) => {
  const { kubo, now, from, agent } = open();
  const pins = agent();
  kubo.set('x', plain);
  now.state = state;
  await pins.reconcile(from);
  kubo.set('x', pin);
  now.state = 'unpin_error';
  await pins.reconcile(from);
  expect(kubo.has('x')).toBe(stays);
});
