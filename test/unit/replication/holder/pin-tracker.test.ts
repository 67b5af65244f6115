import { afterEach, describe, expect, test, vi } from 'vitest';
import { AgentError } from '../../../../src/base/error.ts';
import type { PinRecord } from '../../../../src/catalog/query-pins.ts';
import { createExceptions } from '../../../../src/replication/holder/exceptions.ts';
import {
  createPinTracker,
  type PinTracker,
} from '../../../../src/replication/holder/pin-tracker.ts';
import { createAddedCopies } from '../../../../src/replication/uncommitted-adds.ts';
import { createFakeEngine } from '../fake-engine.ts';

let running: PinTracker | null = null;
afterEach(async () => {
  vi.useRealTimers();
  await running?.stop();
});

function pin(cid: string, peers: readonly string[], reliesOn: readonly string[] = []): PinRecord {
  return {
    cid,
    name: cid,
    bytes: 10,
    blocks: 3,
    min: 2,
    max: 3,
    labels: {},
    expiresAtMs: null,
    version: 5,
    createdIndex: 5,
    createdAtMs: 0,
    allocation: {
      peers,
      version: peers.length === 0 ? 0 : 7,
      term: 1,
      reason: 'new-pin',
      reliesOn,
    },
  };
}

interface Catalog {
  pins: PinRecord[];
  tombstones: string[];
  adding?: number;
  paused?: boolean;
  /** CIDs whose pins changed since the last look. */
  changed?: string[];
  leaderless?: boolean;
  /** What was committed and is not applied here yet. */
  late?: Partial<Catalog>;
}

const removedIndex = 6;

function setUp(catalog: Catalog, exceptionsMax?: number) {
  const engine = createFakeEngine();
  const added = createAddedCopies();
  const forgotten: string[] = [];
  const told: string[] = [];
  const failures: unknown[] = [];
  let rounds = 0;
  let appliedIndex = 9;
  const exceptions = createExceptions(() => undefined, exceptionsMax);
  const pinTracker = createPinTracker({
    self: 'me',
    engine,
    paused: () => catalog.paused ?? false,
    appliedIndex: () => (catalog.changed?.length ? appliedIndex + 1 : appliedIndex),
    exceptions,
    onVouched: () => undefined,
    adding: { active: () => catalog.adding ?? 0, added },
    caughtUp: async () => {
      if (catalog.leaderless) throw new AgentError('no-quorum', 'no leader is known');
      Object.assign(catalog, catalog.late);
      return 9;
    },
    query: async (name, args) => {
      const { cid } = args as { cid: string };
      switch (name) {
        case 'allocations.forPeer': {
          rounds += 1;
          const { after, limit } = args as { after: string | null; limit: number };
          const rest = catalog.pins.filter(
            (one) => one.allocation.peers.includes('me') && one.cid > (after ?? ''),
          );
          const cids = rest.slice(0, limit).map((one) => one.cid);
          return { cids, next: rest.length > limit ? cids.at(-1) : null };
        }
        case 'pins.getMany':
          return {
            pins: (args as { cids: string[] }).cids.map(
              (one) => catalog.pins.find((known) => known.cid === one) ?? null,
            ),
          };
        case 'pins.changed': {
          appliedIndex += 1;
          const changes = (catalog.changed ?? []).map((one) => ({ cid: one, index: appliedIndex }));
          catalog.changed = [];
          return { changes, next: null };
        }
        case 'pins.get':
          return catalog.pins.find((one) => one.cid === cid) ?? null;
        case 'tombstones.get':
          return catalog.tombstones.includes(cid) ? { cid, removedIndex } : null;
        default:
          throw new Error(`query ${name}`);
      }
    },
    onHeld: ({ cid }) => told.push(cid),
    onForgotten: (cid, reason) => forgotten.push(`${cid} ${reason}`),
    onFailure: (_text, error) => failures.push(error),
  });
  running = pinTracker;
  const afterRounds = async (count: number) => {
    const until = rounds + count;
    await vi.waitFor(
      () => {
        pinTracker.trigger();
        expect(rounds).toBeGreaterThanOrEqual(until);
      },
      { timeout: 60_000, interval: 20 },
    );
  };
  const seen = { forgotten, told, failures, exceptions };
  return { engine, added, pinTracker, ...seen, afterRounds, rounds: () => rounds };
}

