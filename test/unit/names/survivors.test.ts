/** Rollbacks, moves and releases of a name whose last edit may be lost. The leader is scripted. */
import { expect, test } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { fenceOfAll } from '../../../src/catalog/edit-rows.ts';
import { lineageOf, originOf, successorOf } from '../../../src/catalog/name-lineage.ts';
import { namesGet, writeName } from '../../../src/catalog/names.ts';
import type { Command } from '../../../src/wire/command.ts';
import type { SurvivorsAnswer } from '../../../src/wire/node-message.ts';
import { nobodysCid } from '../../conformance/content.ts';
import recording from '../../fixtures/formats/lineage-1/name.json' with { type: 'json' };
import { createBench } from '../catalog/log-writer.ts';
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

test('under an older leader it goes back from a version that has a copy', async () => {
  const { answer, rollback, verified } = await setUp();
  answer(null);
  verified.add(lost);
  expect((await rollback()).body.cid).toBe(earlier);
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
