/**
 * Decides whether this node can currently commit with the others and, if not, gives one reason code
 * for probes and scripts. In degraded mode reads, daemon supervision and content transfers
 * continue, but nothing new is committed. An uncertain state counts as degraded, never as normal.
 */

import type { PeerId } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { degradedReasonText } from '#base/wording/health-text.ts';
import type { CodeOf } from '#base/wording/phrases.ts';
import type { Configuration } from '#cluster/consensus/api.ts';
import type { MemberState } from '#cluster/health/rules/watched-member.ts';
import { spareVoters } from '#cluster/prediction/electorate.ts';

/**
 * - `store-failed`: the disk refuses writes, or the data folder is gone.
 * - `corrupt`: the log contradicts a leader's.
 * - `identity-clash`: another machine runs with this node's key, so it has stopped voting.
 * - `version`: the program is too old for the log and has stopped applying it.
 * - `not-joined`: the node is not in any configuration yet, or was removed.
 * - `no-quorum`: fewer than a majority of the voters take part.
 * - `no-leader`: a majority takes part, and an election is running or pending.
 * - `leader-unheard`: the known leader has been silent for longer than an election takes.
 * - `unknown`: the mode could not be determined.
 */
export type DegradedReason = CodeOf<typeof degradedReasonText>;

export type Mode =
  | { readonly mode: 'normal'; readonly degradedReason: null }
  | { readonly mode: 'degraded'; readonly degradedReason: DegradedReason };

/** For these reasons a node accepts no more entries until it restarts. */
const still: readonly (DegradedReason | null)[] = [
  'store-failed',
  'corrupt',
  'identity-clash',
  'version',
];
export const standsStill = (mode: { readonly degradedReason: string | null }): boolean =>
  still.some((reason) => reason === mode.degradedReason);

/** Why this node has no leader that can commit; null if it has one. */
export function leaderlessReason({ degradedReason: why, unmet }: Readiness): string | null {
  const isLeaderless = why === 'no-quorum' || why === 'leader-unheard';
  return isLeaderless || unmet.includes('leader-known') ? (why ?? 'no-leader') : null;
}

export interface ModeInput {
  readonly self: PeerId;
  readonly configuration: Configuration;
  /** A voter has said so. The node's own configuration may still list it. */
  readonly isRemoved?: boolean;
  readonly leader: PeerId | null;
  /** The consensus core's reason why this node can't lead. */
  readonly cannotLeadReason: string | null;
  /** Age of the leader's last message; null if there was none. */
  readonly staleMs: number | null;
  /** A leader that is silent for longer than this is lost. */
  readonly silentMsMax: number;
  readonly livenessOf: (peer: PeerId) => MemberState;
  /** Whether the peer reports that it can't vote, although it answers heartbeats. */
  readonly isMute: (peer: PeerId) => boolean;
}

const degraded = (degradedReason: DegradedReason): Mode => ({ mode: 'degraded', degradedReason });

/** Whether a majority of the voters is alive and can vote, as far as this node knows. */
const canDecide = ({ configuration, livenessOf, isMute }: ModeInput): boolean =>
  spareVoters(configuration, (peer) => livenessOf(peer) === 'alive' && !isMute(peer)) >= 0;

function reasonOf(input: ModeInput): DegradedReason | null {
  const { configuration, leader, cannotLeadReason, staleMs } = input;
  const halt = still.find((reason) => reason === cannotLeadReason);
  if (halt) return halt;
  if (input.isRemoved) return 'not-joined';
  if (!configuration.members.some(({ peerId }) => peerId === input.self)) return 'not-joined';
  if (leader !== null) {
    if (staleMs === null || staleMs > input.silentMsMax) return 'leader-unheard';
    // Mute voters answer heartbeats, so they can keep a leader in office that commits nothing.
    const voters = [...configuration.voters, ...(configuration.outgoing ?? [])];
    return voters.some(input.isMute) && !canDecide(input) ? 'no-quorum' : null;
  }
  return canDecide(input) ? 'no-leader' : 'no-quorum';
}

export function modeOf(input: ModeInput): Mode {
  try {
    const reason = reasonOf(input);
    return reason === null ? { mode: 'normal', degradedReason: null } : degraded(reason);
  } catch {
    // Whatever went wrong, degraded is the safe answer.
    return degraded('unknown');
  }
}

export type Readiness = Answer<'Readiness'>;
