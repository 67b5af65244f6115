/**
 * The gauges of `/metrics` that an operator alerts on: leader, quorum, log, members, pins and the
 * machine. All values come from memory, so a scrape sends no request. An unknown value has no
 * sample.
 */

import type { PeerId } from '#base/brand.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import { spareVoters } from '#cluster/prediction/electorate.ts';
import { outcomeOf } from '#cluster/prediction/outcome.ts';
import type { LeaderAnswer } from '#cluster/replica/leadership.ts';
import type { AgentMetrics } from '#cluster/telemetry/metrics.ts';
import type { ReplicationSummary } from '#replication/api.ts';
import { toleranceOf, type VotingInput, votingFactsOf } from './facts.ts';
import type { Mode } from './mode.ts';

export interface FigureSources {
  readonly leader: () => LeaderAnswer;
  readonly mode: () => Mode;
  readonly voting: () => VotingInput;
  readonly health: Pick<HealthWatch, 'of' | 'resources'>;
  readonly replication: () => ReplicationSummary | null;
}

const flag = (holds: boolean): number => (holds ? 1 : 0);

function reportVoters(metrics: AgentMetrics, voting: () => VotingInput): void {
  const counting = (): readonly PeerId[] => outcomeOf(votingFactsOf(voting()), []).voting;
  const spare = (): number => {
    const peers = counting();
    return spareVoters(voting().consensus.configuration, (peer) => peers.includes(peer));
  };
  metrics.gauge('voters', 'Voters of the cluster', () => {
    return voting().consensus.configuration.voters.length;
  });
  metrics.gauge('voters_reachable', 'Voters that take part in decisions, as seen here', () => {
    const peers = counting();
    return voting().consensus.configuration.voters.filter((peer) => peers.includes(peer)).length;
  });
  metrics.gauge('has_quorum', '1 if a majority of the voters takes part, else 0', () =>
    flag(spare() >= 0),
  );
  metrics.gauge(
    'failure_tolerance',
    'Voters that may still fail while a leader can be elected',
    () => toleranceOf(voting()),
  );
}

/** Gauges from the `figures` of this node's health record: name, figure and help. */
const figureGauges = [
  ['content_stored_bytes', 'bytes_stored', 'Content stored on this node'],
  ['content_free_bytes', 'bytes_free', 'Room for more content on this node'],
  ['certificate_expiry_timestamp_seconds', 'certificate_expires', 'End of its certificate'],
  ['lotus_epochs_behind', 'lotus_epochs_behind', 'Distance of the Filecoin node from the head'],
  ['follower_pins_missing', 'follower_pins_missing', 'Pins that ipfs-cluster-follow still lacks'],
  ['follower_connected', 'follower_connected', '1 if ipfs-cluster-follow has a trusted peer'],
] as const;

function reportMachine(metrics: AgentMetrics, { health, voting }: FigureSources): void {
  for (const part of ['cpu', 'memory', 'disk'] as const)
    metrics.gauge(`${part}_used_ratio`, `Use of the machine's ${part}, 0 to 1`, () => {
      const percent = health.resources()?.[`${part}Percent`] ?? null;
      return percent === null ? null : Math.round(percent * 10) / 1000;
    });
  const figures = () => health.of(voting().directory.self).record?.figures;
  for (const [name, figure, help] of figureGauges)
    metrics.gauge(name, help, () => figures()?.[figure] ?? null);
}

export function reportClusterMetrics(metrics: AgentMetrics, sources: FigureSources): void {
  const { leader, mode, voting, health, replication } = sources;
  metrics.gauge('has_leader', '1 if this node knows a leader and hears from it, else 0', () =>
    flag(leader().leader !== null && mode().degradedReason !== 'leader-unheard'),
  );
  metrics.gauge(
    'is_leader',
    '1 if this node is the acting leader (as in GET /leader), else 0',
    () => flag(leader().acting),
  );
  const log = () => voting().consensus;
  metrics.gauge('term', 'Term of the election', () => log().term);
  metrics.gauge('log_commit_index', 'Newest log entry known as committed', () => log().commitIndex);
  metrics.gauge('log_applied_index', 'Newest log entry applied here', () => log().appliedIndex);
  reportVoters(metrics, voting);
  reportMachine(metrics, sources);
  metrics.gauges('members', 'Members by state, as seen here', 'state', () => {
    const counts = { alive: 0, suspect: 0, failed: 0, left: 0 };
    for (const { peerId } of voting().consensus.configuration.members)
      counts[health.of(peerId).state] += 1;
    return counts;
  });
  metrics.gauge('pins', 'Pins of the cluster', () => replication()?.pins ?? null);
  metrics.gauge('pins_under_replicated', 'Pins with fewer copies than their minimum', () => {
    return replication()?.underReplicated ?? null;
  });
  metrics.gauge('disk_free_bytes', 'Free bytes of the disk that holds the data folder', () => {
    return health.resources()?.diskFreeBytes ?? null;
  });
}
