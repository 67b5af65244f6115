import { describe, expect, test } from 'vitest';
import { commandOf } from '#replication/plan/action.ts';
import type { NodeView } from '#replication/plan/observed.ts';
import { createPlanRound } from '#replication/plan/replication.ts';
import {
  allVerified,
  type CopyView,
  copy,
  gone,
  grace,
  inputOf,
  node,
  nodes,
  pin,
  planOf,
} from './cluster.ts';

const changes = (plan: ReturnType<typeof planOf>) =>
  plan.actions.filter(({ type }) => type !== 'hurry');

describe('new pins', () => {
  test('get max copies where there is room', () => {
    const plan = planOf({ pins: [pin('c1', [])] });
    expect(changes(plan)).toMatchObject([
      { type: 'allocate', cid: 'c1', expectedVersion: 0, reason: { code: 'new-pin', wanted: 3 } },
    ]);
    const [action] = changes(plan);
    expect(action?.type === 'allocate' && new Set(action.peers).size).toBe(3);
    expect(plan.shortfalls).toEqual([]);
    expect(plan.totals.unallocated).toBe(1);
  });

  test('each reason alone leaves a node out under its own code', () => {
    const all = [
      node('good'),
      node('reader', { role: 'leecher' }),
      node('judge', { role: 'witness' }),
      node('slow', { state: 'suspect', goneForMs: 900 }),
      gone('dead', 5000),
      node('leaving', { draining: true }),
      node('restless', { flapping: true }),
      node('full', { bytesFree: 999 }),
      node('busy', { bytesFree: 2000, bytesQueued: 1500 }),
    ];
    const plan = planOf({ pins: [pin('c1', [], { min: 1 })], nodes: all });
    expect(changes(plan)).toMatchObject([{ type: 'allocate', peers: ['good'] }]);
    expect(plan.shortfalls).toMatchObject([{ cid: 'c1', wanted: 3, found: 1 }]);
    expect(
      Object.fromEntries(plan.shortfalls[0]?.excluded.map((x) => [x.peer, x.code]) ?? []),
    ).toEqual({
      reader: 'role',
      judge: 'role',
      slow: 'suspect',
      dead: 'failed',
      leaving: 'draining',
      restless: 'flapping',
      full: 'no-room',
      busy: 'no-room',
    });
  });

  test('room given away earlier in the round is not given twice', () => {
    const tight = [node('a', { bytesFree: 1500 })];
    const plan = planOf({ pins: [pin('c1', []), pin('c2', [])], nodes: tight });
    expect(changes(plan)).toHaveLength(1);
    expect(plan.shortfalls.find(({ cid }) => cid === 'c2')?.excluded).toEqual([
      { peer: 'a', code: 'no-room', bytesFree: 500, bytesNeeded: 1000 },
    ]);
  });

  test('a node that keeps coming and going gets a copy only where the minimum needs it', () => {
    const restless = node('restless', { flapping: true });
    const peersOf = (...steady: string[]) => {
      const all = [restless, ...steady.map((peer) => node(peer))];
      const [action] = changes(planOf({ pins: [pin('c1', [])], nodes: all }));
      return action?.type === 'allocate' ? new Set(action.peers) : null;
    };
    expect(peersOf('a', 'b')).toEqual(new Set(['a', 'b']));
    expect(peersOf('a')).toEqual(new Set(['a', 'restless']));
    expect(peersOf()).toEqual(new Set(['restless']));
  });

  test('spread over zones before anything else', () => {
    const zoned = [...'abcdef'].map((name, i) => node(name, { zone: `zone-${i % 3}` }));
    for (let i = 0; i < 50; i++) {
      const plan = planOf({ pins: [pin(`c${i}`, [])], nodes: zoned });
      const [action] = changes(plan);
      const peers = action?.type === 'allocate' ? action.peers : [];
      expect(new Set(peers.map((peer) => zoned.find((n) => n.peer === peer)?.zone)).size).toBe(3);
    }
  });

  test('a pin that once found too little room is topped up when there is more', () => {
    const placed = pin('c1', ['node-0', 'node-1']);
    expect(changes(planOf({ pins: [placed], nodes: nodes(2) }))).toEqual([]);
    expect(changes(planOf({ pins: [placed] }))).toMatchObject([
      { type: 'reallocate', reason: { code: 'below-max', wanted: 1 } },
    ]);
  });
});

