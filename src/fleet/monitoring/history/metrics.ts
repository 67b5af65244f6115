/** The figures that the history keeps, and its limits. */
import type { Ms } from '#base/brand.ts';

export const sampleMs: Ms = 10_000;

export interface Metric {
  readonly name: string;
  readonly unit: string;
  readonly description: string;
  /** Whether a node also keeps it for the other members. */
  readonly perMember: boolean;
  /** How the samples of one step become a point. */
  readonly aggregation: 'mean' | 'max';
}

const metric = (name: string, unit: string, description: string, perMember = false): Metric => ({
  name,
  unit,
  description,
  perMember,
  aggregation: unit === 'percent' || unit === 'score' ? 'mean' : 'max',
});

export const historyMetrics: readonly Metric[] = [
  metric('health_score', 'score', 'Health score, 0 to 100', true),
  metric('cpu_percent', 'percent', 'Processor use of the machine', true),
  metric('memory_percent', 'percent', 'Memory use of the machine', true),
  metric('disk_percent', 'percent', 'Use of the disk that holds the data folder', true),
  metric('bytes_stored', 'bytes', 'Content stored on the node', true),
  metric('bytes_free', 'bytes', 'Room for more content on the node'),
  metric('pins', 'pins', 'Pins of the cluster'),
  metric('under_replicated', 'pins', 'Pins below their minimum of copies'),
  metric('term', 'count', 'Election term'),
  metric('leader_term', 'count', 'Election term, while the node has a working leader'),
  metric('members_failed', 'count', 'Members that have failed'),
  metric('alerts_firing', 'count', 'Alerts that fire'),
  metric('daemon_restarts', 'count', 'Restarts of all daemons since the agent started'),
  metric('kubo_peers', 'count', 'Peers of kubo'),
  metric('kubo_pins', 'pins', 'Pins of kubo'),
  metric('kubo_repo_bytes', 'bytes', "Size of kubo's repository"),
  metric('cluster_peers', 'count', 'Peers of ipfs-cluster-service'),
  metric('cluster_pins', 'pins', 'Pins of ipfs-cluster-service'),
  metric('follower_pins', 'pins', 'Pins of ipfs-cluster-follow'),
  metric('follower_pins_missing', 'pins', 'Pins that ipfs-cluster-follow still lacks'),
  metric('lotus_height', 'epochs', 'Chain height of the Filecoin node'),
  metric('lotus_epochs_behind', 'epochs', 'Distance of the Filecoin node from the chain head'),
  metric('lotus_peers', 'count', 'Peers of the Filecoin node'),
];

/** Values by metric. */
export type Figures = Readonly<Record<string, number>>;

export interface Sample {
  readonly atMs: Ms;
  /** By member name. This node's own figures are under the empty name. */
  readonly nodes: Readonly<Record<string, Figures>>;
}
