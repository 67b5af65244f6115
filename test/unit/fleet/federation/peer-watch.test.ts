/** Which side of a cut reports it, and when a pinset is behind. */
import { expect, test } from 'vitest';
import type { DaemonView } from '../../../../src/daemons/api.ts';
import { offView } from '../../../../src/daemons/off-daemon.ts';
import { createPeerWatch } from '../../../../src/fleet/federation/peer-watch.ts';
import { healthGossipSchema } from '../../../../src/wire/health-record.ts';

const kind = 'ipfs_cluster_service' as const;
const peers = [...'abcd'].map((node) => ({
  node,
  kind,
  peerId: node,
  addresses: [],
  trusted: true,
}));

test.each([
  ['a b c d', '', [5, 5], []],
  ['a b c', '', [5, 5], []],
  ['a b', '', [5, 5], ['its swarm port 9096 has no connection to c and d']],
  ['a b', 'c', [5, 5], []],
  ['a', 'a', [5, 5], []],
  ['a b c d', '', [4, 4], ["it knows 4 of the leader's 5 pins"]],
  ['a b c d', '', [3, 4], []],
])('a sees "%s" while "%s" restarts, and has %j pins', (seen, restarting, counts, expected) => {
  let nowMs = 0;
  const recordOf = (peer: string) =>
    healthGossipSchema.parse({
      type: 'health',
      score: 100,
      reasons:
        peer === restarting ? [{ component: kind, code: 'daemon-restarting', detail: '' }] : [],
      daemons: [{ type: kind, mode: 'managed', state: 'running', score: 100, version: null }],
      figures: { cluster_pins: 5 },
    });
  const watch = createPeerWatch({
    node: () => ({ self: 'a', directory: { nameOf: String } }),
    health: () => ({ of: (peer) => ({ state: 'alive', record: recordOf(peer), recordAgeMs: 0 }) }),
    nowMs: () => nowMs,
  });
  const texts = counts.map((pins_count) => {
    nowMs += 40_000;
    const facts = { cluster_peers: seen, pins_count };
    const finding = { ready: true, version: '', detail: '', progress: null, facts, problems: [] };
    const view: DaemonView = {
      ...offView(kind),
      mode: 'managed',
      state: 'running',
      ports: { cluster: 9096 },
      finding,
    };
    return watch.ofClusterPeer(view, peers, 'b').map(({ text }) => text);
  });
  expect(texts).toEqual([[], expected]);
});