test('copies that share a zone move to one that has none, added before one is trimmed', () => {
  const home = nodes(3, { zone: 'home' });
  const far = node('far', { zone: 'far' });
  const before = pin('c1', ['node-0', 'node-1', 'node-2']);
  expect(
    changes(planOf({ pins: [before], nodes: [...home, node('new', { zone: 'home' })] })),
  ).toEqual([]);
  expect(changes(planOf({ pins: [before], nodes: [...home, { ...far, bytesFree: 5 }] }))).toEqual(
    [],
  );
  const moved = changes(planOf({ pins: [before], nodes: [...home, far] }));
  expect(moved).toMatchObject([{ added: ['far'], reason: { code: 'zone' } }]);
  const during = pin('c1', [...before.allocation.peers, 'far']);
  const atHome = allVerified([before]);
  const plan = (state: CopyView['state'], doubtedForMs: number | null, stateForMs = 1000) => {
    const there = copy('far', { state, doubtedForMs, stateForMs });
    const copiesOf = (cid: string) => [...atHome(cid), there];
    return changes(planOf({ pins: [during], nodes: [...home, far], copiesOf }));
  };
  for (const state of ['queued', 'pinned', 'unavailable'] as const)
    expect(plan(state, 5)).toEqual([]);
  // A short outage there, or a doubt about a copy at home, ends nothing.
  const restless = [...home, { ...far, state: 'suspect' as const, goneForMs: 5000 }];
  const unproved = (cid: string) =>
    atHome(cid).map((one, i) => (i === 2 ? { ...one, doubtedForMs: 5 } : one));
  expect(changes(planOf({ pins: [during], nodes: restless, copiesOf: unproved }))).toEqual([]);
  expect(plan('failed', null, grace)).toMatchObject([
    { type: 'trim', remove: ['far'], reason: { code: 'zone-failed' } },
  ]);
  const [trim] = plan('pinned', null);
  expect(trim).toMatchObject({ type: 'trim', remove: [expect.stringMatching(/^node-/)] });
  const after = pin('c1', trim?.type === 'trim' ? [...trim.peers] : []);
  expect(changes(planOf({ pins: [after], nodes: [...home, far] }))).toEqual([]);
});

