/**
 * Builds the overview and real-time documents of the compatibility API from one snapshot of the
 * agent's state.
 */

import { plural } from '#base/words.ts';
import type { DaemonView } from '#daemons/api.ts';
import { holdersOf, listeningPorts } from '#daemons/port-table.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import type { IndexTotals } from '#search/api.ts';
import type { Alert, Backend, Cluster, Overview, Realtime } from './answer-types.ts';
import { asOf, backendOf, isResponsive, statusOf } from './backends.ts';
import { type BackendName, backendNames, type CompatDeps } from './names.ts';

export interface Snapshot {
  readonly page: StatusPage;
  readonly at: string;
  readonly backends: Readonly<Record<BackendName, Backend>>;
  /** The cluster service, for the parts that are about it alone. */
  readonly service: DaemonView;
}

const count = (value: unknown): number =>
  typeof value === 'number' && Number.isFinite(value) && value > 0 ? Math.floor(value) : 0;

/** The count is a figure; its `cluster_peers` may be the list of them. */
const peerCountOf = (view: DaemonView): number => count(view.finding?.facts.peer_count);

export function clusterOverviewOf(view: DaemonView): Cluster {
  const running = statusOf(view) === 'running';
  const listening = listeningPorts();
  const port = (name: string, usual: number) => {
    const ours = running && name in view.ports;
    return holdersOf(view.ports[name] ?? usual, listening, ours ? view.pid : null);
  };
  return {
    running,
    api_responsive: isResponsive(view),
    pid: view.pid,
    version: running ? (view.finding?.version ?? null) : null,
    peer_count: running ? peerCountOf(view) : 0,
    port_status: {
      api: port('api', 9094),
      proxy: port('proxy', 9095),
      cluster: port('cluster', 9096),
    },
    config_valid: view.mode !== 'off' && view.lastFailure?.cause !== 'bad-config',
    last_check: asOf(view),
    errors: [
      ...(view.checkError === null ? [] : [view.checkError]),
      ...(view.lastFailure === null ? [] : [view.lastFailure.detail]),
    ],
  };
}

export async function takeSnapshot(deps: CompatDeps): Promise<Snapshot> {
  const page = await deps.status();
  const at = new Date().toISOString();
  const backends = Object.fromEntries(
    backendNames.map((name) => [name, backendOf(name, deps, page, at)]),
  ) as Record<BackendName, Backend>;
  return { page, at, backends, service: deps.daemons.one('ipfs_cluster_service').view() };
}

export const isConfigured = ({ status }: Backend): boolean => status !== 'not_configured';

/**
 * The share of healthy backends among those that this node is set up for: healthy from 80 %,
 * degraded from 60 %. A running backend that has no score yet counts neither way.
 */
export function tallyOf(backends: Snapshot['backends']) {
  const counted = Object.values(backends).filter(isConfigured);
  const having = (health: Backend['health']) =>
    counted.filter((backend) => backend.health === health).length;
  const total = counted.length;
  const healthy = having('healthy');
  const unscored = counted.filter((one) => one.health === 'unknown' && one.status === 'running');
  const judged = total - unscored.length;
  const percentage = judged === 0 ? 100 : (100 * healthy) / judged;
  const health = percentage >= 80 ? 'healthy' : percentage >= 60 ? 'degraded' : 'unhealthy';
  return {
    total,
    healthy,
    degraded: having('degraded'),
    unhealthy: having('unhealthy') + having('unknown') - unscored.length,
    percentage,
    health,
  } as const;
}

function alertsOf({ backends, page, at }: Snapshot): Alert[] {
  const alerts: Alert[] = [];
  const add = (type: string, severity: Alert['severity'], message: string) =>
    alerts.push({ type, message, timestamp: at, severity });
  for (const backend of Object.values(backends).filter(isConfigured)) {
    const { name, health, status, status_message: message } = backend;
    if (health === 'unhealthy') add('backend_unhealthy', 'critical', `${name}: ${message}`);
    else if (health === 'degraded') add('backend_degraded', 'warning', `${name}: ${message}`);
    if (backend === backends.ipfs_cluster && status !== 'running')
      add('cluster_stopped', 'critical', `${name} does not run: ${message}`);
  }
  const { underReplicated = 0, overReplicated = 0 } = page.replication ?? {};
  if (underReplicated > 0)
    add(
      'under_replicated',
      'warning',
      `${plural(underReplicated, 'pin has', 'pins have')} too few copies`,
    );
  if (overReplicated > 0)
    add(
      'over_replicated',
      'info',
      `${plural(overReplicated, 'pin has', 'pins have')} too many copies`,
    );
  return alerts;
}

/** Only the leader knows all copies; until it has reported, every figure is null. */
function pinFigures(
  told: StatusPage['replication'],
): Omit<Overview['replication'], 'backend_usage'> {
  if (told === null) {
    const counts = { total_pins: null, under_replicated: null, over_replicated: null };
    return { ...counts, healthy_pins: null, replication_efficiency: null };
  }
  const { pins, underReplicated, overReplicated } = told;
  return {
    total_pins: pins,
    under_replicated: underReplicated,
    over_replicated: overReplicated,
    healthy_pins: Math.max(0, pins - underReplicated - overReplicated),
    replication_efficiency: pins === 0 ? 1 : (pins - underReplicated) / pins,
  };
}

