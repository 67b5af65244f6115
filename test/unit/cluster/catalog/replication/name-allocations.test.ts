/** A name's allocation outlasts its states. The name begins on a, b and c, with `min` 2. */
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { settingsDefault, writeName } from '#cluster/catalog/names/names.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { firstAllocation } from '#replication/plan/first-allocation.ts';
import { targetOf } from '#replication/plan/name-copies.ts';
import { cidOf, createBench } from '../log-writer.ts';

function setUp() {
  const { run, db } = createBench();
  const base = () => queries['edits.base'](db, { name: 'home' });
  const head = () => present(base().pin, 'a state');
  let count = 0;

  /** Every earlier state keeps its pin. */
  function move(allocationOf: (cid: string) => SimpleCommand) {
    count += 1;
    const cid = cidOf(count);
    const value = { versions: [{ cid }], settings: settingsDefault };
    const put = pinPut(cid, { name: 'home' });
    return run({
      type: 'batch',
      commands: [...writeName('home', base().record, value), put, allocationOf(cid)],
    });
  }

  const sync = (peers: string) => move((cid) => firstAllocation(cid, [...peers], 1));
  const edit = (stored: string, more: object = {}) =>
    move((cid) => {
      const positions = { stored: [...stored], close: [], failing: [], outside: [] };
      return { type: 'allocation.advance', from: head().cid, cid, ...positions, ...more };
    });
  /** Plans a change for the current state, and returns the function that commits it. */
  function plan(peers: string, more: object = {}) {
    const command = { ...firstAllocation('', [...peers], 2), ...targetOf(head()), ...more };
    return () => run(command);
  }

  sync('abc');
  edit('ab');
  return { db, head, sync, edit, plan, holders: () => head().allocation.peers.join('') };
}

test('a change that edits have overtaken applies to the current state, and lasts', () => {
  const { plan, edit, head, db } = setUp();
  const repair = plan('abcd', { reason: 'zone' });
  edit('ab');
  expect(repair().ok).toBe(true);
  edit('ad');
  expect(head().allocation).toMatchObject({ peers: [...'abcd'], reason: 'zone', term: 2 });
  expect(queries['allocations.forPeer'](db, { peer: 'd' }).cids).toContain(head().cid);
  expect(queries['pins.changedHeads'](db, { above: 0 }).pins).toEqual([head()]);
});

test('of two changes that were planned on the same holders, only the first applies', () => {
  const { plan, edit, holders } = setUp();
  const first = plan('abcd');
  const second = plan('abce');
  first();
  edit('ab');
  expect(second()).toMatchObject({ ok: false, code: 'conflict' });
  expect(holders()).toBe('abcd');
});

test('a change does not follow a name to a version that a sync has made', () => {
  const { plan, sync, holders } = setUp();
  const repair = plan('abcd');
  sync('ab');
  expect(repair().ok).toBe(true);
  expect(holders()).toBe('ab');
});

test('the proofs of a trim do not cover a later state', () => {
  const { plan, edit, holders } = setUp();
  const trim = plan('ab', { reliesOn: ['a', 'b'] });
  edit('ac');
  expect(trim()).toMatchObject({ ok: false, code: 'conflict' });
  expect(holders()).toBe('abc');
});

test('a trimmed holder no longer counts as having stored the state', () => {
  const { plan, edit, head } = setUp();
  plan('bc', { reliesOn: ['b', 'c'] })();
  expect(head().positions?.stored).toEqual(['b']);
  expect(edit('ab')).toMatchObject({ ok: false, code: 'conflict' });
});

test('the next edit does without a leaving holder, takes it out and permits no deletion', () => {
  const { plan, edit, head } = setUp();
  plan('abc', { leaving: { peers: ['a'], reason: 'moved' } })();
  const outdated = plan('abcd');
  expect(edit('ab')).toMatchObject({ ok: false, code: 'conflict' });
  edit('bc');
  expect(head().allocation).toMatchObject({ peers: ['b', 'c'], reason: 'moved', reliesOn: [] });
  expect(outdated().ok).toBe(false);
});

test('any other change calls a leaving holder back', () => {
  const { plan, edit, holders } = setUp();
  plan('abc', { leaving: { peers: ['a'], reason: 'moved' } })();
  plan('abc')();
  expect(edit('ab').ok).toBe(true);
  expect(holders()).toBe('abc');
});

test('a holder outside the rule gets no further state', () => {
  const { edit, holders } = setUp();
  edit('ab', { outside: ['c'] });
  expect(holders()).toBe('ab');
});

test.each([{ from: cidOf(99) }, { cid: cidOf(1) }])(
  'an allocation passes only from a pin to one that has none: %j',
  (ends) => {
    expect(setUp().edit('ab', ends)).toMatchObject({ ok: false, code: 'conflict' });
  },
);