describe('repair', () => {
  const placed = pin('c1', ['node-0', 'node-1', 'node-2']);
  const [, , ...others] = nodes(5);

  test('waits for the grace, then adds what is missing to min and keeps the old places', () => {
    const pins = [placed];
    const outage = (ms: number) => [gone('node-0', ms), gone('node-1', ms), ...others];
    expect(changes(planOf({ pins, nodes: outage(grace - 1) }))).toEqual([]);
    const plan = planOf({ pins, nodes: outage(grace) });
    expect(changes(plan)).toMatchObject([
      {
        type: 'reallocate',
        expectedVersion: 7,
        bytes: 1000,
        reason: {
          code: 'below-min',
          standing: 1,
          wanted: 1,
          lost: [
            { peer: 'node-0', code: 'gone' },
            { peer: 'node-1', code: 'gone' },
          ],
        },
      },
    ]);
    const [action] = changes(plan);
    const peers = action?.type === 'reallocate' ? action.peers : [];
    expect(peers.slice(0, 3)).toEqual(placed.allocation.peers);
    expect(['node-3', 'node-4']).toContain(peers[3]);
  });

  test('copies on a node that keeps coming and going stay and count', () => {
    const restless = node('node-0', { flapping: true });
    expect(changes(planOf({ pins: [placed], nodes: [restless, ...nodes(5).slice(1)] }))).toEqual(
      [],
    );
    const short = pin('c1', ['node-1', 'node-2']);
    expect(changes(planOf({ pins: [short], nodes: [restless, ...nodes(3).slice(1)] }))).toEqual([]);
  });

  test('a copy that has been in doubt for the grace time is replaced', () => {
    const plan = (doubtedForMs: number) =>
      planOf({
        pins: [pin('c1', ['node-0', 'node-1'])],
        copiesOf: () => [copy('node-0'), copy('node-1', { doubtedForMs })],
      });
    expect(changes(plan(grace))).toMatchObject([
      { reason: { code: 'below-min', lost: [{ peer: 'node-1', code: 'copy-failed' }] } },
    ]);
    expect(changes(plan(grace - 1))).not.toMatchObject([{ reason: { code: 'below-min' } }]);
  });

  test('a node that has long vouched for nothing gets new pins as a last resort, and no repairs', () => {
    const claim = { type: 'none', cause: 'overflow', sinceMs: -grace } as const;
    const all = [gone('node-0', grace), node('node-1'), node('node-2', { claim })];
    const pins = [pin('new', []), pin('short', ['node-0', 'node-1'])];
    expect(changes(planOf({ pins, nodes: all }))).toMatchObject([
      { cid: 'new', peers: ['node-1', 'node-2'] },
    ]);
    // Its surplus copies are allocated, or its list could never get shorter.
    const copiesOf = () => [copy('node-1'), copy('node-2')];
    expect(changes(planOf({ pins: pins.slice(1), nodes: all, copiesOf }))).toMatchObject([
      { cid: 'short', added: ['node-2'] },
    ]);
  });

  test('one lost copy of three is replaced although two are counted on', () => {
    const plan = planOf({
      pins: [placed],
      nodes: [gone('node-0', grace * 9), ...nodes(5).slice(1)],
    });
    expect(changes(plan)).toMatchObject([{ reason: { code: 'below-max', wanted: 1 } }]);
  });

  test('ten thousand pins: a short outage moves nothing, a long one moves the deficit', () => {
    const pins = Array.from({ length: 10_000 }, (_, i) =>
      pin(`c${i}`, [`node-${i % 5}`, `node-${(i + 1) % 5}`], { max: 2 }),
    );
    const actionsMax = 100_000;
    const movesAfter = (ms: number) =>
      changes(planOf({ pins, actionsMax, nodes: [gone('node-0', ms), ...nodes(5).slice(1)] }));
    expect(movesAfter(grace / 2)).toEqual([]);
    const moves = movesAfter(grace * 1.5);
    expect(moves).toHaveLength(4000);
    expect(moves.every((one) => one.type === 'reallocate' && one.added.length === 1)).toBe(true);
  });

  test('fewest copies first, within the bytes it may copy', () => {
    const pins = [
      pin('a-one-left', ['node-0', 'node-2'], { max: 2 }),
      pin('b-none-left', ['node-0', 'node-1'], { max: 2 }),
      pin('c-one-left', ['node-1', 'node-3'], { max: 2 }),
    ];
    const plan = planOf({
      pins,
      nodes: [gone('node-0', grace), gone('node-1', grace), ...others],
      repairBytes: 2500,
    });
    expect(changes(plan).map((one) => one.cid)).toEqual(['b-none-left', 'a-one-left']);
    expect(plan.repairBytes).toBe(3000);
    expect(plan.repairsDeferred).toBe(1);
  });

  describe('of a copy that fails, or finds no source,', () => {
    const pins = [pin('c1', ['node-0', 'node-1'], { max: 2 })];
    const without = (state: 'failed' | 'unavailable', stateForMs = grace): CopyView =>
      copy('node-0', { state, stateForMs });

    test.each(['failed', 'unavailable'] as const)('%s: comes after the grace', (state) => {
      const planAfter = (ms: number) =>
        changes(planOf({ pins, copiesOf: () => [without(state, ms), copy('node-1')] }));
      expect(planAfter(grace - 1)).toEqual([]);
      expect(planAfter(grace)).toMatchObject([
        { type: 'reallocate', reason: { lost: [{ peer: 'node-0', code: 'copy-failed' }] } },
      ]);
    });

    test('does not happen while no node has a proved copy, since others would fail too', () => {
      const unproved = copy('node-1', { doubtedForMs: 5 });
      for (const other of [unproved, { ...without('unavailable'), peer: 'node-1' }])
        expect(changes(planOf({ pins, copiesOf: () => [without('unavailable'), other] }))).toEqual(
          [],
        );
    });

    test('waits a further grace time after the node that has the content was away', () => {
      const planWith = (source: Partial<NodeView>) =>
        changes(
          planOf({
            pins,
            copiesOf: () => [without('unavailable'), copy('node-1')],
            nodes: nodes(5).map((one) => (one.peer === 'node-1' ? { ...one, ...source } : one)),
          }),
        );
      expect(planWith({ steadyForMs: grace - 1 })).toEqual([]);
      expect(planWith({ state: 'suspect', goneForMs: 1 })).toEqual([]);
      expect(planWith({ steadyForMs: grace })).toMatchObject([{ type: 'reallocate' }]);
    });

    test('takes no node twice, and rests once it has found one that reaches the source', () => {
      const cutOff = ['node-0', 'node-2'];
      // Of the others, the one in a zone of its own is taken first.
      const all = nodes(4).map((one) => (one.peer === 'node-2' ? { ...one, zone: 'far' } : one));
      let peers: readonly string[] = ['node-0', 'node-1'];
      let reason = '';
      const allocations: (readonly string[])[] = [];
      for (let round = 0; round < 6; round++) {
        const copies = peers.map((peer) =>
          cutOff.includes(peer) ? { ...without('unavailable'), peer } : copy(peer),
        );
        const { allocation } = pin('c1', [...peers]);
        const placed = pin('c1', [], { max: 2, allocation: { ...allocation, reason } });
        const [action] = changes(planOf({ pins: [placed], copiesOf: () => copies, nodes: all }));
        if (action === undefined || !('peers' in action)) break;
        peers = action.peers;
        reason = action.reason.code;
        allocations.push(peers);
      }
      expect(allocations).toEqual([
        ['node-0', 'node-1', 'node-2'],
        ['node-0', 'node-1', 'node-2', 'node-3'],
        ['node-1', 'node-3'],
      ]);
    });
  });

  test('a draining node and a forgotten one are replaced at once', () => {
    const pins = [pin('c1', ['node-0', 'gone-for-good'])];
    const plan = planOf({ pins, nodes: [node('node-0', { draining: true }), ...others] });
    expect(changes(plan)).toMatchObject([
      { type: 'reallocate', reason: { code: 'below-min', standing: 0, wanted: 2 } },
    ]);
  });

  test('a draining node above the minimum gives its place away; its copy goes once others prove', () => {
    const leaving = [node('node-0', { draining: true }), ...nodes(5).slice(1)];
    expect(changes(planOf({ pins: [placed], nodes: leaving }))).toMatchObject([
      { type: 'reallocate', reason: { code: 'below-max', lost: [{ code: 'draining' }] } },
    ]);
    const moved = [pin('c1', ['node-0', 'node-1', 'node-2', 'node-3'])];
    const verified = ['node-0', 'node-1', 'node-2'].map((peer) => copy(peer));
    expect(
      changes(planOf({ pins: moved, nodes: leaving, copiesOf: () => verified })),
    ).toMatchObject([{ type: 'trim', remove: ['node-0'] }]);
  });

  test('a repair nobody can take is named and does not hold up the others', () => {
    const pins = [
      pin('huge', ['node-0', 'node-1'], { bytes: 1e15, blocks: 1e9 }),
      pin('small', ['node-0', 'node-1']),
    ];
    const dead = [gone('node-0', grace), gone('node-1', grace), ...others];
    const plan = planOf({ pins, nodes: dead });
    expect(changes(plan).map(({ cid }) => cid)).toEqual(['small']);
    expect(plan.shortfalls).toMatchObject([{ cid: 'huge', wanted: 2, found: 0 }]);
  });
});

