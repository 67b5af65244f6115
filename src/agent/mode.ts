/**
 * Whether this node can decide anything with the others now, and if not, why: one word that probes
 * and scripts switch on. Degraded means: reads, supervision and content go on, nothing new is
 * decided. What isn't known for certain counts as degraded, never as normal.
 */
import type { PeerId } from '../base/brand.ts';
import type { Configuration } from '../consensus/api.ts';
import { spareVoters } from '../health/failure-tolerance.ts';
import type { MemberState } from '../health/rules/watched-member.ts';

/**
 * `store-failed`: its disk refuses writes, or its folder is gone. `corrupt`: its log contradicts a
 * leader's.
 * `identity-clash`: another machine runs with its key, so it votes no more.
 * `version`: its program is too old for what the log holds, and applies no further.
 * `not-joined`: it belongs to no configuration yet. `no-quorum`: fewer voters take part than
 * decide. `no-leader`: enough do, an election is under way or waits. `leader-unheard`: the leader
 * that is known has said nothing for longer than an election takes. `unknown`: it could not be
 * found out.
 */
export type DegradedReason =
  | 'store-failed'
  | 'corrupt'
  | 'identity-clash'
  | 'version'
  | 'not-joined'
  | 'no-quorum'
  | 'no-leader'
  | 'leader-unheard'
  | 'unknown';

export type Mode =
  | { readonly mode: 'normal'; readonly degradedReason: null }
  | { readonly mode: 'degraded'; readonly degradedReason: DegradedReason };

/** For these reasons a node takes nothing in any more before a new start. */
const still: readonly (DegradedReason | null)[] = [
  'store-failed',
  'corrupt',
  'identity-clash',
  'version',
];
export const standsStill = ({ degradedReason }: Mode): boolean => still.includes(degradedReason);

export interface ModeInput {
  readonly self: PeerId;
  readonly configuration: Configuration;
  readonly leader: PeerId | null;
  /** Why consensus says that this node can't lead. */
  readonly cannotLeadReason: string | null;
  /** Age of the leader's last word, ms; null: never heard. */
  readonly staleMs: number | null;
  /** A leader that is silent for longer than this is lost. */
  readonly silentMsMax: number;
  readonly livenessOf: (peer: PeerId) => MemberState;
  /** By its own word it takes part in no decision, although it answers heartbeats. */
  readonly isMute: (peer: PeerId) => boolean;
}

const degraded = (degradedReason: DegradedReason): Mode => ({ mode: 'degraded', degradedReason });

/** Enough voters are alive and take part, as far as this node knows. */
const canDecide = ({ configuration, livenessOf, isMute }: ModeInput): boolean =>
  spareVoters(configuration, (peer) => livenessOf(peer) === 'alive' && !isMute(peer)) >= 0;

function reasonOf(input: ModeInput): DegradedReason | null {
  const { configuration, leader, cannotLeadReason, staleMs } = input;
  if (cannotLeadReason === 'store-failed') return 'store-failed';
  if (cannotLeadReason === 'corrupt') return 'corrupt';
  if (cannotLeadReason === 'identity-clash') return 'identity-clash';
  if (cannotLeadReason === 'version') return 'version';
  if (!configuration.members.some(({ peerId }) => peerId === input.self)) return 'not-joined';
  if (leader !== null) {
    if (staleMs === null || staleMs > input.silentMsMax) return 'leader-unheard';
    // Who leads is answered by a majority. Mute voters keep it leading where nothing is committed.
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
    // Whatever it is, this node can't vouch for itself: the safe answer.
    return degraded('unknown');
  }
}
