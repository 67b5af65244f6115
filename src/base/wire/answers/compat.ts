/** The answers of the compatibility API. */
import { z } from 'zod';
import { Health as health } from './cluster.ts';
import { flag, foreignJson, int, number, scalar, text, texts } from './parts.ts';

const time = text.regex(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
const status = z.enum(['stopped', 'running', 'error', 'not_configured', 'unknown']);
const count = int.min(0);

const portStatus = z.object({
  port: int,
  in_use: flag,
  processes: z.array(z.object({ pid: int, name: text, cmdline: text })),
});

const someText = text.nullish();
const someNumber = number.nullish();
const someFlag = flag.optional();

/** Each backend has the fields up to `restart_cooldown_remaining`, and some of the others. */
export const CompatBackendInfo = z.object({
  auto_healed: flag,
  heal_action: text.nullable(),
  heal_timestamp: time.nullable(),
  last_restart_attempt: time.nullable(),
  restart_cooldown_remaining: number.min(0),
  // Every daemon.
  binary_available: someFlag,
  process_running: someFlag,
  running: someFlag,
  auto_heal: someFlag,
  mode: someText,
  state: someText,
  desired: someText,
  version: someText,
  peer_id: someText,
  api_address: someText,
  pid: someNumber,
  peer_count: someNumber,
  pins_count: someNumber,
  probe_ms: someNumber,
  problems: z.array(z.object({ code: text, text })).optional(),
  notes: texts.optional(),
  // kubo.
  repo_size: someNumber,
  repo_objects: someNumber,
  storage_max: someNumber,
  bandwidth_in: someNumber,
  bandwidth_out: someNumber,
  counted_seconds_ago: someNumber,
  counted_at: someText,
  call_ms: someNumber,
  datastore_type: someText,
  gateway_address: someText,
  config_profile: someText,
  agents_repo: someFlag,
  private_network: someFlag,
  // ipfs-cluster.
  cluster_id: someText,
  cluster_name: someText,
  consensus: someText,
  proxy_address: someText,
  connection_status: someText,
  bootstrap_peer: someText,
  pins_pinned: someNumber,
  pin_count: someNumber,
  allocations: someNumber,
  api_port: someNumber,
  proxy_port: someNumber,
  cluster_port: someNumber,
  api_reachable: someFlag,
  api_responsive: someFlag,
  leader_connected: someFlag,
  config_valid: someFlag,
  addresses: texts.optional(),
  trusted_peers: texts.optional(),
  errors: texts.optional(),
  cluster_peers: z.union([count, text]).optional(),
  port_status: z.record(text, portStatus).optional(),
  pinset: z
    .object({
      expected: count.nullable(),
      pinned: count.nullable(),
      missing: count.nullable(),
      in_sync: flag,
      last_synced: time.nullable(),
    })
    .optional(),
  // Lotus.
  commit: someText,
  sync_status: someText,
  phase: someText,
  wallet_balance: someText,
  network: someText,
  node_type: someText,
  chain_height: someNumber,
  head_age_s: someNumber,
  epochs_behind: someNumber,
  bandwidth_in_bytes: someNumber,
  bandwidth_out_bytes: someNumber,
  peers_count: z.union([count, z.literal('unavailable')]).optional(),
  wallets: z.array(z.object({ address: text, balance: text, default: flag })).optional(),
  // The embedded store.
  bytes_stored: someNumber,
  bytes_free: someNumber,
  // The mesh.
  total_peers: someNumber,
  connected_peers: someNumber,
  bootstrap_peers: someNumber,
  files_accessible: someNumber,
  pins_accessible: someNumber,
  total_bytes_sent: someNumber,
  total_bytes_received: someNumber,
  connectivity_ratio: someNumber,
  discovery_active: someFlag,
  host_active: someFlag,
  protocols: texts.optional(),
  listen_addresses: texts.optional(),
  connectivity_issues: texts.optional(),
  peer_sources: z.object({ members: count, discovered: count }).optional(),
});

export const CompatBackend = z.object({
  name: text,
  status,
  health,
  score: int.min(0).max(100).nullable(),
  status_message: text,
  daemon_pid: int.nullable(),
  port: int.nullable(),
  last_check: time.nullable(),
  detailed_info: CompatBackendInfo,
  metrics: z.object({
    restarts: count.optional(),
    failures: count.optional(),
    connectivity: z.object({ network_health_score: int.nullable() }).optional(),
  }),
  errors: z.array(z.object({ timestamp: time, error: text })),
});

export const CompatCluster = z.object({
  running: flag,
  api_responsive: flag,
  pid: int.nullable(),
  version: text.nullable(),
  peer_count: count,
  port_status: z.object({ api: portStatus, proxy: portStatus, cluster: portStatus }),
  config_valid: flag,
  last_check: time.nullable(),
  errors: texts,
});

const alert = z.object({
  type: text,
  message: text,
  timestamp: time,
  severity: z.enum(['info', 'warning', 'critical']),
});

const overview = z.object({
  timestamp: time,
  overall_health: health,
  backends: z.record(text, CompatBackend),
  cluster: CompatCluster,
  libp2p: z.object({
    status,
    health,
    peer_count: count,
    connected_peers: count,
    discovery_active: flag,
  }),
  vfs: z.object({ status: z.literal('unavailable') }),
  vector_index: z.object({
    total_collections: count,
    total_vectors: count,
    index_size_mb: number.nullable(),
    status: text,
    last_updated: time.nullable(),
  }),
  knowledge_graph: z.object({
    total_entities: count,
    total_relationships: count.nullable(),
    graph_size: count,
    status: text,
    last_updated: time.nullable(),
  }),
  pinsets: z.object({
    total_pins: count.nullable(),
    storage_backends: texts,
    replication_status: text,
    status: text,
    last_updated: time.nullable(),
  }),
  replication: z.object({
    total_pins: count.nullable(),
    under_replicated: count.nullable(),
    over_replicated: count.nullable(),
    healthy_pins: count.nullable(),
    replication_efficiency: number.nullable(),
    backend_usage: z.record(text, z.object({ pins: count.nullish() })),
  }),
  metrics: z.object({
    health_percentage: number,
    healthy_backends: count,
    total_backends: count,
    cluster_peers: count,
    libp2p_peers: count,
    vector_collections: count,
    kg_entities: count,
    total_pins: count.nullable(),
    replication_efficiency: number.nullable(),
    under_replicated_pins: count.nullable(),
    alerts_count: count,
  }),
  alerts: z.array(alert),
});

const lotusSection = z.object({
  status,
  health,
  version: text,
  sync_status: z.enum(['synced', 'syncing', 'checking', 'error', 'unavailable']),
  chain_height: count,
  peers_count: z.union([count, z.literal('unavailable')]),
  wallet_balance: text,
  last_check: time.nullable(),
});
const followSection = z.object({
  status,
  health,
  api_port: int.nullable(),
  api_reachable: flag,
  connection_status: z.enum(['connected', 'disconnected', 'unknown']),
  cluster_name: text.nullable(),
  last_check: time.nullable(),
});

const realtime = z.object({
  timestamp: time,
  system: z.object({
    cpu_percent: number.nullable(),
    memory_percent: number.nullable(),
    disk_usage: number.nullable(),
    load_average: z.array(number).length(3),
  }),
  backends: z.object({
    total: count,
    healthy: count,
    degraded: count,
    unhealthy: count,
    details: z.record(text, z.object({ status, health })),
  }),
  network: z.object({ cluster_peers: count, libp2p_peers: count, libp2p_connected: count }),
  performance: z.object({
    health_score: number,
    network_connectivity: count,
    system_health: number,
    overall_score: number,
  }),
  lotus: lotusSection,
  cluster_follow: followSection,
});

const healthCheck = z.object({
  success: flag,
  timestamp: time,
  results: z.record(text, CompatBackend),
  metrics: z
    .object({
      check_duration: number.min(0),
      backends_checked: count,
      healthy_count: count,
      timestamp: time,
    })
    .optional(),
  error: text.optional(),
});

/** ipfs-cluster's own JSON is passed on whole. These are its main fields. */
export const ClusterPeer = z.looseObject({
  id: text.optional(),
  peername: text.optional(),
  version: text.optional(),
  addresses: texts.nullish(),
  cluster_peers: texts.nullish(),
  error: text.optional(),
});
export const ClusterPin = z.looseObject({
  cid: text.optional(),
  name: text.optional(),
  allocations: texts.nullish(),
  peer_map: z.record(text, z.looseObject({ peername: text, status: text })).optional(),
});

const started = z.object({
  success: flag,
  status: text,
  pid: int.nullable(),
  api_responsive: flag,
  errors: texts,
  bootstrap_peer: scalar.nullish(),
  leader_connected: flag.optional(),
});
const stopped = z.object({
  success: flag,
  status: text,
  processes_stopped: z.array(z.object({ pid: int, method: text })),
  errors: texts,
});
const daemonState = z.object({
  running: flag,
  pid: int.nullable(),
  state: text,
  api_responsive: flag,
  version: text.nullable(),
  process_count: count,
  last_check: time.nullable(),
  errors: texts,
});

const actionAnswer = z.object({
  success: flag,
  daemon_name: text.optional(),
  action: text,
  timestamp: time,
  details: z.union([
    started,
    stopped,
    z.object({ success: flag, stop_result: stopped, start_result: started }),
    z.object({ success: flag, redialled: count, asked: count, rejoined: count }),
    z.object({ peers: z.array(ClusterPeer) }),
    CompatCluster,
    daemonState,
  ]),
  error: text.optional(),
});

const logs = z.object({
  logs: z.array(
    z.object({
      id: text,
      timestamp: time.nullable(),
      backend: text,
      level: text,
      message: text,
      extra: foreignJson.describe("An event's data, as in /v1/events; empty for a daemon's line"),
      formatted_time: text,
      formatted_date: text,
    }),
  ),
});

/** The envelope of every answer under /api/dashboard. */
const enveloped = <T extends z.ZodType>(data: T) => z.object({ success: flag, data });

export const CompatOverview = enveloped(overview);
export const CompatRealtimeMetrics = enveloped(realtime);
export const CompatBackendStatus = enveloped(CompatBackend);
export const CompatLogs = enveloped(logs);
export const CompatHealthCheck = enveloped(healthCheck);
export const CompatAction = enveloped(actionAnswer);

const read = {
  success: flag,
  last_check: time.nullable().describe('When the daemon returned this'),
  error: text.optional().describe('Why there is nothing newer'),
};
export const CompatClusterStatus = enveloped(ClusterPeer.extend(read));
export const CompatClusterPeers = enveloped(z.object({ ...read, peers: z.array(ClusterPeer) }));
export const CompatClusterPins = enveloped(
  z.object({ ...read, pins: z.array(ClusterPin), total: count, next_offset: count.nullable() }),
);

const outcome = { success: flag, errors: texts };
const files = { service_config: foreignJson.nullable(), identity_config: foreignJson.nullable() };
export const CompatClusterConfig = enveloped(
  z.object({ ...outcome, config_exists: flag, ...files }),
);
export const CompatClusterConfigUpdate = enveloped(
  z.object({
    ...outcome,
    config_updated: flag,
    updated_config: foreignJson,
    restart_required: flag,
  }),
);
export const CompatClusterConfigCreation = enveloped(
  z.object({ ...outcome, config_created: flag, identity_created: flag, ...files }),
);

const inner = z.object({
  success: flag,
  operation: text,
  correlation_id: text,
  timestamp: number,
  process_running: flag,
  process_count: count,
  detailed_status: text.optional(),
  detailed_status_error: text.optional(),
  detailed_status_failed: z.literal(true).optional(),
  socket_exists: flag.optional(),
});
export const CompatDaemon = z.object({
  running: flag,
  type: text,
  process_count: count,
  required: flag,
  details: inner,
  pid: int.nullable().optional(),
  api_ready: flag.optional(),
  error: text.optional(),
});
const overall = z.enum(['running', 'stopped', 'error']);
const daemonMap = z.record(text, CompatDaemon);

export const CompatDaemonStatus = z.object({
  success: flag,
  operation: text,
  operation_id: text.regex(/^\d+$/),
  overall_status: overall,
  daemons: daemonMap,
  daemon_status: z.object({ overall, daemons: daemonMap }),
  status_code: z.union([z.literal(200), z.literal(500)]),
  role: text,
  duration_ms: number.min(0),
  daemon_type: text.optional(),
  running: flag.optional(),
  daemon_info: CompatDaemon.optional(),
  running_count: count.optional(),
  daemon_count: count.optional(),
  error: text.optional(),
  error_type: text.optional(),
});
