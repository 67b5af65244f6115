/** Collects the numbers that the history keeps and that a node gossips for the alert rules. */
import type { Ms } from '#base/brand.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import { timeFigures } from '#cluster/health/slow-daemons.ts';
import { damageFoundIn } from '#cluster/telemetry/damage-events.ts';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import type { DaemonView } from '#daemons/api.ts';
import type { ReplicationSummary } from '#replication/api.ts';
import type { Figures } from './history/metrics.ts';

const damageCountedMs: Ms = 3_600_000;

/** For each figure, the daemon's fact that holds it. */
const daemonFacts: Readonly<Record<DaemonType, Readonly<Record<string, string>>>> = {
  ipfs: { kubo_peers: 'peer_count', kubo_pins: 'pins_count', kubo_repo_bytes: 'repo_size' },
  ipfs_cluster_service: { cluster_peers: 'peer_count', cluster_pins: 'pins_count' },
  ipfs_cluster_follow: {
    follower_pins: 'pin_count',
    follower_pins_missing: 'pinset_missing',
    follower_connected: 'leader_connected',
  },
  lotus: {
    lotus_height: 'chain_height',
    lotus_epochs_behind: 'epochs_behind',
    lotus_peers: 'peers_count',
  },
};

/** Leaves out what is not known. A flag becomes 0 or 1. */
export const known = (values: Readonly<Record<string, unknown>>): Figures =>
  Object.fromEntries(
    Object.entries(values)
      .filter(([, value]) => typeof value === 'boolean' || Number.isFinite(value))
      .map(([name, value]) => [name, Number(value)]),
  );

export function daemonFigures(daemons: readonly DaemonView[]): Figures {
  const used = daemons.filter(({ mode }) => mode !== 'off');
  const facts = used
    .filter(({ state }) => state === 'running')
    .flatMap(({ type, finding }) =>
      Object.entries(daemonFacts[type]).map(([name, fact]) => [name, finding?.facts[fact]]),
    );
  const restarts = used.length === 0 ? null : used.reduce((sum, one) => sum + one.restarts, 0);
  return known({ ...Object.fromEntries(facts), daemon_restarts: restarts });
}

interface GossipInput {
  readonly daemons: readonly DaemonView[];
  readonly replication: ReplicationSummary | null;
  readonly isRoomUnknown?: boolean;
  /** `content.reserveBytes`. */
  readonly reserveBytes?: number;
  readonly lotusDiskPercent?: number | null;
  /** Unix seconds. */
  readonly certificateExpires: number;
  readonly events: readonly AgentEvent[];
  readonly wallMs: Ms;
}

function gossipedFigures(input: GossipInput): Figures {
  const { lotus_epochs_behind, follower_connected, follower_pins_missing, cluster_pins } =
    daemonFigures(input.daemons);
  const findings = input.events.filter(
    (event) =>
      damageFoundIn(event) !== null && input.wallMs - Date.parse(event.at) < damageCountedMs,
  );
  return known({
    lotus_epochs_behind,
    lotus_disk_percent: input.lotusDiskPercent,
    follower_connected,
    follower_pins_missing,
    cluster_pins,
    ...timeFigures(input.daemons),
    bytes_stored: input.replication?.bytesStored,
    bytes_free: input.isRoomUnknown ? null : input.replication?.bytesFree,
    reserve_bytes: input.reserveBytes,
    certificate_expires: input.certificateExpires,
    damage_repairs: findings.length === 0 ? null : findings.length,
  });
}

/**
 * Returns the `figures` of this node's health record. Each look at the node's health builds that
 * record, so the figures are collected at most once a second.
 */
export function createGossipedFigures(read: () => GossipInput): () => Figures {
  let last = { atMs: Number.NEGATIVE_INFINITY, figures: {} };
  return () => {
    const atMs = performance.now();
    if (atMs - last.atMs >= 1000) last = { atMs, figures: gossipedFigures(read()) };
    return last.figures;
  };
}

/** What the history keeps of any member. */
export const memberFigures = ({ score, resources, figures }: HealthGossip): Figures =>
  known({
    health_score: score,
    cpu_percent: resources?.cpuPercent,
    memory_percent: resources?.memoryPercent,
    disk_percent: resources?.diskPercent,
    bytes_stored: figures?.bytes_stored,
  });