describe('trim', () => {
  const four = pin('c1', ['node-0', 'node-1', 'node-2', 'node-3']);

  test('only above max, relying on verified copies that stay', () => {
    const plan = planOf({ pins: [four] });
    const [action] = changes(plan);
    expect(action).toMatchObject({ type: 'trim', reason: { code: 'above-max', max: 3 } });
    if (action?.type !== 'trim') throw new Error('a trim');
    expect(action.remove).toHaveLength(1);
    expect(action.reliesOn).toHaveLength(3);
    expect(action.reliesOn).not.toContain(action.remove[0]);
    expect(changes(planOf({ pins: [pin('c1', ['node-0', 'node-1', 'node-2'])] }))).toEqual([]);
  });

  test('not while fewer than min are verified', () => {
    const reports = (verified: number) => () =>
      four.allocation.peers.map((peer, i) => copy(peer, { doubtedForMs: i < verified ? null : 5 }));
    expect(changes(planOf({ pins: [four], copiesOf: reports(1) }))).toEqual([]);
    const [action] = changes(planOf({ pins: [four], copiesOf: reports(2) }));
    expect(action).toMatchObject({ type: 'trim', reliesOn: ['node-0', 'node-1'] });
  });

  test('copies on lost nodes are trimmed first, then the unproved ones', () => {
    const dead = [gone('node-0', grace), ...nodes(5).slice(1)];
    expect(changes(planOf({ pins: [four], nodes: dead }))).toMatchObject([
      { type: 'trim', remove: ['node-0'] },
    ]);
    const reports = () =>
      four.allocation.peers.map((peer) =>
        copy(peer, { doubtedForMs: peer === 'node-2' ? 5 : null }),
      );
    expect(changes(planOf({ pins: [four], copiesOf: reports }))).toMatchObject([
      { type: 'trim', remove: ['node-2'] },
    ]);
  });

  test('a verified copy on a node that is suspect is not relied on', () => {
    const suspects = ['node-0', 'node-1', 'node-2'].map((peer) =>
      node(peer, { state: 'suspect', goneForMs: 900 }),
    );
    expect(changes(planOf({ pins: [four], nodes: [...suspects, node('node-3')] }))).toEqual([]);
  });
});