function replicationOf({ page, backends }: Snapshot): Overview['replication'] {
  const usage = Object.entries(backends)
    .filter(([, backend]) => isConfigured(backend))
    .map(([name, { detailed_info: info }]) => [name, { pins: info.pins_count ?? info.pin_count }]);
  return { ...pinFigures(page.replication), backend_usage: Object.fromEntries(usage) };
}

function replicationStatus({ under_replicated: short }: Overview['replication']): string {
  if (short === null) return 'unknown';
  return short > 0 ? 'under_replicated' : 'ok';
}

const clusterPeersOf = ({ service }: Snapshot): number =>
  statusOf(service) === 'running' ? peerCountOf(service) : 0;

/** A node without a search index knows only the number of rows. */
function searchSections({ page, at }: Snapshot, totals: IndexTotals | null) {
  const { embeddings = 0, knowledge_graph: rows = 0 } = page.index;
  const { nodes = rows, edges = rows === 0 ? 0 : null } = totals?.graph ?? {};
  const state = { status: 'available', last_updated: at };
  return {
    vector_index: {
      total_collections: totals?.collections.length ?? Math.min(1, embeddings),
      total_vectors: totals?.collections.reduce((sum, one) => sum + one.vectors, 0) ?? embeddings,
      index_size_mb: totals === null ? null : totals.bytes / 1e6,
      ...state,
    },
    knowledge_graph: {
      total_entities: nodes,
      total_relationships: edges,
      graph_size: nodes + (edges ?? 0),
      ...state,
    },
  };
}

export function overviewOf(snapshot: Snapshot, totals: IndexTotals | null): Overview {
  const { page, backends, at, service } = snapshot;
  const tally = tallyOf(backends);
  const alerts = alertsOf(snapshot);
  const replication = replicationOf(snapshot);
  const search = searchSections(snapshot, totals);
  const { libp2p } = backends;
  const peers = count(libp2p.detailed_info.total_peers);
  return {
    timestamp: at,
    overall_health: tally.health,
    backends,
    cluster: clusterOverviewOf(service),
    libp2p: {
      status: libp2p.status,
      health: libp2p.health,
      peer_count: peers,
      connected_peers: count(libp2p.detailed_info.connected_peers),
      discovery_active: libp2p.detailed_info.discovery_active === true,
    },
    vfs: { status: 'unavailable' },
    ...search,
    pinsets: {
      total_pins: replication.total_pins,
      storage_backends: Object.entries(backends)
        .filter(([name, backend]) => name !== 'libp2p' && isConfigured(backend))
        .map(([name]) => name),
      replication_status: replicationStatus(replication),
      status: page.replication === null ? 'unknown' : 'available',
      last_updated: page.replication === null ? null : at,
    },
    replication,
    metrics: {
      health_percentage: tally.percentage,
      healthy_backends: tally.healthy,
      total_backends: tally.total,
      cluster_peers: clusterPeersOf(snapshot),
      libp2p_peers: peers,
      vector_collections: search.vector_index.total_collections,
      kg_entities: search.knowledge_graph.total_entities,
      total_pins: replication.total_pins,
      replication_efficiency: replication.replication_efficiency,
      under_replicated_pins: replication.under_replicated,
      alerts_count: alerts.length,
    },
    alerts,
  };
}

/** A daemon's `detailed_info` has all of these fields, also while it is down. */
const section = <Section>(
  backend: Backend,
  names: readonly (keyof Section & keyof Backend['detailed_info'])[],
) =>
  ({
    status: backend.status,
    health: backend.health,
    ...Object.fromEntries(names.map((name) => [name, backend.detailed_info[name] ?? null])),
    last_check: backend.last_check,
  }) as Section;

export function realtimeOf(snapshot: Snapshot, deps: CompatDeps): Realtime {
  const { backends, at } = snapshot;
  const tally = tallyOf(backends);
  const used = deps.resources();
  const busiest = Math.max(used?.cpuPercent ?? 0, used?.memoryPercent ?? 0);
  const peers = count(backends.libp2p.detailed_info.total_peers);
  const connected = count(backends.libp2p.detailed_info.connected_peers);
  const clusterPeers = clusterPeersOf(snapshot);
  const systemHealth = 100 - busiest;
  return {
    timestamp: at,
    system: {
      cpu_percent: used?.cpuPercent ?? null,
      memory_percent: used?.memoryPercent ?? null,
      disk_usage: used?.diskPercent ?? null,
      load_average: used?.load ?? [0, 0, 0],
    },
    backends: {
      total: tally.total,
      healthy: tally.healthy,
      degraded: tally.degraded,
      unhealthy: tally.unhealthy,
      details: Object.fromEntries(
        Object.entries(backends).map(([name, { status, health }]) => [name, { status, health }]),
      ),
    },
    network: {
      cluster_peers: clusterPeers,
      libp2p_peers: peers,
      libp2p_connected: connected,
    },
    performance: {
      health_score: tally.percentage,
      network_connectivity: clusterPeers + connected,
      system_health: systemHealth,
      overall_score: (tally.percentage + systemHealth) / 2,
    },
    lotus: section<Realtime['lotus']>(backends.lotus, [
      'version',
      'sync_status',
      'chain_height',
      'peers_count',
      'wallet_balance',
    ]),
    cluster_follow: section<Realtime['cluster_follow']>(backends.ipfs_cluster_follow, [
      'api_port',
      'api_reachable',
      'connection_status',
      'cluster_name',
    ]),
  };
}
