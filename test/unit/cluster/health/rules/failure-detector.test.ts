/** The failure detector among many nodes on a virtual clock: who is blamed, when, and who is not. */
import { describe, expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import {
  createFailureDetector,
  type DetectorAction,
  detectorRules,
} from '#cluster/health/rules/failure-detector.ts';
import { createVirtualCluster } from '../../../../virtual-cluster/virtual-cluster.ts';

const seeds = Array.from({ length: 12 }, (_, i) => i + 1);
const namesOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`);

describe('a cluster without faults', () => {
  test.each(seeds)('nobody is blamed (seed %i)', (seed) => {
    const cluster = createVirtualCluster({ seed, count: 12 });
    cluster.runUntil(60_000);
    expect(cluster.changes.filter(({ to }) => to === 'failed' || to === 'suspect')).toEqual([]);
    for (const by of namesOf(12))
      for (const peer of namesOf(12))
        if (by !== peer) expect(cluster.stateOf(by, peer)).toBe('alive');
  });
});

describe('a node whose loop stands still for 2 s, again and again', () => {
  // Awake for a second, or only for a moment: then even the answers of helpers come late.
  describe.each([1000, 60])('awake for %i ms between', (awakeMs) => {
    test.each(seeds)('blames nobody else among 20 (seed %i)', (seed) => {
      const cluster = createVirtualCluster({ seed, count: 20, loss: 0.1 });
      cluster.runUntil(5000);
      for (let round = 0; round < 20; round++) {
        cluster.stall('n7', 2000);
        cluster.runUntil(cluster.nowMs() + 2000 + awakeMs);
      }
      cluster.runUntil(cluster.nowMs() + 20_000);
      const blamed = cluster.changes.filter(({ to }) => to === 'suspect' || to === 'failed');
      expect(blamed.filter(({ peer }) => peer !== 'n7')).toEqual([]);
      // Whoever stands still for 97 % of the time may well be called failed by others.
      if (awakeMs === 1000) expect(blamed.filter(({ to }) => to === 'failed')).toEqual([]);
      for (const by of namesOf(20))
        if (by !== 'n7') expect(cluster.stateOf(by, 'n7')).toBe('alive');
    });
  });

  test.each(seeds)('two at the same time blame nobody else either (seed %i)', (seed) => {
    const cluster = createVirtualCluster({ seed, count: 6, loss: 0.1 });
    cluster.runUntil(5000);
    for (let round = 0; round < 20; round++) {
      cluster.stall('n1', 2000);
      cluster.stall('n4', 1500 + 50 * round);
      cluster.runUntil(cluster.nowMs() + 3000);
    }
    const failed = cluster.changes.filter(({ to }) => to === 'failed');
    expect(failed.filter(({ peer }) => peer !== 'n1' && peer !== 'n4')).toEqual([]);
  });

  test('doubts its own judgement, until its loop runs normally again', () => {
    const cluster = createVirtualCluster({ seed: 5, count: 5 });
    cluster.runUntil(5000);
    cluster.stall('n1', 2000);
    cluster.runUntil(7001);
    expect(cluster.doubtOf('n1')).toBeGreaterThanOrEqual(2);
    expect(cluster.doubtOf('n2')).toBe(0);
    cluster.runUntil(30_000);
    expect(cluster.doubtOf('n1')).toBe(0);
  });
});

describe('a killed node', () => {
  const shapes = {
    'all linked to all': () => true,
    // A ring with chords: 4 links each, most nodes have none to the one that dies.
    'few links': (a: number, b: number) => [1, 5, 19, 15].includes(b - a),
  };
  describe.each(Object.entries(shapes))('%s', (_, linked) => {
    test.each(seeds)('is failed everywhere within 5 s (seed %i)', (seed) => {
      const cluster = createVirtualCluster({ seed, count: 20, linked });
      cluster.runUntil(10_000);
      cluster.kill('n3');
      cluster.runUntil(15_000);
      const others = namesOf(20).filter((name) => name !== 'n3');
      expect(others.map((by) => cluster.stateOf(by, 'n3'))).toEqual(others.map(() => 'failed'));
      expect(
        cluster.changes.filter(({ peer, to, atMs }) => peer !== 'n3' && to !== 'alive' && atMs > 0),
      ).toEqual([]);
    });
  });

  describe.each([3, 5, 20])('seen by one of %i that stood still just before', (count) => {
    test.each(seeds)('is failed there, too, within 5 s: others settle it (seed %i)', (seed) => {
      const cluster = createVirtualCluster({ seed, count });
      cluster.runUntil(10_000);
      cluster.stall('n1', 4000);
      cluster.runUntil(14_100);
      expect(cluster.doubtOf('n1')).toBeGreaterThanOrEqual(6);
      cluster.kill('n2');
      cluster.runUntil(19_100);
      const others = namesOf(count).filter((name) => name !== 'n2');
      expect(others.map((by) => cluster.stateOf(by, 'n2'))).toEqual(others.map(() => 'failed'));
      // Whoever stands still for four seconds may well be called failed by others meanwhile.
      const failed = cluster.changes.filter(({ to }) => to === 'failed').map(({ peer }) => peer);
      expect(failed.filter((peer) => peer !== 'n1' && peer !== 'n2')).toEqual([]);
    });

    test.each(seeds)('or while it stood still, within 5 s of its waking (seed %i)', (seed) => {
      const cluster = createVirtualCluster({ seed, count });
      cluster.runUntil(10_000);
      cluster.stall('n1', 4000);
      cluster.runUntil(11_000);
      cluster.kill('n2');
      cluster.runUntil(19_000);
      expect(cluster.stateOf('n1', 'n2')).toBe('failed');
      const said = cluster.changes.filter(({ by, to }) => by === 'n1' && to !== 'alive');
      expect(new Set(said.map(({ peer }) => peer))).toEqual(new Set(['n2']));
    });
  });

  test.each(seeds)('of two nodes, the other one says so within 5 s (seed %i)', (seed) => {
    const cluster = createVirtualCluster({ seed, count: 2 });
    cluster.runUntil(10_000);
    cluster.kill('n1');
    cluster.runUntil(15_000);
    expect(cluster.stateOf('n0', 'n1')).toBe('failed');
  });

  test('a machine that falls silent with its links open is failed, too', () => {
    const cluster = createVirtualCluster({ seed: 3, count: 6 });
    cluster.runUntil(10_000);
    cluster.cut('n2');
    cluster.runUntil(22_000);
    for (const by of namesOf(6)) if (by !== 'n2') expect(cluster.stateOf(by, 'n2')).toBe('failed');
  });
});

test.each([1, 2, 3])('of 100 that lose a link with it few ask and say so (seed %i)', (seed) => {
  const cluster = createVirtualCluster({ seed, count: 100, repeatMs: 200_000 });
  cluster.runUntil(5000);
  const calm = cluster.questions();
  cluster.runUntil(10_000);
  const before = cluster.words();
  const asked = cluster.questions();
  cluster.kill('n3');
  cluster.runUntil(15_000);
  const others = namesOf(100).filter((name) => name !== 'n3');
  expect(others.filter((by) => cluster.stateOf(by, 'n3') !== 'failed')).toEqual([]);
  expect(cluster.words() - before).toBeLessThan(12);
  const usual = asked - calm;
  expect(cluster.questions() - asked).toBeLessThan(usual + 60);
});

test.each([6, 20])('among %i a witness that was not needed looks again now and then', (count) => {
  const cluster = createVirtualCluster({ seed: 2, count });
  cluster.runUntil(10_000);
  cluster.kill('n3');
  cluster.runUntil(20_000);
  const before = cluster.steps();
  cluster.runUntil(30_000);
  expect((cluster.steps() - before) / count).toBeLessThan(10 * 20);
});

test('a node that announces its stop is `left`, and no member calls it failed', () => {
  const cluster = createVirtualCluster({ seed: 9, count: 5 });
  cluster.runUntil(5000);
  cluster.leave('n4');
  cluster.runUntil(30_000);
  for (const by of namesOf(4)) expect(cluster.stateOf(by, 'n4')).toBe('left');
  expect(cluster.changes.filter(({ to }) => to === 'failed')).toEqual([]);
});

describe('a node that comes and goes', () => {
  type Cluster = ReturnType<typeof createVirtualCluster>;

  /** Runs for half a minute in which the node is away for so long. */
  const restart = (cluster: Cluster, name: string, awayMs: number): void => {
    cluster.kill(name);
    cluster.runUntil(cluster.nowMs() + awayMs);
    cluster.start(name);
    cluster.runUntil(cluster.nowMs() + 30_000 - awayMs);
  };
  const seenBy = (cluster: Cluster, names: readonly string[]): string[][] =>
    names.map((name) => cluster.flappersOf(name));

  describe.each([2, 3, 12])('among %i', (count) => {
    const others = namesOf(count).filter((name) => name !== 'n1');

    test.each([2000, 12_000])('restarts every 30 s: all others see it (%i ms away)', (awayMs) => {
      const cluster = createVirtualCluster({ seed: 6, count });
      cluster.runUntil(10_000);
      for (let i = 0; i < 4; i++) restart(cluster, 'n1', awayMs);
      expect(seenBy(cluster, others)).toEqual(others.map(() => []));
      for (let i = 0; i < 2; i++) restart(cluster, 'n1', awayMs);
      expect(seenBy(cluster, others)).toEqual(others.map(() => ['n1']));
      cluster.runUntil(cluster.nowMs() + 600_000);
      expect(seenBy(cluster, others)).toEqual(others.map(() => []));
    });
  });

  test.each(seeds)('loses its link every minute: it flaps, nobody else (seed %i)', (seed) => {
    const cluster = createVirtualCluster({ seed, count: 3 + (seed % 4) });
    cluster.runUntil(10_000);
    for (let i = 0; i < 6; i++) {
      cluster.cut('n1');
      cluster.runUntil(cluster.nowMs() + 30_000);
      cluster.heal('n1');
      cluster.runUntil(cluster.nowMs() + 30_000);
    }
    expect(cluster.flappersOf('n0')).toEqual(['n1']);
    expect(cluster.flappersOf('n2')).toEqual(['n1']);
    // To it all others came and went, and nobody else said so.
    expect(cluster.flappersOf('n1')).toEqual([]);
  });

  test('all restart one after the other, three times: nobody flaps', () => {
    const cluster = createVirtualCluster({ seed: 8, count: 5 });
    cluster.runUntil(10_000);
    for (let i = 0; i < 3; i++) for (const name of namesOf(5)) restart(cluster, name, 10_000);
    expect(seenBy(cluster, namesOf(5))).toEqual(namesOf(5).map(() => []));
  });
});

describe('deadlines of one detector', () => {
  /** Linked with a and b, of which a never answers: steps at these instants, and what came of it. */
  function blamedAt(instants: readonly number[]): boolean {
    const detector = createFailureDetector({
      self: 'me',
      own: () => ({ incarnation: 1, beat: 1 }),
      prng: createPrng(4),
      nowMs: 0,
    });
    detector.setMembers(['me', 'a', 'b'], 0);
    for (const peer of ['a', 'b']) detector.link(peer, true, 0);
    const seen: DetectorAction[] = [];
    for (const nowMs of instants) {
      detector.heard('b', nowMs);
      seen.push(...detector.step(nowMs));
    }
    return seen.some((action) => action.type === 'changed' && action.to === 'suspect');
  }
  const upTo = (ms: number): number[] => Array.from({ length: ms / 50 }, (_, i) => (i + 1) * 50);

  test('a member that answers neither directly nor through others is suspect', () => {
    expect(blamedAt(upTo(2200))).toBe(true);
  });

  test('time in which the own loop stood still counts against nobody', () => {
    // The probe goes out at 1000, help is asked for at 1500; then the loop stands still.
    expect(blamedAt([...upTo(1600), 3600])).toBe(false);
  });
});

test('a peer whose link closed is asked about a little later: an election goes first', () => {
  const detector = createFailureDetector({
    self: 'me',
    own: () => ({ incarnation: 1, beat: 1 }),
    prng: createPrng(4),
    nowMs: 0,
  });
  detector.setMembers(['me', 'a', 'b'], 0);
  for (const peer of ['a', 'b']) detector.link(peer, true, 0);
  detector.step(50);
  detector.link('a', false, 100);
  expect(detector.step(100)).toEqual([]);
  const dueMs = 100 + detectorRules.linkLostMs;
  expect(detector.nextWakeMs()).toBe(dueMs);
  expect(detector.step(dueMs - 1)).toEqual([]);
  expect(detector.step(dueMs)).toMatchObject([{ type: 'probe', peer: 'a' }]);
});

test('a record that was on its way when a node died brings nobody back to life', () => {
  const detector = createFailureDetector({
    self: 'me',
    own: () => ({ incarnation: 1, beat: 1 }),
    prng: createPrng(4),
    nowMs: 0,
  });
  const hear = (beat: number, nowMs: number) => {
    detector.record('a', { incarnation: 1, beat, leaving: false, accused: [] }, nowMs);
    detector.step(nowMs);
    return detector.view('a')?.state;
  };
  detector.setMembers(['me', 'a'], 0);
  detector.link('a', true, 0);
  expect(hear(10, 50)).toBe('alive');
  detector.link('a', false, 100);
  for (let nowMs = 150; nowMs <= 10_000; nowMs += 50) detector.step(nowMs);
  expect(detector.view('a')?.state).toBe('failed');
  expect(hear(11, 10_050)).toBe('failed');
  expect(detector.accusations()).toEqual([{ peer: 'a', incarnation: 1, beat: 11 }]);
  expect(hear(12, 10_100)).toBe('alive');
});

describe('a member that accuses another of what it never did', () => {
  /** Both are heard by gossip alone: `x` says one word, the liar accuses it for five seconds. */
  function stateAfter(lie: { incarnation: number; beat: number }): string | undefined {
    const detector = createFailureDetector({
      self: 'me',
      own: () => ({ incarnation: 1, beat: 1 }),
      prng: createPrng(4),
      nowMs: 0,
    });
    detector.setMembers(['me', 'x', 'liar'], 0);
    const honest = { incarnation: 7, leaving: false, accused: [] };
    for (let nowMs = 100; nowMs <= 5000; nowMs += 100) {
      const beat = nowMs / 100;
      if (nowMs === 100) detector.record('x', { ...honest, beat }, nowMs);
      const word = { ...honest, beat, accused: [{ peer: 'x', ...lie }] };
      detector.record('liar', word, nowMs);
      detector.step(nowMs);
    }
    return detector.view('x')?.state;
  }

  test('an accusation of a heartbeat that the accused never sent is ignored', () => {
    expect(stateAfter({ incarnation: 7, beat: 1e9 })).toBe('alive');
    expect(stateAfter({ incarnation: 8, beat: 0 })).toBe('alive');
    // Up to its newest word it may be true, as long as it says nothing more.
    expect(stateAfter({ incarnation: 7, beat: 1 })).toBe('failed');
  });

  test('the accused refutes a plausible accusation with a higher heartbeat number', () => {
    const detector = createFailureDetector({
      self: 'x',
      own: () => ({ incarnation: 7, beat: 3 }),
      prng: createPrng(4),
      nowMs: 0,
    });
    detector.setMembers(['x', 'liar'], 0);
    const said = (beat: number, accusedBeat: number) => {
      const accused = [{ peer: 'x', incarnation: 7, beat: accusedBeat }];
      detector.record('liar', { incarnation: 1, beat, leaving: false, accused }, beat);
      return detector.step(beat).filter(({ type }) => type === 'say');
    };
    expect(said(1, 60)).toEqual([{ type: 'say', above: 60 }]);
    expect(said(2, 1e9)).toEqual([]);
  });
});

test('a record counts from when it was published, not from when it was relayed', () => {
  const detector = createFailureDetector({
    self: 'me',
    own: () => ({ incarnation: 1, beat: 1 }),
    prng: createPrng(4),
    nowMs: 0,
  });
  detector.setMembers(['me', 'a'], 0);
  const word = { incarnation: 1, leaving: false, accused: [] };
  detector.record('a', { ...word, beat: 10 }, 5000, -60_000);
  expect(detector.view('a')?.heardMs).toBe(-60_000);
  detector.heard('a', 6000);
  detector.record('a', { ...word, beat: 11 }, 7000, 4000);
  expect(detector.view('a')?.heardMs).toBe(6000);
});

describe('a member without a health record', () => {
  function secondsUntilFailed(areJoining: boolean, accusedRun: number | null, more = 0): number {
    const own = () => ({ incarnation: 1, beat: 1 });
    const detector = createFailureDetector({ self: 'me', own, prng: createPrng(4), nowMs: 0 });
    detector.setMembers(['me', 'x', 'other', ...namesOf(more)], 0, areJoining);
    const accused = accusedRun === null ? [] : [{ peer: 'x', incarnation: accusedRun, beat: 1 }];
    detector.record('other', { ...own(), leaving: false, accused }, 0);
    for (let nowMs = 0; nowMs < 100_000; nowMs += 100) {
      detector.step(nowMs);
      if (detector.view('x')?.state === 'failed') return nowMs / 1000;
    }
    return Infinity;
  }

  test.each([
    ['is an old member', 10, false, null],
    ['is joining', 60, true, null],
    ['is joining, and too busy to answer a probe', 60, true, 0],
    ['is new to this node, but another has seen it run', 1.5, true, 7],
  ])('that %s fails after %d s', (_, seconds, areJoining, accusedRun) => {
    expect(secondsUntilFailed(areJoining, accusedRun)).toBe(seconds);
  });

  test('has longer in a large cluster, whose records take longer to arrive', () => {
    expect(secondsUntilFailed(false, null, 62)).toBe(40);
  });

  test('has longer to refute an accusation only while many members join', () => {
    expect(secondsUntilFailed(true, 7, 20)).toBe(10);
    expect(secondsUntilFailed(false, 7, 20)).toBe(1.5);
  });
});

describe('a node that has just joined a small cluster', () => {
  function secondsUntilFailed({ isLinked = true, isConfirmed = false, unheard = 0, fromMs = 0 }) {
    const own = () => ({ incarnation: 1, beat: 1 });
    const detector = createFailureDetector({ self: 'me', own, prng: createPrng(4), nowMs: 0 });
    detector.setMembers(['me', 'x', 'other', ...namesOf(unheard)], 0, true);
    const accused = isConfirmed ? [{ peer: 'x', ...own() }] : [];
    detector.record('x', { ...own(), leaving: false, accused: [] }, 0);
    detector.record('other', { ...own(), leaving: false, accused }, 0);
    detector.link('x', true, 0);
    detector.link('x', isLinked, 0);
    for (let nowMs = 0; nowMs < 100_000; nowMs += 50) {
      if (nowMs < fromMs) detector.heard('x', nowMs);
      detector.step(nowMs);
      if (detector.view('x')?.state === 'failed') return (nowMs - fromMs) / 1000;
    }
    return Infinity;
  }

  test.each([
    ['nobody else accuses it', {}],
    ['other members are still starting', { isConfirmed: true, unheard: 3 }],
  ])('waits for a silent member if %s', (_, situation) => {
    expect(secondsUntilFailed(situation)).toBe(10);
  });

  test.each([
    ['its link has closed', { isLinked: false }],
    ['all have started and another accuses it', { isConfirmed: true }],
    ['the silence begins later', { fromMs: 10_000 }],
  ])('does not wait if %s', (_, situation) => {
    expect(secondsUntilFailed(situation)).toBeLessThan(5);
  });
});

describe('a member whose link has closed', () => {
  /** The seconds at which it is suspected. A record arrives at 5 s, and no helper is linked to it. */
  function suspicions(keepsLink: boolean, later: { incarnation: number; beat: number }): number[] {
    const own = () => ({ incarnation: 1, beat: 1 });
    const options = { self: 'me', own, prng: createPrng(4), nowMs: 0 };
    const detector = createFailureDetector({ ...options, keepsLink: () => keepsLink });
    const plain = { leaving: false, accused: [] };
    detector.setMembers(['me', 'x'], 0);
    detector.record('x', { ...plain, ...own() }, 0);
    detector.link('x', true, 0);
    detector.link('x', false, 0);
    const seconds: number[] = [];
    for (let nowMs = 0; nowMs < 60_000; nowMs += 50) {
      if (nowMs === 5000) detector.record('x', { ...plain, ...later }, nowMs);
      for (const action of detector.step(nowMs)) {
        if (action.type === 'probe') detector.result({ ...action, type: 'no-link' }, nowMs);
        if (action.type === 'changed' && action.to === 'suspect')
          seconds.push(Math.floor(nowMs / 1000));
      }
    }
    return seconds;
  }

  test.each([
    ['restarted', { incarnation: 2, beat: 1 }],
    ['refuted the accusation', { incarnation: 1, beat: 5 }],
  ])('is not suspected again once it has %s, if nobody dials it', (_, later) => {
    expect(suspicions(false, later)).toEqual([0]);
  });

  test('is suspected again if the mesh has dialled it in vain since its restart', () => {
    expect(suspicions(true, { incarnation: 2, beat: 1 })).toEqual([0, 13]);
  });
});

describe('a member that only another node has a link to, and accuses', () => {
  const first = { incarnation: 1, beat: 1, leaving: false, accused: [] };

  function accusedAmong(more: number) {
    const options = { self: 'me', own: () => first, prng: createPrng(4), nowMs: 0 };
    const detector = createFailureDetector(options);
    detector.setMembers(['me', 'x', 'other', ...namesOf(more)], 0);
    detector.link('other', true, 0);
    detector.record('x', first, 0);
    detector.step(0);
    detector.record('other', { ...first, accused: [{ peer: 'x', incarnation: 1, beat: 2 }] }, 0);
    let nowMs = 0;
    const stateAt = (endMs: number) => {
      for (; nowMs < endMs; nowMs += 50) {
        detector.heard('other', nowMs);
        for (const action of detector.step(nowMs)) {
          if (action.type === 'probe') detector.result({ ...action, type: 'no-link' }, nowMs);
          if (action.type === 'ask-help')
            detector.result({ ...action, type: 'helped', answer: 'not-reached' }, nowMs);
        }
      }
      return detector.view('x')?.state;
    };
    return { detector, stateAt };
  }

  test.each([
    [3, ['x']],
    [30, []],
  ])('fails beside %i more members, and this node accuses %j', (more, accused) => {
    const { detector, stateAt } = accusedAmong(more);
    expect(stateAt(3000)).toBe('failed');
    expect(detector.accusations().map(({ peer }) => peer)).toEqual(accused);
  });

  test('is alive again if the accusation is soon withdrawn', () => {
    const { detector, stateAt } = accusedAmong(30);
    expect(stateAt(5000)).toBe('failed');
    detector.record('other', { ...first, beat: 2 }, 5000);
    expect(stateAt(6000)).toBe('alive');
  });

  test('that has returned does not fail again before its first record can arrive', () => {
    const { detector, stateAt } = accusedAmong(30);
    expect(stateAt(5000)).toBe('failed');
    detector.record('other', { ...first, beat: 2 }, 5000);
    expect(stateAt(6000)).toBe('alive');
    const accused = [{ peer: 'x', incarnation: 1, beat: 2 }];
    detector.record('n0', { ...first, accused }, 6000);
    detector.record('n1', { ...first, accused }, 6000);
    expect(stateAt(15_000)).toBe('suspect');
    expect(stateAt(17_000)).toBe('failed');
  });

  test.each([
    [100, 'failed'],
    [1200, 'suspect'],
  ])('alone, on a node that steps every %i ms, is %s after 30 s', (everyMs, state) => {
    const { detector } = accusedAmong(30);
    for (const name of namesOf(30)) detector.record(name, first, 0);
    for (let nowMs = 0; nowMs <= 30_000; nowMs += everyMs) {
      detector.heard('other', nowMs);
      detector.step(nowMs);
      if (nowMs < 10_000) expect(detector.view('x')?.state).toBe('suspect');
    }
    expect(detector.view('x')?.state).toBe(state);
  });

  test('stays failed when the accuser restarts much later, until it publishes a record', () => {
    const { detector, stateAt } = accusedAmong(30);
    expect(stateAt(100_000)).toBe('failed');
    detector.record('other', { ...first, incarnation: 2 }, 100_000);
    expect(stateAt(110_000)).toBe('failed');
    detector.record('x', { ...first, incarnation: 2 }, 110_000);
    expect(stateAt(111_000)).toBe('alive');
  });
});

test.each([
  { more: 10, hasWitnesses: true, isDeferred: false },
  { more: 100, hasWitnesses: false, isDeferred: false },
  { more: 100, hasWitnesses: true, isDeferred: true },
])('a large cluster leaves the first report to the own witnesses of a member: %j', (given) => {
  const own = () => ({ incarnation: 1, beat: 1 });
  const options = { self: 'me', own, prng: createPrng(4), nowMs: 0 };
  const detector = createFailureDetector({ ...options, hasOwnWitnesses: () => given.hasWitnesses });
  detector.setMembers(['me', 'x', ...namesOf(given.more)], 0);
  detector.link('x', true, 0);
  detector.link('x', false, 0);
  const run = (fromMs: number, toMs: number) => {
    for (let nowMs = fromMs; nowMs < toMs; nowMs += 50)
      for (const action of detector.step(nowMs))
        if (action.type === 'probe') detector.result({ ...action, type: 'no-link' }, nowMs);
    return [detector.view('x')?.state, detector.accusations().length];
  };
  expect(run(0, 5000)).toEqual(given.isDeferred ? ['alive', 0] : ['failed', 1]);
  expect(run(5000, 10_000)).toEqual(['failed', given.isDeferred ? 0 : 1]);
  expect(run(10_000, 35_000)).toEqual(['failed', 1]);
});
