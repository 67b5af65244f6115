/** When a holder gives up the states of a name. It starts with the whole state `old`. */
import { expect, test } from 'vitest';
import type { LeasedName } from '#cluster/catalog/names/query-edits.ts';
import { type Observation, postponedOf } from '#replication/holder/lease-rules.ts';
import { leaseMs } from '#replication/holder/leases.ts';
import { pinStatus } from '../fake-engine.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startHolder } from './test-holder.ts';

function setUp(indexes: Record<string, number> = { old: 5 }) {
  const leases = Object.entries(indexes).map(([cid, index]) => [cid, { name: 'home', index }]);
  const holder = startHolder({ held: Object.keys(indexes), leases: Object.fromEntries(leases) });
  function settle() {
    holder.applied();
    holder.pass(10_000);
  }
  return {
    ...holder,
    settle,
    edit(cid: string, ...peers: string[]) {
      const version = holder.catalog.edit('home', pinRecord(cid, peers));
      settle();
      return version;
    },
    /** Points the name to content that this node has. */
    move(cid: string, keep?: number) {
      holder.copies.set(cid, pinStatus(cid));
      holder.catalog.move('home', pinRecord(cid, ['me']), keep);
      settle();
    },
    prepare(cid: string) {
      const wantedBy = { name: 'home', index: holder.catalog.appliedIndex() };
      holder.ask('prepare', { cid, blocks: [{ cid, bytes: new Uint8Array() }], wantedBy });
    },
    held: () => [...holder.copies.keys()].sort(),
    offered: () => holder.seen.reports.at(-1)?.lastStates,
  };
}

test('a holder that has the current state drops the earlier one by itself', () => {
  const { prepare, edit, held, seen } = setUp();
  prepare('new');
  edit('new', 'me');
  expect(held()).toEqual(['new']);
  expect(seen.reports.filter(({ lastStates }) => lastStates)).toEqual([]);
});

test('a holder that is catching up keeps its last state, and offers it to nobody', () => {
  const { edit, set, settle, held, offered, leader } = setUp();
  leader.released = ['old'];
  edit('new', 'me');
  expect([held(), offered()]).toEqual([['new', 'old'], undefined]);
  set('new', 'pinned');
  settle();
  expect(held()).toEqual(['new']);
});

test('a replaced holder keeps only its newest state, until the leader releases that', () => {
  const { edit, settle, held, offered, leader, ask } = setUp({ older: 3, old: 5 });
  const version = edit('new', 'other');
  edit('newer', 'other');
  ask('collect', null);
  settle();
  expect([held(), offered()]).toEqual([['old'], [{ cid: 'old', name: 'home', version }]]);
  leader.released = ['old'];
  settle();
  expect([held(), offered()]).toEqual([[], undefined]);
});

test('the states of rival editors both stay, because either may have got its entry', () => {
  const { edit, held } = setUp({ lost: 5, won: 5 });
  edit('new', 'other');
  expect(held()).toEqual(['lost', 'won']);
});

test('a holder without room needs the leader too, and its next try does not end the offer', () => {
  const { edit, set, settle, held, offered, leader } = setUp();
  edit('new', 'me', 'other');
  set('new', 'failed');
  settle();
  edit('newer', 'me', 'other');
  expect([held(), offered()]).toMatchObject([['newer', 'old'], [{ cid: 'old' }]]);
  leader.released = ['old'];
  settle();
  expect(held()).toEqual(['newer']);
});

test('a last state stays although the store does not call it complete after a start', () => {
  const { copies, edit, held } = setUp();
  copies.set('old', pinStatus('old', 'unavailable'));
  edit('new', 'other');
  expect(held()).toEqual(['old']);
});

test('a last state that loses a block stays, and one that was never complete goes', () => {
  const { prepare, edit, set, held } = setUp({});
  prepare('whole');
  edit('whole', 'me');
  edit('begun', 'me');
  set('whole', 'queued');
  edit('new', 'other');
  expect(held()).toEqual(['whole']);
});

test('a change of leader ends a release that the holder has not carried out', () => {
  const { edit, settle, held, leader, node, hold, release, post } = setUp();
  edit('new', 'other');
  hold('catalog.catchUp');
  leader.released = ['old'];
  settle();
  leader.released = [];
  node.leader = 'next';
  post({ type: 'leader-changed' });
  release();
  settle();
  expect(held()).toEqual(['old']);
});

test('a released state that an editor asks for again stays', () => {
  const { edit, prepare, settle, held, leader, offered } = setUp();
  edit('new', 'other');
  leader.released = ['old'];
  prepare('old');
  expect(held()).toEqual(['old']);
  settle();
  expect([held(), offered()]).toEqual([['old'], undefined]);
});

test('the last state of a removed name goes without the leader', () => {
  const { edit, catalog, settle, held } = setUp();
  edit('new', 'other');
  catalog.edit('home', null);
  settle();
  expect(held()).toEqual([]);
});

test('a last state of a removed name goes, although a new name has the same text', () => {
  const { catalog, settle, held } = setUp();
  const sinceIndex = catalog.edit('home', null);
  catalog.edit('home', pinRecord('new', ['other']), { sinceIndex });
  settle();
  expect(held()).toEqual([]);
});

test('it stays if the new name does not record its beginning', () => {
  const { catalog, edit, held } = setUp();
  catalog.edit('home', null);
  edit('new', 'other');
  expect(held()).toEqual(['old']);
});

test('a last state outlasts a move, until the holder has the version that the move has left', () => {
  const { edit, move, set, settle, held, seen } = setUp();
  edit('new', 'me');
  move('moved');
  expect(held()).toEqual(['moved', 'new', 'old']);
  expect(seen.reports.at(-1)?.lags).toEqual([{ name: 'home', cid: 'old', index: 5 }]);
  expect(seen.reports.at(-1)?.leftStates).toBeUndefined();
  set('new', 'pinned');
  settle();
  expect(held()).toEqual(['moved', 'new']);
});

