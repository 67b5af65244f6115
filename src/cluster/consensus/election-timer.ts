/**
 * Decides when a node campaigns: at its election timeout, immediately (staggered by rank) when its
 * link to the leader is gone, and again as soon as a refusal allows a retry.
 */

import type { Ms } from '#base/brand.ts';
import type { StateReason } from '#base/wording/election-text.ts';
import { rankTimeoutOf, vetoWakeMs } from './ballot.ts';
import { startPreVote, tally } from './election.ts';
import { onLeaderLost } from './forward.ts';
import { campaignDelayReason } from './leader-fitness.ts';
import { goneAtMs } from './links.ts';
import { isVoter } from './quorum.ts';
import { waitsForBetter } from './resignation.ts';
import {
  cannotLead,
  pauseMs,
  type RaftState,
  rankPositionOf,
  resetElectionTimer,
} from './state.ts';
import { setState } from './state-changes.ts';

const never = Number.POSITIVE_INFINITY;

/** When this node campaigns because its link to the leader closed, staggered by rank. */
export function fastPathAtMs(core: RaftState): Ms {
  if (!core.leader || core.leader !== core.election.heard) return never;
  // Already tried, and blocked by this node's own promise to another leader.
  if (core.election.retryAtMs < never) return never;
  // This runs after every event and the link is usually open, so do the cheap check first.
  const gone = goneAtMs(core.links, core.leader, core.rttMs);
  if (gone === null || cannotLead(core) || campaignDelayReason(core)) return never;
  return gone + rankPositionOf(core, core.leader) * pauseMs(core);
}

export function electionWakeMs(core: RaftState): Ms {
  if (core.lead) return never;
  const { deadlineMs, retryAtMs, campaign } = core.election;
  const veto = campaign ? vetoWakeMs(campaign, rankTimeoutOf(core)) : never;
  return Math.min(deadlineMs, retryAtMs, veto, fastPathAtMs(core));
}

export function tickElection(core: RaftState): void {
  if (core.lead) return;
  const nowMs = core.now.monoMs;
  const { deadlineMs, retryAtMs, campaign } = core.election;
  if (fastPathAtMs(core) <= nowMs) {
    startPreVote(core, 'leader-link-gone');
    return;
  }
  if (nowMs >= deadlineMs) {
    const wasLeader = core.leader;
    resetElectionTimer(core);
    if (wasLeader) loseLeader(core, 'election-timeout');
    if (waitsForBetter(core)) return;
    startPreVote(core, 'election-timeout');
    return;
  }
  if (nowMs >= retryAtMs) {
    startPreVote(core, 'retry');
    return;
  }
  if (campaign && campaign.vetoes.size > 0) tally(core);
}

function loseLeader(core: RaftState, reason: StateReason): void {
  onLeaderLost(core);
  const state = isVoter(core.log.configuration, core.id) ? 'follower' : 'learner';
  setState(core, state, null, reason);
}
