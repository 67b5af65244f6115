import { expect, test } from 'vitest';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import type { DaemonView } from '#daemons/api.ts';
import { createGossipedFigures, daemonFigures } from '#fleet/monitoring/figures.ts';
import type { ReplicationSummary } from '#replication/api.ts';

const view = (type: string, state: string, facts: object): DaemonView =>
  ({ type, mode: 'managed', state, restarts: 1, finding: { facts } }) as DaemonView;

const daemons = [
  view('ipfs', 'crash-loop', { peer_count: 9 }),
  view('ipfs_cluster_follow', 'running', { leader_connected: false, pinset_missing: null }),
  view('lotus', 'running', { chain_height: 7, epochs_behind: 12, peers_count: 'unavailable' }),
];

test('only known figures of running daemons count', () => {
  expect(daemonFigures(daemons)).toEqual({
    follower_connected: 0,
    lotus_height: 7,
    lotus_epochs_behind: 12,
    daemon_restarts: 3,
  });
});

test('a node gossips what the rules need, and the damage of the last hour', () => {
  const damageAt = (at: string) =>
    ({ type: 'damage-found', at, data: { what: 'block' } }) as AgentEvent;
  const figures = createGossipedFigures(() => ({
    daemons,
    replication: null,
    certificateExpires: 5,
    events: [damageAt('2030-01-01T10:59:00Z'), damageAt('2030-01-01T11:01:00Z')],
    wallMs: Date.parse('2030-01-01T12:00:00Z'),
  }));
  expect(figures()).toEqual({
    follower_connected: 0,
    lotus_epochs_behind: 12,
    certificate_expires: 5,
    damage_repairs: 1,
  });
});

test.each([
  [false, 0],
  [true, undefined],
])('with unknown room %s, no free bytes are gossiped as %s', (isRoomUnknown, expected) => {
  const replication = { bytesFree: 0 } as ReplicationSummary;
  const rest = { daemons: [], certificateExpires: 5, events: [], wallMs: 0 };
  const figures = createGossipedFigures(() => ({ ...rest, replication, isRoomUnknown }));
  expect(figures().bytes_free).toBe(expected);
});