test('after a move, an offer is one that an older leader does not read', () => {
  const { edit, move, settle, held, offered, seen, leader } = setUp();
  edit('new', 'other');
  const version = edit('newer', 'other');
  move('moved');
  expect([held(), offered()]).toEqual([['moved', 'old'], undefined]);
  expect(seen.reports.at(-1)?.leftStates).toEqual([{ cid: 'old', name: 'home', version }]);
  leader.released = ['old'];
  settle();
  expect(held()).toEqual(['moved']);
});

test('a last state goes with the version that a move has left', () => {
  const { edit, move, held } = setUp();
  edit('new', 'other');
  move('moved', 1);
  expect(held()).toEqual(['moved']);
});

test('a holder reports up to which entry it has judged its states', () => {
  const { edit, hold, release, settle, seen } = setUp();
  const first = edit('new', 'other');
  hold('store.pinsOf');
  const second = edit('newer', 'other');
  expect(seen.reports.at(-1)?.lagsThrough).toBe(first);
  release();
  settle();
  expect(seen.reports.at(-1)?.lagsThrough).toBe(second);
});

test('a state that edits pass during its re-hash stays until that has ended', () => {
  const { prepare, edit, pass, held, hold, release, ask } = setUp();
  edit('old', 'me');
  hold('store.verify');
  ask('order', { type: 'verify', cid: 'old' });
  prepare('new');
  edit('new', 'me');
  expect(held()).toEqual(['new', 'old']);
  release();
  pass(500);
  expect(held()).toEqual(['new']);
});

test('a state without an entry stays, and the holder asks for a fence after the lease time', () => {
  const { prepare, edit, pass, held, seen } = setUp();
  const version = edit('old', 'me');
  prepare('late');
  pass(leaseMs - 1000);
  expect(seen.fences).toEqual([]);
  pass(3000);
  expect([held(), seen.fences[0]]).toEqual([['late', 'old'], version + 1]);
});

test.each([
  ['a late request of an earlier editor', 'home'],
  ['the request of another name', 'other'],
])('a state stays for its entry despite %s, whose own entry cannot come', (_, name) => {
  const { ask, catalog, copies, settle, held, seen, pass } = setUp({});
  const blocks = [{ cid: 'shared', bytes: new Uint8Array() }];
  const early = catalog.appliedIndex();
  const read = catalog.edit('home', pinRecord('base', ['other']));
  ask('prepare', { cid: 'shared', blocks, wantedBy: { name: 'home', index: read } });
  ask('prepare', { cid: 'shared', blocks, wantedBy: { name, index: early } });
  if (name !== 'home') catalog.edit(name, pinRecord('rival', ['other']));
  // With the current state of both names here, nothing but the lease keeps the copy.
  for (const cid of ['base', 'rival']) copies.set(cid, pinStatus(cid));
  settle();
  expect(held()).toContain('shared');
  pass(leaseMs);
  expect(seen.fences[0]).toBe(read + 1);
});

test('the stored leases of an add, of one name and of several names all open', () => {
  const leases = {
    added: { name: '', index: 0 },
    shared: { name: '', index: 8 },
    state: { name: 'home', index: 5 },
  };
  const { catalog, copies, applied, pass, seen } = startHolder({
    held: Object.keys(leases),
    leases,
  });
  catalog.edit('home', pinRecord('new', ['other']));
  applied();
  pass(10_000);
  expect([...copies.keys()]).toEqual(['added', 'shared', 'state']);
  expect(seen.reports.at(-1)?.lags).toEqual([{ name: 'home', cid: 'state', index: 5 }]);
  pass(leaseMs);
  expect([[...copies.keys()], seen.fences[0]]).toEqual([['shared', 'state'], 9]);
});

test.each([
  ['pinned', ['first', 'third']],
  ['unavailable', ['third']],
] as const)('a new holder fetches no further state until its first is %s', (state, expected) => {
  const { edit, set, settle, held } = setUp({});
  for (const cid of ['first', 'second', 'third']) edit(cid, 'me', 'other');
  expect(held()).toEqual(['first']);
  set('first', state);
  settle();
  expect(held()).toEqual(expected);
});

test('a holder that is behind finishes one later state before it begins the next', () => {
  const { edit, set, settle, held } = setUp();
  for (const cid of ['first', 'second', 'third']) edit(cid, 'me', 'other');
  expect(held()).toEqual(['first', 'old']);
  set('first', 'pinned');
  settle();
  expect(held()).toEqual(['first', 'third']);
});

test('a holder reports its last whole state for as long as it lacks the current one', () => {
  const { edit, set, settle, seen } = setUp({ older: 3, old: 5 });
  edit('new', 'me');
  expect(seen.reports.at(-1)?.lags).toEqual([{ name: 'home', cid: 'old', index: 5 }]);
  set('new', 'pinned');
  settle();
  expect(seen.reports.at(-1)?.lags).toBeUndefined();
});

test('only a holder postpones states, and only those that it has yet to begin', () => {
  const pin = { isState: true, isAllocated: true };
  const leaseAt = (index: number) => ({ reliance: { type: 'fenced', name: 'home', index } });
  const running = { cid: 'a', lease: leaseAt(1), pin, copy: pinStatus('a', 'fetching') };
  const missing = { cid: 'b', lease: leaseAt(2), pin, copy: undefined };
  const postponed = (isAllocated: boolean) =>
    postponedOf([running, missing] as Observation[], { isAllocated } as LeasedName);
  expect([postponed(true), postponed(false)]).toEqual([[missing], []]);
});
