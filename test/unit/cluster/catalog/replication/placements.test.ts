/** The counts by placement follow every change of the pins, and tell what a lost node means. */
import type { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { queries } from '#cluster/catalog/queries.ts';
import type { PlacementNode } from '#cluster/catalog/replication/placements.ts';
import { neededAmong, placementsOfPeer } from '#cluster/catalog/replication/query-placements.ts';
import { ask } from '../ask.ts';
import { allocate, cidOf, createBench, pin } from '../log-writer.ts';

const counted = (db: DatabaseSync) => db.prepare('SELECT * FROM placement_counts').all();
const recounted = (db: DatabaseSync) =>
  db
    .prepare(
      `SELECT peers, copies_min, copies_max, '[]' AS rule, count(*) AS pins, 0 AS packs
       FROM pins GROUP BY 1, 2, 3`,
    )
    .all();
const tagged = (peer: string) => ({ peer, name: peer, tags: {} });

/** Pin 0 has no copies, 1 to 3 are on p1 and p2, and 4 is on p2 and p3. */
function fivePins() {
  const bench = createBench();
  for (const i of [0, 1, 2, 3, 4]) bench.run(pin(cidOf(i), 2, 2));
  for (const i of [1, 2, 3]) bench.run(allocate(cidOf(i), ['p1', 'p2'], 0));
  bench.run(allocate(cidOf(4), ['p2', 'p3'], 0));
  return bench;
}

test('they follow changes, a refused batch, a restore, and the opening of an older catalog', () => {
  const { db, run, catalog } = fivePins();
  const remove = (i: number) => ({ type: 'pin.rm', cid: cidOf(i), expectedVersion: null }) as const;
  run(pin(cidOf(1), 1, 3));
  run(remove(4));
  expect(run({ type: 'batch', commands: [remove(2), remove(9)] }).ok).toBe(false);
  expect(counted(db)).toHaveLength(3);
  expect(counted(db)).toEqual(recounted(db));

  const other = fivePins();
  other.catalog.restore([...catalog.dump()]);
  expect(counted(other.db)).toEqual(counted(db));

  // Earlier releases have no such table, and leave one that they find as it is.
  const stale = `UPDATE placement_counts SET pins = 9;
    UPDATE meta SET value = '' WHERE key = 'placement_counts'`;
  for (const sql of ['DROP TABLE placement_counts', stale]) {
    db.exec(sql);
    openCatalog(db);
    expect(counted(db)).toEqual(counted(other.db));
  }
});

test('the survey counts the pins of a lost node, and a sweep finds the emptiest first', () => {
  const { db } = fivePins();
  const stateOf = (peer: string, copies: PlacementNode['copies']): PlacementNode => {
    return { ...tagged(peer), zone: 'z', copies, takesCopies: copies !== 'lost' };
  };
  const nodeStates = [stateOf('p1', 'lost'), stateOf('p2', 'verified'), stateOf('p3', 'checking')];
  expect(ask(db, 'placements.survey', { nodeStates })).toEqual({
    pins: 5,
    short: 4,
    checking: 1,
    aboveMax: 0,
    outsideRule: 0,
    unsettled: 4,
    leastStanding: 0,
  });
  const found = (standingMax: number | null) =>
    ask(db, 'placements.unsettled', { nodeStates, standingMax });
  expect(found(0)).toEqual({ cids: [cidOf(0)], next: null });
  expect(found(null)).toEqual({ cids: [0, 1, 2, 3].map(cidOf), next: null });
});

test('entries about pins and elections do not wake the parts that follow other state', () => {
  const { run, catalog } = fivePins();
  const before = catalog.controlIndex();
  const { index } = run({ type: 'batch', commands: [pin(cidOf(7), 1, 1)] });
  expect([catalog.changedIndex(), catalog.controlIndex()]).toEqual([index, before]);
  run({ type: 'ballot.put', ballot: {} });
  expect(catalog.controlIndex()).toBe(before);
  const found = run({ type: 'federation.found', secret: 'a'.repeat(64) });
  expect(found.index).toBe(catalog.controlIndex());
});

test('the outlook tells pins that can be repaired from those that cannot', () => {
  const { db } = fivePins();
  const outlook = (down: string[], running: string[], takers = running) =>
    ask(db, 'placements.outlook', { down, running, holders: running, takers: takers.map(tagged) });
  const none = {
    affected: 0,
    refillable: 0,
    unreadable: 0,
    repairable: 0,
    stuck: 0,
    tooFewNodes: 0,
    bound: 0,
  };
  const copies = { left: 1, min: 2 };
  expect(outlook(['p1'], ['p2', 'p3'])).toEqual({ ...none, affected: 3, repairable: 3, copies });
  expect(outlook(['p1'], ['p2', 'p3'], ['p2'])).toMatchObject({ repairable: 0, stuck: 3 });
  expect(outlook(['p1', 'p2'], ['p3'])).toMatchObject({
    affected: 4,
    unreadable: 3,
    stuck: 1,
    tooFewNodes: 1,
  });
});

test('a rule is kept when the labels change, and counts as a placement of its own', () => {
  const { db, run, catalog } = fivePins();
  const cid = cidOf(1);
  run(pinPut(cid, { on: ['p2', 'p1'] }));
  run(pinPut(cid, { labels: { '$bw/on': 'forged', team: 'a' } }));
  expect(ask(db, 'pins.get', { cid })).toMatchObject({ on: ['p1', 'p2'], labels: { team: 'a' } });
  const running = ['p2', 'p3'];
  const outage = { down: ['p1'], running, holders: running, takers: running.map(tagged) };
  expect(ask(db, 'placements.outlook', outage)).toMatchObject({
    repairable: 2,
    stuck: 1,
    bound: 1,
  });
  const neededOf = (isDraining: boolean, except: string[] = []) =>
    placementsOfPeer(db, { peer: 'p1', except }).flatMap((group) => {
      const others = group.peers.filter((peer) => running.includes(peer)).length;
      const isShort = others < neededAmong(group, outage.takers, isDraining);
      return isShort ? Array.from({ length: group.pins }, () => group.min) : [];
    });
  expect([neededOf(false).length, neededOf(true).length]).toEqual([2, 3]);
  const cids = db
    .prepare('SELECT cid FROM pins')
    .all()
    .map(({ cid }) => String(cid));
  expect(neededOf(true, cids)).toEqual([]);
  expect(ask(db, 'placements.bound', { peer: 'p1', others: outage.takers })).toEqual({ count: 1 });
  const other = fivePins();
  other.catalog.restore([...catalog.dump()]);
  expect(counted(other.db)).toEqual(counted(db));
  run(pinPut(cid, { on: [] }));
  expect(ask(db, 'pins.get', { cid })).not.toHaveProperty('on');
  expect(counted(db)).toEqual(recounted(db));
});

test('a new pin replaces the one that it names, or the newest allocated one of its name', () => {
  const { db, run } = fivePins();
  for (const i of [0, 1, 4]) run({ ...pinPut(cidOf(i), { name: 'site' }), blocks: 9 });
  const pins = [{ name: 'site' }, { name: 'site', replaces: cidOf(2) }, { name: 'other' }];
  const found = queries['pins.predecessors'](db, { pins }).map((one) => one?.cid);
  expect(found).toEqual([cidOf(4), cidOf(2), undefined]);
});