test('what the catalog allocates here is pinned', async () => {
  const { engine, pinTracker, afterRounds } = setUp({
    pins: [pin('a', ['me', 'b'])],
    tombstones: [],
  });
  pinTracker.start();
  await afterRounds(2);
  expect(engine.asked).toEqual(['pin a']);
});

test('one that the engine refuses keeps no other from being held', async () => {
  const { engine, pinTracker, failures, afterRounds } = setUp({
    pins: [pin('a', ['me']), pin('b', ['me']), pin('c', ['me'])],
    tombstones: [],
  });
  const take = engine.pin;
  engine.pin = (cid) => {
    if (cid === 'a') throw new AgentError('bad-request', 'another codec');
    take(cid);
  };
  pinTracker.start();
  await afterRounds(2);
  expect(engine.asked).toEqual(['pin b', 'pin c']);
  expect(failures).toContainEqual(expect.objectContaining({ code: 'bad-request' }));
});

describe('the exceptions', () => {
  test('are the incomplete and the unallocated copies, and the node vouches for the rest', async () => {
    const pins = [pin('held', ['me']), pin('missing', ['me']), pin('stray', ['b'])];
    const { engine, pinTracker, exceptions } = setUp({ pins, tombstones: [] });
    const listed = () => exceptions.all().map(({ cid, state }) => `${cid} ${state}`);
    for (const cid of ['held', 'stray', 'no pin']) engine.set(cid, 'pinned');
    engine.onPinChange(pinTracker.noticed);
    expect(pinTracker.through()).toBeNull();
    pinTracker.start();
    await vi.waitFor(() => expect(pinTracker.through()).toBe(9), 60_000);
    expect(listed()).toEqual(['missing queued', 'stray pinned']);
    engine.set('missing', 'pinned');
    engine.set('held', 'queued');
    await vi.waitFor(() => expect(listed()).toEqual(['stray pinned', 'held queued']), 60_000);
  });

  test('may be too many, and then the node vouches for nothing until they fit again', async () => {
    const pins = ['a', 'b', 'c'].map((cid) => pin(cid, ['me']));
    const { engine, pinTracker, afterRounds } = setUp({ pins, tombstones: [] }, 2);
    engine.onPinChange(pinTracker.noticed);
    pinTracker.start();
    await afterRounds(2);
    expect([pinTracker.through(), engine.statuses.size]).toEqual([null, 3]);
    for (const { cid } of pins) engine.set(cid, 'pinned');
    await vi.waitFor(() => expect(pinTracker.through()).toBe(9), 60_000);
  });
});

describe('of many pins', () => {
  const many = Array.from({ length: 4500 }, (_, i) => `pin${String(i).padStart(5, '0')}`);

  test('each round looks at a part, and all are looked at in the end', async () => {
    const pins = many.map((cid) => pin(cid, ['me', 'b']));
    const { engine, pinTracker, forgotten, afterRounds, rounds } = setUp({
      pins,
      tombstones: ['pin99999'],
    });
    for (const cid of [...many.slice(0, -1), 'pin99999']) engine.set(cid, 'pinned');
    pinTracker.start();
    await vi.waitFor(() => expect(forgotten).toEqual(['pin99999 removed']), 60_000);
    expect(engine.asked).toContain(`pin ${many.at(-1)}`);
    await afterRounds(2);
    // What is compared, and the little that may be wrong.
    expect(engine.crossed.length).toBeLessThanOrEqual((rounds() + 1) * 1000 + 10);
  });

  test('one that has changed is looked at in the next round', async () => {
    const catalog: Catalog = { pins: many.map((cid) => pin(cid, ['me', 'b'])), tombstones: [] };
    const { engine, pinTracker, afterRounds, rounds } = setUp(catalog);
    for (const cid of many) engine.set(cid, 'pinned');
    pinTracker.start();
    await afterRounds(6);
    const before = rounds();
    catalog.pins.push(pin('pin99999', ['me']));
    catalog.changed = ['pin99999'];
    pinTracker.trigger();
    await vi.waitFor(() => expect(engine.asked).toContain('pin pin99999'), 60_000);
    expect(rounds()).toBeLessThanOrEqual(before + 2);
  });
});

