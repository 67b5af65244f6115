import { describe, expect, test } from 'vitest';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { mayDrop, type PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { metadataCommand } from '#replication/plan/metadata.ts';
import { ask } from '../ask.ts';
import { allocate, cidOf, createBench, pin } from '../log-writer.ts';

const c1 = cidOf(1);
const remove = (cid: string, expectedVersion: number | null = null) =>
  ({ type: 'pin.rm', cid, expectedVersion }) as const;

describe('pins', () => {
  test('put, change by version, remove', () => {
    const { db, run } = createBench();
    expect(run(pin(c1, 2, 3, 0))).toMatchObject({ ok: true, version: 2 });
    expect(run(pin(c1, 1, 2, 0))).toMatchObject({ code: 'conflict', version: 2 });
    expect(run(pin(c1, 1, 2, 2))).toMatchObject({ ok: true, version: 4 });
    expect(run(pin(c1, 3, 2))).toMatchObject({ code: 'bad-request' });
    expect(ask(db, 'pins.get', { cid: c1 })).toMatchObject({ min: 1, max: 2, createdIndex: 2 });
    expect(run(remove(c1, 2))).toMatchObject({ code: 'conflict', version: 4 });
    expect(run(remove(c1, 4))).toMatchObject({ ok: true });
    expect(run(remove(c1))).toMatchObject({ code: 'not-found' });
    expect(ask(db, 'pins.get', { cid: c1 })).toBeNull();
  });

  test("a query for users' pins leaves out those of packs", () => {
    const { db, run } = createBench();
    const cids = [c1, cidOf(2)];
    run({ ...pin(c1), name: '$bw/pack/source' });
    run(pin(cidOf(2)));
    const ofUsers = true;
    expect(ask(db, 'pins.list', {})).toHaveProperty('pins.length', 2);
    expect(ask(db, 'pins.list', { ofUsers, limit: 1 })).toMatchObject({ pins: [{ cid: cids[1] }] });
    expect(ask(db, 'pins.get', { cid: c1, ofUsers })).toBeNull();
    expect(ask(db, 'pins.getMany', { cids, ofUsers })).toMatchObject({
      pins: [null, { cid: cids[1] }],
    });
  });

  test('a change keeps the fields that it leaves out', () => {
    const { db, run, catalog } = createBench();
    const pinNow = () => ask(db, 'pins.get', { cid: c1 });
    const endMs = 1_800_000_000_000;
    const first = { name: 'a', min: 4, max: 5, labels: { team: 'a' }, expiresAtMs: endMs };
    expect(run(pinPut(c1, first))).toMatchObject({ value: { min: 4, max: 5 } });
    expect(run(pinPut(c1, {}))).toMatchObject({ value: { min: 4, max: 5 } });
    expect(pinNow()).toMatchObject(first);
    run(pinPut(c1, { name: 'b', labels: {}, expiresAtMs: null }));
    expect(pinNow()).toMatchObject({ name: 'b', min: 4, max: 5, labels: {}, expiresAtMs: null });
    // The bound that is left out gives way.
    run(pinPut(c1, { max: 2 }));
    expect(pinNow()).toMatchObject({ min: 2, max: 2 });
    run(pinPut(c1, { min: 6 }));
    expect(pinNow()).toMatchObject({ min: 6, max: 6 });
    expect(catalog.recomputedDigest()).toBe(catalog.digest());
  });

  test('a change of an expired pin keeps neither its expiry nor its other settings', () => {
    const { db, run } = createBench();
    const atMs = 1_700_000_000_000;
    run(pinPut(c1, { min: 1, max: 1, labels: { team: 'a' }, expiresAtMs: atMs }), { atMs: 1 });
    run(pinPut(c1, { name: 'b' }), { atMs });
    const now = { name: 'b', min: 2, max: 3, labels: {}, expiresAtMs: null };
    expect(ask(db, 'pins.get', { cid: c1 })).toMatchObject(now);
  });

  test('a batch that changes one pin several times stores its last state, or nothing', () => {
    const { db, run, catalog } = createBench();
    const c2 = cidOf(2);
    const changes = [pin(c1), allocate(c1, ['a'], 0), pin(c2), remove(c2), pin(c1, 1, 5)];
    const refused = run({ type: 'batch', commands: [...changes, allocate(c1, ['b'], 0)] });
    expect(refused).toMatchObject({ code: 'conflict' });
    expect(run(remove(c1))).toMatchObject({ code: 'not-found' });
    expect(run({ type: 'batch', commands: changes })).toMatchObject({ ok: true });
    const found = ask(db, 'pins.getMany', { cids: [c1, c2] }) as { pins: unknown[] };
    expect(found.pins).toMatchObject([{ max: 5, allocation: { peers: ['a'] } }, null]);
    expect(catalog.digest()).toBe(catalog.recomputedDigest());
  });

  test('a batch returns the results of its commands', () => {
    const { run } = createBench();
    const commands = [pinPut(c1, { min: 1 }), pin(cidOf(2))];
    const value = { versions: [2, 2], values: [{ min: 1, max: 3 }, null] };
    expect(run({ type: 'batch', commands })).toMatchObject({ value });
    const plain = run({ type: 'batch', commands: [pin(c1), pin(cidOf(2))] });
    expect(plain).toMatchObject({ value: { versions: [3, 3] } });
    expect(plain).not.toHaveProperty('value.values');
  });

  test('a removed pin takes its allocation along and leaves a tombstone until it is back', () => {
    const { db, run, catalog } = createBench();
    run(pin(c1));
    run(allocate(c1, ['p1', 'p2'], 0));
    run(remove(c1));
    expect(ask(db, 'allocations.forPeer', { peer: 'p1' })).toEqual({ cids: [], next: null });
    expect(ask(db, 'tombstones.get', { cid: c1 })).toMatchObject({ removedIndex: 4 });
    expect(ask(db, 'tombstones.list', { above: 3 })).toMatchObject({ tombstones: [{ cid: c1 }] });
    expect(ask(db, 'tombstones.list', { above: 4 })).toMatchObject({ tombstones: [] });
    run(pin(c1));
    expect(ask(db, 'tombstones.get', { cid: c1 })).toBeNull();
    expect(ask(db, 'pins.get', { cid: c1 })).toMatchObject({ allocation: { version: 0 } });
    expect(catalog.recomputedDigest()).toBe(catalog.digest());
  });

  test('removing a pin removes its derived metadata, but not rows that a user wrote', () => {
    const { db, run, catalog } = createBench();
    const described = (cid: string, name: string) => {
      const what = { cid, name, bytes: 1, blocks: 1, files: 1, directory: false, labels: {} };
      return metadataCommand({ ...what, addedAtMs: 1, addedBy: 'a', head: null, paths: [] });
    };
    const written = (key: string): SimpleCommand => {
      const value = { name: 'walrus' };
      return { type: 'index.put', index: 'content_metadata', key, value, expectedVersion: null };
    };
    const found = () => {
      return (ask(db, 'index.keys', { index: 'content_metadata' }) as { keys: string[] }).keys;
    };
    const counted = () =>
      db.prepare("SELECT value FROM counters WHERE name = 'index.content_metadata'").get()?.value;
    const [c2, c3] = [cidOf(2), cidOf(3)];
    run({ type: 'batch', commands: [pin(c1), described(c1, 'walrus')] });
    run({ type: 'batch', commands: [pin(c2), described(c2, 'walrus'), written(c2)] });
    run(described(c3, 'walrus')); // of no pin
    expect(run(remove(c1))).toMatchObject({ ok: true });
    run(remove(c2));
    expect(ask(db, 'index.get', { index: 'content_metadata', key: c1 })).toBeNull();
    expect(found()).toEqual([c2, c3]);
    expect(counted()).toBe(2);
    expect(catalog.recomputedDigest()).toBe(catalog.digest());
    run({ type: 'batch', commands: [pin(c1), described(c1, 'walrus')] });
    expect(found()).toEqual([c1, c2, c3]);
  });

  test('tombstones are bounded, the oldest go first', () => {
    const { db, run, catalog } = createBench({ tombstonesMax: 3 });
    for (let i = 0; i < 6; i++) {
      run(pin(cidOf(i)));
      run(remove(cidOf(i)));
    }
    expect(ask(db, 'tombstones.list')).toMatchObject({
      tombstones: [{ cid: cidOf(3) }, { cid: cidOf(4) }, { cid: cidOf(5) }],
    });
    expect(catalog.recomputedDigest()).toBe(catalog.digest());
  });
});

describe('allocations', () => {
  test('compare-and-set on their own version; stale when the pin is gone', () => {
    const { db, run } = createBench();
    expect(run(allocate(c1, ['p1'], 0))).toMatchObject({ code: 'conflict', version: 0 });
    run(pin(c1));
    expect(run(allocate(c1, ['p2', 'p1', 'p2'], 0))).toMatchObject({ ok: true, version: 4 });
    expect(run(allocate(c1, ['p1'], 0))).toMatchObject({ code: 'conflict', version: 4 });
    run(pin(c1, 1, 1)); // a policy change leaves the allocation alone
    expect(ask(db, 'pins.get', { cid: c1 })).toMatchObject({
      allocation: { peers: ['p1', 'p2'], version: 4, reason: 'test' },
    });
    expect(run(allocate(c1, ['p1', 'p2', 'p3'], 4))).toMatchObject({ ok: true });
    run(remove(c1));
    expect(run(allocate(c1, ['p1'], 8))).toMatchObject({ code: 'conflict' });
  });

  const held = ['p1', 'p2', 'p3'];
  test.each([
    ['names no copies', ['p1', 'p2'], [], 'relies on 0'],
    ['names fewer than min', ['p1', 'p2'], ['p1'], 'relies on 1'],
    ['names one twice', ['p1', 'p2'], ['p1', 'p1'], 'relies on 1'],
    ['relies on one that it removes', ['p1', 'p2'], ['p1', 'p3'], 'which it removes'],
    ['relies on one that it adds', ['p1', 'p2', 'p4'], ['p1', 'p4'], 'holds no copy'],
    ['removes all', [], ['p1', 'p2'], 'which it removes'],
  ])('a trim that %s is refused', (_, peers, reliesOn, detail) => {
    const { db, run } = createBench();
    run(pin(c1));
    run(allocate(c1, held, 0));
    const result = run(allocate(c1, peers, 3, reliesOn));
    expect(result).toMatchObject({ ok: false, code: 'bad-request' });
    expect(JSON.stringify(result)).toContain(detail);
    expect(ask(db, 'pins.get', { cid: c1 })).toMatchObject({ allocation: { peers: held } });
  });

  test('a trim that relies on min copies that stay is applied', () => {
    const { db, run } = createBench();
    run(pin(c1));
    run(allocate(c1, held, 0));
    expect(run(allocate(c1, ['p1', 'p2'], 3, ['p1', 'p2']))).toMatchObject({ ok: true });
    expect(ask(db, 'allocations.forPeer', { peer: 'p3' })).toMatchObject({ cids: [] });
    expect(ask(db, 'allocations.forPeer', { peer: 'p2' })).toMatchObject({ cids: [c1] });
  });

  test('only what the last allocation relied on lets a node outside of it drop its copy', () => {
    const { db, run } = createBench();
    const mayDropNow = (peer: string) =>
      mayDrop(ask(db, 'pins.get', { cid: c1 }) as PinRecord, peer);
    run(pin(c1));
    expect(mayDropNow('adder')).toBe(false);
    run(allocate(c1, held, 0));
    expect(mayDropNow('adder')).toBe(false);
    expect(run(allocate(c1, held, 3, ['p4']))).toMatchObject({ code: 'bad-request' });
    run(allocate(c1, held, 3, ['p1', 'p2']));
    expect(mayDropNow('adder')).toBe(true);
    expect(mayDropNow('p3')).toBe(false);
    run(pin(c1, 3, 3)); // more copies are wanted now than were relied on
    expect(mayDropNow('adder')).toBe(false);
    run(pin(c1, 2, 3));
    run(allocate(c1, [...held, 'p4'], 5));
    expect(mayDropNow('adder')).toBe(false);
  });

  test('a leecher or witness is never allocated anything', () => {
    const { run, apply, log } = createBench();
    const member = (peerId: string, role: Certificate['role']): Certificate => ({
      peerId,
      name: peerId,
      role,
      rank: 0,
      zone: '',
      votes: false,
      leads: false,
    });
    apply(
      log.config({
        members: [member('reader', 'leecher'), member('judge', 'witness'), member('w', 'worker')],
        voters: ['w'],
        outgoing: null,
      }),
    );
    run(pin(c1));
    for (const peer of ['reader', 'judge'])
      expect(run(allocate(c1, ['w', peer], 0))).toMatchObject({ code: 'bad-request' });
    expect(run(allocate(c1, ['w'], 0))).toMatchObject({ ok: true });
    const members = [member('reader', 'worker'), member('w', 'leecher')];
    apply(log.config({ members, voters: ['reader'], outgoing: null }));
    run(pin(cidOf(2)));
    expect(run(allocate(cidOf(2), ['w'], 0))).toMatchObject({ code: 'bad-request' });
    expect(run(allocate(cidOf(2), ['reader'], 0))).toMatchObject({ ok: true });
  });
});

test('members follow the configuration', () => {
  const { db, apply, log, catalog } = createBench();
  const member = (peerId: string, zone: string): Certificate => ({
    peerId,
    name: peerId,
    role: 'worker',
    rank: 2000,
    zone,
    votes: true,
    leads: true,
  });
  apply(
    log.config({ members: [member('a', 'x'), member('b', 'x')], voters: ['a'], outgoing: null }),
  );
  apply(
    log.config({
      members: [member('b', 'y'), member('c', 'x')],
      voters: ['b'],
      outgoing: ['b', 'c'],
    }),
  );
  const rows = db.prepare('SELECT * FROM members ORDER BY peer').all();
  expect(
    rows.map((row) => ({ ...row, certificate: decodeCbor(row.certificate as Uint8Array) })),
  ).toMatchObject([
    { certificate: { peerId: 'b', zone: 'y' }, voter: 1, outgoing: 1 },
    { certificate: { peerId: 'c' }, voter: 0, outgoing: 1 },
  ]);
  expect(catalog.recomputedDigest()).toBe(catalog.digest());
  expect(ask(db, 'stats')).toMatchObject({ counts: { members: 2 } });
});