describe('expiries, pages and totals', () => {
  test('an expired pin is removed by its version', () => {
    const pins = [pin('c1', ['node-0'], { expiresAtMs: 100 })];
    expect(changes(planOf({ pins, wallMs: 99 }))).not.toMatchObject([{ type: 'expire' }]);
    const [action] = changes(planOf({ pins, wallMs: 100 }));
    expect(action && commandOf(action, 3)).toEqual({
      type: 'pin.rm',
      cid: 'c1',
      expectedVersion: 5,
      automatic: true,
    });
  });

  test('nodes that lack an allocated copy are hurried, in a bounded random sample', () => {
    const pins = Array.from({ length: 100 }, (_, i) =>
      pin(`c${i}`, ['node-0', 'node-1', 'node-2']),
    );
    const copiesOf = () => [copy('node-0'), copy('node-1')];
    const { actions } = planOf({ pins, copiesOf, actionsMax: 10 });
    expect(actions.filter(({ type }) => type === 'hurry')).toHaveLength(10);
    expect(actions.filter(({ cid }) => Number(cid.slice(1)) >= 10).length).toBeGreaterThan(0);
  });

  test('pages add up to the same plan as one list', () => {
    const pins = Array.from({ length: 30 }, (_, i) =>
      pin(`c${i}`, i % 3 === 0 ? [] : ['node-0', 'node-1', 'node-2', 'node-3'].slice(i % 2)),
    );
    const dead = [gone('node-0', grace), gone('node-1', grace), ...nodes(5).slice(2)];
    const round = createPlanRound(inputOf({ pins, nodes: dead, repairBytes: 1e9 }));
    for (let at = 0; at < 30; at += 7) round.page(pins.slice(at, at + 7));
    expect(round.finish()).toEqual(planOf({ pins, nodes: dead, repairBytes: 1e9 }));
  });

  test('totals tell what is placed', () => {
    const pins = [pin('c1', ['node-0', 'node-1']), pin('c2', ['node-0']), pin('c3', [])];
    expect(planOf({ pins }).totals).toEqual({
      pins: 3,
      placed: 1,
      checking: 0,
      belowMin: 2,
      unallocated: 1,
      verifiedCopies: 3,
    });
  });
});