test('a copy that was here before its pin is told again: the leader may have forgotten it', async () => {
  const catalog: Catalog = { pins: [], tombstones: [] };
  const { engine, pinTracker, told, afterRounds } = setUp(catalog);
  engine.set('a', 'pinned');
  pinTracker.start();
  await afterRounds(2);
  expect(told).toEqual([]);
  catalog.pins.push(pin('a', ['me']));
  catalog.changed = ['a'];
  await afterRounds(2);
  expect(told).toEqual(['a']);
});

test('a removed pin is forgotten, because of its tombstone', async () => {
  const { engine, pinTracker, forgotten, afterRounds } = setUp({ pins: [], tombstones: ['a'] });
  engine.set('a', 'pinned');
  pinTracker.start();
  await afterRounds(2);
  expect(forgotten).toEqual(['a removed']);
});

test('the last copy of what was removed and pinned again stays, whatever went before it', async () => {
  const catalog: Catalog = { pins: [], tombstones: ['old'] };
  const { engine, pinTracker, forgotten, afterRounds } = setUp(catalog);
  engine.set('old', 'pinned');
  pinTracker.start();
  await afterRounds(2);
  expect(forgotten).toEqual(['old removed']);
  // After a cut the log comes in parts: the removal is applied, the new pin is still to come.
  engine.set('a', 'pinned');
  catalog.late = { pins: [pin('a', ['b', 'c'])], tombstones: [] };
  catalog.tombstones = ['a'];
  await afterRounds(3);
  expect(forgotten).toEqual(['old removed']);
  expect(engine.statuses.has('a')).toBe(true);
});

test('without a leader a copy stays, and goes once there is one', async () => {
  const catalog: Catalog = { pins: [], tombstones: ['old'] };
  const { engine, pinTracker, forgotten, failures, afterRounds } = setUp(catalog);
  engine.set('old', 'pinned');
  pinTracker.start();
  await afterRounds(2);
  catalog.leaderless = true;
  engine.set('a', 'pinned');
  catalog.tombstones = ['a'];
  await afterRounds(3);
  expect(forgotten).toEqual(['old removed']);
  expect(failures).toContainEqual(expect.objectContaining({ code: 'no-quorum' }));
  catalog.leaderless = false;
  await afterRounds(2);
  expect(forgotten).toEqual(['old removed', 'a removed']);
});

test('absence alone forgets nothing', async () => {
  const { engine, pinTracker, forgotten, afterRounds } = setUp({ pins: [], tombstones: [] });
  engine.set('a', 'pinned');
  pinTracker.start();
  pinTracker.release(['a']);
  await afterRounds(3);
  expect(forgotten).toEqual([]);
  expect(engine.statuses.has('a')).toBe(true);
});

test('a surplus copy waits for an allocation that names what it relies on', async () => {
  const catalog = { pins: [pin('a', [])], tombstones: [] };
  const { engine, pinTracker, forgotten, afterRounds } = setUp(catalog);
  engine.set('a', 'pinned');
  pinTracker.start();
  await afterRounds(2);
  expect(forgotten).toEqual([]);
  catalog.pins = [pin('a', ['b', 'c'])];
  pinTracker.release(['a']);
  await afterRounds(2);
  expect(forgotten).toEqual([]);
  catalog.pins = [pin('a', ['b', 'c'], ['b', 'c'])];
  await afterRounds(2);
  expect(forgotten).toEqual(['a allocated-elsewhere']);
});

test('the word of the leader alone forgets nothing that is allocated here', async () => {
  const { engine, pinTracker, forgotten, afterRounds } = setUp({
    pins: [pin('a', ['me', 'b'])],
    tombstones: [],
  });
  engine.set('a', 'pinned');
  pinTracker.start();
  pinTracker.release(['a']);
  await afterRounds(3);
  expect(forgotten).toEqual([]);
});

