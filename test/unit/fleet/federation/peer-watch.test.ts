/** Which side of a cut reports it, when a pinset is behind, and when that needs a restart. */
import { expect, test } from 'vitest';
import { healthGossipSchema } from '#base/wire/cluster/health-record.ts';
import type { DaemonView } from '#daemons/api.ts';
import { offView } from '#daemons/off-daemon.ts';
import { createPeerWatch } from '#fleet/federation/peer-watch.ts';

const kind = 'ipfs_cluster_service' as const;
const peers = [...'abcd'].map((node) => ({
  node,
  kind,
  peerId: node,
  addresses: [],
  trusted: true,
}));

const calm = {
  /** The peers that a is connected to. */
  seen: 'a b c d',
  restarting: '',
  withoutKubo: '',
  pins: { a: 5, b: 5, c: 5, d: 5 },
  countedSecondsAgo: 0,
  pid: 1,
  failsToFetch: false,
  mode: 'managed' as DaemonView['mode'],
};

/** The watch of a, whose leader is b. Each round comes 40 s after the one before. */
function open() {
  let now = calm;
  let nowMs = 0;
  const recordOf = (peer: string) =>
    healthGossipSchema.parse({
      type: 'health',
      score: 100,
      reasons:
        peer === now.restarting ? [{ component: kind, code: 'daemon-restarting', detail: '' }] : [],
      daemons: [kind, 'ipfs'].map((type) => ({
        type,
        mode: now.mode,
        state: type === 'ipfs' && peer === now.withoutKubo ? 'cooling-down' : 'running',
        score: 100,
        version: null,
      })),
      figures: { cluster_pins: now.pins[peer as 'a'] },
    });
  const watch = createPeerWatch({
    node: () => ({ self: 'a', directory: { nameOf: String } }),
    health: () => ({ of: (peer) => ({ state: 'alive', record: recordOf(peer), recordAgeMs: 0 }) }),
    failsToFetch: () => now.failsToFetch,
    nowMs: () => nowMs,
  });
  return (change: Partial<Omit<typeof calm, 'pins'>> = {}, pins = {}) => {
    now = { ...now, ...change, pins: { ...now.pins, ...pins } };
    nowMs += 40_000;
    const facts = {
      cluster_peers: now.seen,
      pins_count: now.pins.a,
      counted_seconds_ago: now.countedSecondsAgo,
    };
    const view: DaemonView = {
      ...offView(kind),
      mode: now.mode,
      state: 'running',
      pid: now.pid,
      ports: { cluster: 9096 },
      finding: { ready: true, version: '', detail: '', progress: null, facts, problems: [] },
    };
    const problems = watch.ofClusterPeer(view, peers, 'b').map(({ text }) => text);
    return { problems, restart: watch.whyRestart(view, peers, 200_000) };
  };
}

test.each([
  ['a b c d', '', [5, 5], []],
  ['a b c', '', [5, 5], []],
  ['a b', '', [5, 5], ['its swarm port 9096 has no connection to c and d']],
  ['a b', 'c', [5, 5], []],
  ['a', 'a', [5, 5], []],
  ['a b c d', '', [4, 4], ["it knows 4 of the leader's 5 pins"]],
  ['a b c d', '', [3, 4], []],
])('a sees "%s" while "%s" restarts, and has %j pins', (seen, restarting, counts, expected) => {
  const round = open();
  expect(counts.map((a) => round({ seen, restarting }, { a }).problems)).toEqual([[], expected]);
});

const fine = { problems: [], restart: null };

test('a peer whose count stands still during writes is behind, and needs a restart', () => {
  const round = open();
  expect(round({}, { b: 6 })).toEqual(fine);
  expect(round({}, { b: 9 })).toEqual({
    problems: ["it knows 5 of the leader's 9 pins"],
    restart: "it knows 5 of a connected service's 9 pins",
  });
});

test("a peer is also behind another service than the leader's, until a restart has not helped", () => {
  const round = open();
  const text = "it knows 5 of a connected service's 6 pins";
  round({}, { c: 6 });
  expect(round()).toEqual({ problems: [text], restart: text });
  expect([round({ pid: 2 }), round(), round()]).toEqual([fine, fine, fine]);
  expect(round({ failsToFetch: true }).problems).toEqual([text]);
});

test('a count that moves is behind only while the fetches fail', () => {
  const round = open();
  const write = (a: number, failsToFetch: boolean) => round({ failsToFetch }, { a, c: a + 10 });
  expect([write(6, false), write(7, false), write(8, true)]).toEqual([fine, fine, fine]);
  const text = "it knows 9 of a connected service's 19 pins";
  expect(write(9, true)).toEqual({ problems: [text], restart: text });
});

test('failed fetches mean nothing while the peer has as many pins as the others', () => {
  const round = open();
  expect([round({ failsToFetch: true }), round(), round()]).toEqual([fine, fine, fine]);
});

test.for([
  ['is not connected', { seen: 'a c d' }],
  ['restarts', { restarting: 'b' }],
  ['has no kubo to count with', { withoutKubo: 'b' }],
  ['is compared with an old count', { countedSecondsAgo: 80 }],
] as const)('a service with more pins means nothing if it %s', ([, change]) => {
  const round = open();
  expect([round(change, { b: 6 }), round(), round()]).toEqual([fine, fine, fine]);
});

test.for([
  ['b', "it knows 5 of the leader's 6 pins"],
  ['c', "it knows 5 of a connected service's 6 pins"],
] as const)(
  'an external peer that lacks a pin of %s is behind until it has it',
  ([other, text]) => {
    const round = open();
    expect(round({ mode: 'external' }, { [other]: 6 })).toEqual(fine);
    const behind = { problems: [text], restart: null };
    expect([round(), round({ pid: 2 }), round()]).toEqual([behind, fine, behind]);
    expect(round({}, { a: 6 })).toEqual(fine);
  },
);

/** A watch whose peer has been restarted for one missing pin. */
function openRestarted() {
  const round = open();
  round({}, { b: 6 });
  // The request stands for as long as the restart waits.
  expect([round().restart, round().restart]).not.toContain(null);
  round({ pid: 2 });
  const restartsIn = (rounds: number) =>
    Array.from({ length: rounds }, () => round().restart !== null);
  return { round, restartsIn };
}

test('a restart that has not helped is repeated only once more pins are missing', () => {
  const { round, restartsIn } = openRestarted();
  expect(restartsIn(20)).not.toContain(true);
  expect(round({}, { b: 7 }).restart).not.toBeNull();
});

test('a peer that has caught up is restarted for the next missing pin, after the cool-down', () => {
  const { round, restartsIn } = openRestarted();
  round({}, { a: 6 });
  round({}, { b: 7 });
  expect(restartsIn(2)).toEqual([false, true]);
});