test.each([
  ['nobody was heard yet', 'not-reported', [], 1],
  ['the nodes are starting', 'starting', [], 1],
  ['one is in doubt', 'starting', [{ doubtedForMs: 5 }], 0],
  ['one is still fetched', 'starting', [{ state: 'fetching' }], 0],
  ['the stores are down', 'store-down', [], 0],
] as const)('a pin is checking only while its copies may all pass: %s', (_, cause, held, count) => {
  const plan = planOf({
    pins: [pin('c1', ['node-0', 'node-1'])],
    nodes: nodes(3, { claim: { type: 'none', cause, sinceMs: 0 } }),
    copiesOf: () => held.map((one, i) => copy(`node-${i}`, one)),
  });
  expect(plan.totals).toMatchObject({ pins: 1, placed: 0, checking: count });
});

describe('copies outside the allocation', () => {
  const holds = (peer: string, ...allocated: string[]) => [
    copy(peer),
    ...allocated.map((one) => copy(one)),
  ];

  test('the node that added the content is allocated first, since it needs no copying', () => {
    for (let i = 0; i < 20; i++) {
      const full = [...nodes(4), node('adder', { bytesFree: 0, zone: 'far' })];
      const plan = planOf({
        pins: [pin(`c${i}`, [])],
        nodes: full,
        copiesOf: () => holds('adder'),
      });
      const [action] = changes(plan);
      expect(action?.type === 'allocate' && action.peers).toContain('adder');
    }
  });

  test('a repair takes the copy that is there and costs no bytes', () => {
    const pins = [pin('c1', ['node-0', 'node-1'], { max: 2 })];
    const plan = planOf({
      pins,
      nodes: [gone('node-0', grace), ...nodes(5).slice(1)],
      copiesOf: () => holds('node-4', 'node-1'),
    });
    expect(changes(plan)).toMatchObject([{ type: 'reallocate', added: ['node-4'], bytes: 0 }]);
  });

  test('it is released once min others are verified, and only once', () => {
    const placed = pin('c1', ['node-0', 'node-1', 'node-2']);
    const reports = (verified: number) => () => [
      copy('node-4'),
      ...placed.allocation.peers.map((peer, i) =>
        copy(peer, { doubtedForMs: i < verified ? null : 5 }),
      ),
    ];
    expect(changes(planOf({ pins: [placed], copiesOf: reports(1) }))).toEqual([]);
    const [action] = changes(planOf({ pins: [placed], copiesOf: reports(2) }));
    expect(action).toMatchObject({
      type: 'release',
      strays: ['node-4'],
      reliesOn: ['node-0', 'node-1'],
    });
    expect(action && commandOf(action, 3)).toMatchObject({
      type: 'allocation.set',
      peers: placed.allocation.peers,
      reliesOn: ['node-0', 'node-1'],
    });
    const asked = { ...placed.allocation, reliesOn: ['node-0', 'node-1'] };
    const again = { ...placed, allocation: asked };
    expect(changes(planOf({ pins: [again], copiesOf: reports(2) }))).toEqual([]);
  });

  test('copies of leechers and strangers are no concern of the plan', () => {
    const placed = pin('c1', ['node-0', 'node-1', 'node-2']);
    const copiesOf = () => [
      copy('reader'),
      copy('stranger'),
      ...placed.allocation.peers.map((peer) => copy(peer)),
    ];
    const all = [...nodes(3), node('reader', { role: 'leecher' })];
    expect(changes(planOf({ pins: [placed], nodes: all, copiesOf }))).toEqual([]);
  });
});