test('an old tombstone takes nothing while an add is under way', async () => {
  const catalog = { pins: [], tombstones: ['a'], adding: 1 };
  const { engine, pinTracker, forgotten, afterRounds } = setUp(catalog);
  engine.set('a', 'pinned');
  pinTracker.start();
  await afterRounds(2);
  expect(forgotten).toEqual([]);
  catalog.adding = 0;
  await afterRounds(2);
  expect(forgotten).toEqual(['a removed']);
});

describe('an added copy', () => {
  test('is not taken by an older removal, whether its pin was committed or nobody knows', async () => {
    const catalog: Catalog = { pins: [], tombstones: ['acked', 'unknown', 'old', 'again'] };
    const { engine, added, pinTracker, forgotten, afterRounds } = setUp(catalog);
    for (const cid of catalog.tombstones) engine.set(cid, 'pinned');
    added.begin('acked', 3);
    added.committed('acked', removedIndex + 1);
    added.begin('unknown', 3);
    // An earlier request that is repeated answers with its first index.
    for (const index of [removedIndex + 1, removedIndex - 1]) {
      added.begin('again', 3);
      added.committed('again', index);
    }
    pinTracker.start();
    await afterRounds(3);
    expect(forgotten).toEqual(['old removed']);
    expect([...engine.statuses.keys()]).toEqual(['acked', 'unknown', 'again']);
  });

  test('goes by a removal that came later', async () => {
    const catalog: Catalog = { pins: [], tombstones: ['acked'] };
    const { engine, added, pinTracker, forgotten, afterRounds } = setUp(catalog);
    engine.set('acked', 'pinned');
    added.begin('acked', 3);
    added.committed('acked', removedIndex - 1);
    // Nobody knows whether this one was committed, until its pin is seen.
    engine.set('unknown', 'pinned');
    added.begin('unknown', 4);
    catalog.pins = [pin('unknown', [])];
    pinTracker.start();
    await afterRounds(2);
    catalog.pins = [];
    catalog.tombstones.push('unknown');
    await afterRounds(2);
    expect(forgotten).toEqual(['acked removed', 'unknown removed']);
  });

  test('goes when its pin was refused, and not if another add relies on it', async () => {
    const { engine, added, pinTracker, forgotten, afterRounds } = setUp({
      pins: [pin('there', [])],
      tombstones: [],
    });
    for (const cid of ['refused', 'again', 'late', 'there']) {
      engine.set(cid, 'pinned');
      const copy = added.begin(cid, 3);
      if (cid === 'again') added.begin(cid, 4);
      added.refused(cid, copy, cid === 'late' ? 10 : 5); // this catalog is at 9
    }
    pinTracker.start();
    await afterRounds(3);
    expect(forgotten).toEqual(['refused refused']);
  });

  test('of a refused pin stays when somebody else has pinned it meanwhile', async () => {
    const catalog: Catalog = { pins: [], tombstones: ['old'] };
    const { engine, added, pinTracker, forgotten, afterRounds } = setUp(catalog);
    engine.set('old', 'pinned');
    pinTracker.start();
    await afterRounds(2);
    catalog.late = { pins: [pin('a', ['me'])] };
    const copy = added.begin('a', 9);
    added.refused('a', copy, copy.above);
    engine.set('a', 'pinned');
    await afterRounds(3);
    expect(forgotten).toEqual(['old removed']);
  });

  test('of an earlier start is not taken before the catalog has caught up', async () => {
    const late = { pins: [pin('a', ['me'])], tombstones: [] };
    const { engine, pinTracker, forgotten, afterRounds } = setUp({
      pins: [],
      tombstones: ['a'],
      late,
    });
    engine.set('a', 'pinned');
    pinTracker.start();
    await afterRounds(3);
    expect(forgotten).toEqual([]);
  });
});

