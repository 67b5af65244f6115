/** Rollbacks, moves and releases of a name whose last edit may be lost. The leader is scripted. */
import { describe, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { SurvivorsAnswer } from '#base/wire/cluster/node-message.ts';
import { fenceOfAll } from '#cluster/catalog/names/edit-rows.ts';
import { lineageOf, originOf, successorOf } from '#cluster/catalog/names/name-lineage.ts';
import { namesGet, writeName } from '#cluster/catalog/names/names.ts';
import { pinStranded, releaseStranded } from '#cluster/catalog/names/stranded-states.ts';
import { holdsGet } from '#cluster/catalog/pins/holds.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { nobodysCid } from '../../../conformance/content.ts';
import recording from '../../../fixtures/formats/lineage-1/name.json' with { type: 'json' };
import strandedRecording from '../../../fixtures/formats/stranded-1/name.json' with {
  type: 'json',
};
import { createBench } from '../../cluster/catalog/log-writer.ts';
import { useNodes } from './cluster.ts';

const nodeOf = useNodes();
const earlier = nobodysCid(1);
const lost = nobodysCid(2);
const surviving = nobodysCid(3);
const other = nobodysCid(4);
const next = nobodysCid(5);

/** An edit has made the current version, `lost`. */
async function setUp() {
  const node = nodeOf();
  const { agent, bench, set, call } = node;
  const recordOf = () => present(namesGet(bench.db, { name: 'home' }), 'the name');
  const index = await set('home', earlier);
  // An entry between the two versions leaves room for a later state.
  bench.run({ type: 'edit.fence', leases: 0, tickets: 0 });
  await set('home', lost);
  const { versions, settings } = recordOf();
  const value = { versions: [{ ...versions[0], edit: 'last' as const }, ...versions.slice(1)] };
  bench.run({ type: 'batch', commands: writeName('home', recordOf(), { ...value, settings }) });
  const state = { name: 'home', cid: surviving, index, node: 'n2', isOwn: true, isPinned: false };
  const stores = agent.stores();
  return {
    ...node,
    recordOf,
    state,
    answer(answer: SurvivorsAnswer | null) {
      agent.stores = () => ({ ...stores, survivors: async () => answer });
    },
    /** Pins the surviving state as the leader does, and returns its number. */
    strand(isOwn = true): number {
      const holds = present(holdsGet(bench.db, { cids: [surviving] })[0], 'the holds');
      const stranding = { name: 'home', index, lostVersion: versions[0].version, isOwn };
      const commands = pinStranded(stranding, holds, pinPut(surviving, { name: 'home' }));
      expect(bench.run({ type: 'batch', commands }).ok).toBe(true);
      return bench.log.index();
    },
    stranded: () => present(queries['names.stranded'](bench.db, {})[0], 'a stranded state'),
    listed: async () => (await call('GET', '/v1/names/home/history')).body.stranded,
    rollback: () => call('POST', '/v1/names/home/rollback', {}),
  };
}

test('a plain rollback goes to the surviving state, which then succeeds earlier ones', async () => {
  const { answer, rollback, state, recordOf } = await setUp();
  answer({ state: 'absent', states: [state] });
  expect((await rollback()).body.cid).toBe(surviving);
  expect(recordOf().versions[0]).toMatchObject({ restoresIndex: state.index, restoresEdits: true });
});

test.each(['held', 'absent', 'lost'] as const)(
  'it goes to the previous version if the current one is %s, and no state is left',
  async (state) => {
    const { answer, rollback } = await setUp();
    answer({ state, states: [] });
    expect((await rollback()).body.cid).toBe(earlier);
  },
);

test('it is refused while it is not known which state is left', async () => {
  const { answer, rollback, state, recordOf } = await setUp();
  for (const unsure of [null, { state: 'unknown' as const, states: [state] }]) {
    answer(unsure);
    expect((await rollback()).body.code).toBe('unavailable');
  }
  expect(recordOf().versions[0].cid).toBe(lost);
});

test('it never goes to a state that may be of a removed name', async () => {
  const { answer, rollback, state, recordOf } = await setUp();
  answer({ state: 'absent', states: [{ ...state, isOwn: false }] });
  const detail = expect.stringContaining(`name set home ${surviving}`);
  expect((await rollback()).body).toMatchObject({ code: 'conflict', detail });
  expect(recordOf().versions[0].cid).toBe(lost);
});

test.each([
  ['held', null, false],
  ['lost', null, false],
  ['lost', { isPinned: true }, false],
  ['lost', { isPinned: false }, true],
  ['absent', null, true],
  ['unknown', null, true],
] as const)('an old end of edits that is %s, with the state %o, stays: %s', async (...given) => {
  const [found, left, stays] = given;
  const { answer, state, set, verified, pinnedOf } = await setUp();
  answer({ state: found, states: left === null ? [] : [{ ...state, ...left }] });
  await set('home', other);
  await set('home', next, 1);
  verified.add(next);
  expect(await pinnedOf(earlier, lost, other)).toEqual(stays ? [lost, other] : []);
});

describe('a stranded state', () => {
  test('is in the history, and a rollback makes it a version that goes with the name', async () => {
    const { strand, listed, call, stranded, bench, pinOf } = await setUp();
    expect(await listed()).toBeUndefined();
    const version = strand();
    expect(await listed()).toEqual([{ version, cid: surviving, pinnedAt: expect.any(String) }]);
    const { body } = await call('POST', '/v1/names/home/rollback', { to: version });
    expect([body.cid, await listed()]).toEqual([surviving, undefined]);
    const { state, holds, isRestored } = stranded();
    bench.run({ type: 'batch', commands: releaseStranded(state, holds) });
    expect([isRestored, pinOf(surviving)?.cid]).toEqual([true, surviving]);
    await call('DELETE', '/v1/names/home');
    expect(pinOf(surviving)).toBeNull();
  });

  test('loses its pin with its hold, and is never looked up on the IPFS network', async () => {
    const { strand, stranded, bench, pinOf } = await setUp();
    strand();
    expect(queries['pins.fetchPermit'](bench.db, { cid: surviving })).toBeNull();
    const { state, holds } = stranded();
    bench.run({ type: 'batch', commands: releaseStranded(state, holds) });
    expect(pinOf(surviving)).toBeNull();
  });

  type Node = Awaited<ReturnType<typeof setUp>>;
  test.each<[string, boolean, (node: Node) => Promise<unknown>]>([
    ['it may be of a removed name', false, async () => undefined],
    ['the user has discarded it', true, ({ call }) => call('DELETE', `/v1/pins/${surviving}`)],
    [
      'its name was removed and made again',
      true,
      ({ call, set }) => call('DELETE', '/v1/names/home').then(() => set('home', other)),
    ],
  ])('is not offered if %s', async (_, isOwn, change) => {
    const node = await setUp();
    const to = node.strand(isOwn);
    await change(node);
    expect(await node.listed()).toBeUndefined();
    expect((await node.call('POST', '/v1/names/home/rollback', { to })).status).toBe(404);
  });

  test('outlasts keep, and no edit after a released move passes for one of its run', async () => {
    const { strand, stranded, listed, answer, state, set, verified, pinnedOf, recordOf, bench } =
      await setUp();
    const version = strand();
    answer({ state: 'lost', states: [{ ...state, isPinned: true }] });
    await set('home', other);
    expect(stranded().runEnd).toMatchObject({ isLeft: true, pin: { cid: lost } });
    await set('home', next, 1);
    const { versions, settings } = recordOf();
    const edited = [{ ...versions[0], edit: 'last' as const }, ...versions.slice(1)];
    const commands = writeName('home', recordOf(), { versions: edited, settings });
    bench.run({ type: 'batch', commands });
    verified.add(next);
    expect(await pinnedOf(earlier, lost, other, surviving)).toEqual([surviving]);
    expect(stranded()).toMatchObject({ runEnd: null, successors: [], origin: 'own' });
    expect(await listed()).toMatchObject([{ version }]);
  });

  test('is succeeded by a restored later state of its run, and not by a rival', async () => {
    const { strand, stranded, recordOf, bench, set, state } = await setUp();
    strand();
    await set('home', other);
    const successorsWith = (restoresIndex: number) => {
      const { versions, settings } = recordOf();
      const value = {
        versions: [{ ...versions[0], restoresIndex }, ...versions.slice(1)],
        settings,
      };
      bench.run({ type: 'batch', commands: writeName('home', recordOf(), value) });
      return stranded().successors.map(({ pin }) => pin.cid);
    };
    expect(successorsWith(state.index)).toEqual([lost]);
    expect(successorsWith(state.index + 1)).toEqual([lost, other]);
  });

  test('opens from the recording stranded-1', () => {
    const bench = createBench();
    for (const command of strandedRecording.commands as Command[]) bench.run(command);
    expect(queries['names.stranded'](bench.db, { name: 'home' })).toMatchObject([
      {
        state: { cid: surviving, index: 15, lostVersion: 20, version: 25, isCutOff: true },
        holds: { count: 1, pin: { cid: surviving } },
        origin: 'own',
        runEnd: null,
      },
    ]);
  });
});

test('a name that a move makes again disowns the states from before its removal', async () => {
  const { call, set, bench, recordOf } = await setUp();
  const { index } = (await call('DELETE', '/v1/names/home')).body;
  await set('home', other);
  bench.run({ type: 'batch', commands: [fenceOfAll] });
  await set('home', next);
  const lineage = lineageOf(recordOf(), bench.log.index());
  expect([originOf(lineage, index - 1), originOf(lineage, index)]).toEqual(['removed', 'own']);
});

test('the recording lineage-1 has the beginning of its name, and a restored state', () => {
  const bench = createBench();
  for (const command of recording.commands as Command[]) bench.run(command);
  const lineage = lineageOf(present(namesGet(bench.db, { name: 'home' }), 'the name'), 0);
  expect(originOf(lineage, 6)).toBe('removed');
  expect(successorOf(lineage, { index: 14 })?.cid).toBe(surviving);
});
