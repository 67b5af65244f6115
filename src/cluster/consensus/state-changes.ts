/** Makes this node a follower or a learner, and ends what it did as a candidate or the leader. */
import { assert } from '#base/assert.ts';
import type { PeerId, Term } from '#base/brand.ts';
import type { StateReason } from '#base/wording/election-text.ts';
import { enterTerm } from './advance-vote.ts';
import type { NodeState } from './api.ts';
import { reportBallot } from './ballot.ts';
import { noteLeadershipEnded } from './challenge.ts';
import { abandonOwn } from './forward.ts';
import { wholeAt } from './freshness.ts';
import { isVoter } from './quorum.ts';
import { abandonOwnReads, parts } from './read-index.ts';
import { header, type RaftState, resetElectionTimer, send } from './state.ts';

export function setState(
  core: RaftState,
  state: NodeState,
  leader: PeerId | null,
  reason: StateReason,
): void {
  if (core.state === state && core.leader === leader) return;
  if (core.leader && !leader) {
    core.election.lostAtMs = core.now.monoMs;
    if (core.leader !== core.id) core.election.lostLeader = core.leader;
  }
  if (leader) {
    core.election.lostLeader = null;
    core.election.attempts = 0;
  }
  core.state = state;
  core.leader = leader;
  core.out.facts.push({ type: 'state-changed', state, term: core.hard.term, leader, reason });
}

/** Follows `leader` (null if unknown) in `term`. A higher term is persisted. */
export function becomeFollower(
  core: RaftState,
  term: Term,
  leader: PeerId | null,
  reason: StateReason,
): void {
  assert(term >= core.hard.term, 'a node never follows an earlier term');
  const newTerm = term > core.hard.term;
  if (core.lead) releaseLeaderState(core);
  if (newTerm) enterTerm(core, term, { vote: null, settled: leader !== null });
  if (newTerm || leader !== core.leader) {
    endCampaign(core, false);
    // Whatever is committed is in the log of every later leader.
    core.matched = core.commit;
    core.election.suffix = null;
    core.learner.direct = null;
  }
  const state = isVoter(core.log.configuration, core.id) ? 'follower' : 'learner';
  setState(core, state, leader, reason);
  resetElectionTimer(core);
}

export function endCampaign(core: RaftState, won: boolean): void {
  const { campaign } = core.election;
  if (!campaign) return;
  core.election.campaign = null;
  reportBallot(core, campaign, won);
}

/** Steps down without a successor. The lease is dropped before anything else happens. */
export function stepDown(core: RaftState, reason: StateReason): void {
  if (core.lead) core.lead.leaseDropped = true;
  becomeFollower(core, core.hard.term, null, reason);
}

/**
 * Discards the leader state; the caller changes the node's state. Pending proposals and reads go
 * back to their origin, to be sent to the next leader. Their entries stay in the log and may still
 * commit, so no proposal is reported as failed.
 */
export function releaseLeaderState(core: RaftState): void {
  const { lead } = core;
  if (!lead) return;
  core.learner.wholeAt = wholeAt(core, core.now);
  core.lead = null;
  noteLeadershipEnded(core, lead);
  const reads = new Map<string, number[]>();
  for (const { origin } of lead.reads) {
    if (origin.from === null) continue;
    const ids = reads.get(origin.from);
    if (ids) ids.push(origin.id);
    else reads.set(origin.from, [origin.id]);
  }
  for (const [to, all] of reads)
    for (const ids of parts(all))
      send(core, to, { type: 'read-reply', ...header(core), ids, index: null });
  abandonOwn(core);
  abandonOwnReads(core);
}

/** Voter or learner: which one this node is follows from the configuration in force. */
export function refreshState(core: RaftState): void {
  if (core.state !== 'follower' && core.state !== 'learner' && core.state !== 'candidate') return;
  const voter = isVoter(core.log.configuration, core.id);
  if (!voter && core.state === 'candidate') endCampaign(core, false);
  if (core.state === 'candidate' && voter) return;
  if (!voter && core.state !== 'learner') resetElectionTimer(core);
  setState(core, voter ? 'follower' : 'learner', core.leader, 'configuration');
}