test('the word of a leader counts until its next one', async () => {
  const catalog: Catalog = { pins: [pin('a', ['b', 'c'], ['b', 'c'])], tombstones: [] };
  catalog.paused = true;
  const { engine, pinTracker, forgotten, afterRounds } = setUp(catalog);
  engine.set('a', 'pinned');
  pinTracker.start();
  pinTracker.release(['a']);
  await afterRounds(2);
  pinTracker.release([]); // the others are gone meanwhile
  catalog.paused = false;
  await afterRounds(2);
  expect(forgotten).toEqual([]);
});

describe('blocks of no pin', () => {
  function counted(catalog: Catalog) {
    vi.useFakeTimers();
    const made = setUp(catalog);
    const collect = vi.spyOn(made.engine, 'collectGarbage');
    made.pinTracker.start();
    return { ...made, collect };
  }

  test('are collected after every start and once a day, whether a copy was forgotten or not', async () => {
    const { collect } = counted({ pins: [], tombstones: [] });
    await vi.advanceTimersByTimeAsync(31_000);
    expect(collect).toHaveBeenCalledTimes(1);
    await vi.advanceTimersByTimeAsync(300_000);
    expect(collect).toHaveBeenCalledTimes(1);
    await vi.advanceTimersByTimeAsync(86_400_000);
    expect(collect).toHaveBeenCalledTimes(2);
  });

  test('are collected again after a failure', async () => {
    const { collect, failures } = counted({ pins: [], tombstones: [] });
    collect.mockRejectedValueOnce(new Error('content is not running'));
    await vi.advanceTimersByTimeAsync(61_000);
    expect(collect).toHaveBeenCalledTimes(2);
    expect(failures).toHaveLength(1);
  });

  test('stay for a while after their copy was forgotten: the removal may be taken back', async () => {
    const catalog: Catalog = { pins: [], tombstones: [] };
    const { engine, collect } = counted(catalog);
    await vi.advanceTimersByTimeAsync(20_000);
    engine.set('a', 'pinned');
    catalog.tombstones.push('a');
    await vi.advanceTimersByTimeAsync(36_000);
    expect(collect.mock.calls).toEqual([[['a']], [[]]]);
  });

  test('are collected once more when a copy was forgotten during a long collection', async () => {
    const catalog: Catalog = { pins: [], tombstones: [] };
    const { engine, collect } = counted(catalog);
    let ended = false;
    collect.mockImplementationOnce(async () => {
      await new Promise((resolve) => setTimeout(resolve, 90_000));
      ended = true;
      return { blocks: 0, bytes: 0 };
    });
    await vi.advanceTimersByTimeAsync(35_000);
    engine.set('a', 'pinned');
    catalog.tombstones.push('a');
    await vi.advanceTimersByTimeAsync(60_000);
    expect(engine.statuses.size).toBe(0);
    expect([ended, collect.mock.calls.length]).toEqual([false, 1]);
    await vi.advanceTimersByTimeAsync(60_000);
    expect([ended, collect.mock.calls.length]).toEqual([true, 2]);
  });

  test('stay where they are a pin whose copies nobody has proved yet', async () => {
    const pins = [pin('part', ['b', 'c']), pin('safe', ['b', 'c'], ['b', 'c'])];
    const { engine, collect } = counted({ pins, tombstones: [] });
    for (const cid of ['part', 'safe', 'stranger']) engine.leftovers.add(cid);
    await vi.advanceTimersByTimeAsync(31_000);
    expect(engine.asked).toEqual(['pin part']);
    expect(collect).toHaveBeenCalledTimes(1);
  });

  test('stay while the cluster is paused', async () => {
    const catalog: Catalog = { pins: [], tombstones: ['a'], paused: true };
    const { collect, engine } = counted(catalog);
    engine.set('a', 'pinned');
    await vi.advanceTimersByTimeAsync(120_000);
    expect(collect).not.toHaveBeenCalled();
    catalog.paused = false;
    await vi.advanceTimersByTimeAsync(31_000);
    expect(collect).toHaveBeenCalledTimes(1);
    expect(engine.statuses.size).toBe(0);
  });
});
