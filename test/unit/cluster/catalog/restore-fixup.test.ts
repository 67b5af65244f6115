/** What an older state says no more once a cluster goes on from it. */
import { expect, test } from 'vitest';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { takeOver } from '#base/wire/replication/adoption-rows.ts';
import { clusterPinRows } from '#cluster/catalog/fleet/cluster-pins.ts';
import type { OperationRecords } from '#cluster/catalog/fleet/query-operations.ts';
import { ask } from './ask.ts';
import { cidOf, createBench, pin } from './log-writer.ts';

const endsAtMsMin = 2_000_000_000_000;
const ending = (cid: string, expiresAtMs: number | null) => ({ ...pin(cid), expiresAtMs });
const remove = (cid: string): SimpleCommand => ({ type: 'pin.rm', cid, expectedVersion: null });

test('its removals are forgotten, and pins that end soon end later', () => {
  const { db, run, catalog } = createBench();
  const ends = [endsAtMsMin - 1, endsAtMsMin, endsAtMsMin + 1, null];
  run({ type: 'batch', commands: ends.map((atMs, i) => ending(cidOf(i), atMs)) });
  run(pin(cidOf(9)));
  run(remove(cidOf(9)));
  const applied = catalog.appliedIndex();
  expect(catalog.revive({ endsAtMsMin, endsPause: true })).toBe(1);
  const { pins } = ask(db, 'pins.list') as { pins: { expiresAtMs: number | null }[] };
  expect(pins.map(({ expiresAtMs }) => expiresAtMs)).toEqual([endsAtMsMin, ...ends.slice(1)]);
  expect(ask(db, 'tombstones.get', { cid: cidOf(9) })).toBeNull();
  expect(catalog.appliedIndex()).toBe(applied);
  expect(catalog.digest()).toBe(catalog.recomputedDigest());
  // What is removed from then on counts, and it goes on like any other state.
  expect(run(remove(cidOf(0)))).toMatchObject({ ok: true });
  expect(ask(db, 'tombstones.get', { cid: cidOf(0) })).toMatchObject({ removedIndex: applied + 1 });
  expect(ask(db, 'stats')).toMatchObject({ counts: { pins: 3, tombstones: 1 } });
  expect(catalog.digest()).toBe(catalog.recomputedDigest());
});

test('the fix-up handles any number of pins and tombstones', () => {
  const { db, run, catalog } = createBench();
  const cids = Array.from({ length: 2500 }, (_, i) => cidOf(i));
  for (let at = 0; at < cids.length; at += 500) {
    const some = cids.slice(at, at + 500);
    run({ type: 'batch', commands: some.map((cid) => ending(cid, 1)) });
    if (at >= 1250) run({ type: 'batch', commands: some.map(remove) });
  }
  expect(ask(db, 'stats')).toMatchObject({ counts: { pins: 1500, tombstones: 1000 } });
  expect(catalog.revive({ endsAtMsMin, endsPause: false })).toBe(1500);
  expect(ask(db, 'stats')).toMatchObject({ counts: { pins: 1500, tombstones: 0 } });
  expect(ask(db, 'tombstones.list')).toMatchObject({ tombstones: [] });
  expect(catalog.digest()).toBe(catalog.recomputedDigest());
});

test('what an ipfs-cluster has listed is forgotten, and no other row', () => {
  const { db, run, catalog } = createBench();
  const row = { entries: [], digests: null, writtenAtMs: 0, isOwn: false };
  run(takeOver.put('', {}));
  const { counts } = ask(db, 'stats') as { counts: object };
  for (let i = 0; i < 1100; i++) run(clusterPinRows.put(cidOf(i), row));
  catalog.revive({ endsAtMsMin, endsPause: true });
  expect(ask(db, 'clusterPins.list', { after: null, limit: 1 })).toMatchObject({ cids: [] });
  expect(ask(db, 'index.get', takeOver.at())).not.toBeNull();
  expect(ask(db, 'stats')).toMatchObject({ counts });
  expect(catalog.digest()).toBe(catalog.recomputedDigest());
});

test('a pause ends only if it is meant to', () => {
  const { db, run, catalog } = createBench();
  run({ type: 'pause.set', owner: 'ann', reason: 'moving racks', expiresAtMs: null });
  const pause = () => (ask(db, 'operations') as OperationRecords).pause;
  catalog.revive({ endsAtMsMin, endsPause: false });
  expect(pause()).toMatchObject({ owner: 'ann' });
  catalog.revive({ endsAtMsMin, endsPause: true });
  expect(pause()).toBeNull();
  expect(catalog.digest()).toBe(catalog.recomputedDigest());
});
