/**
 * Answers pre-vote and vote requests. The decision depends on the candidate's certificate and log,
 * on this node's promises and, in a pre-vote only, on rank. It never depends on this node's view of
 * the configuration, because a promoted standby may not know of its promotion yet. A real vote that
 * is refused because of a promise changes nothing here, not even the term.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type {
  LeaseRelease,
  PreVote,
  Vote,
  VoteCode,
} from '#base/wire/cluster/consensus-message.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { castAdvanceVote, saveHardState } from './advance-vote.ts';
import { askPreVotes, noteFollowed, startPreVote } from './election.ts';
import { unfitReason } from './leader-fitness.ts';
import { leaseValid } from './lease.ts';
import { isGone, type LinkChange } from './links.ts';
import { cannotLead, certificateOf, header, pauseMs, type RaftState, rankOfPeer } from './state.ts';
import { becomeFollower } from './state-changes.ts';

/** Candidates that may wait for a corrected answer; there are at most 7 voters in each half. */
const earlyMax = 16;

/** Checks rights, lease and promises, which take precedence over term and log. */
function bound(
  core: RaftState,
  from: PeerId,
  shown: Certificate | null,
  release: LeaseRelease | null,
  kind: 'pre-vote' | 'vote',
): VoteCode | null {
  if (core.broken === 'corrupt') return 'corrupt';
  if (core.broken || !core.certificate.votes) return 'not-a-voter';
  const candidate = certificateOf(core, from, shown);
  if (!candidate?.votes || !candidate.leads) return 'not-a-candidate';
  const { monoMs } = core.now;
  const own = release && release.leader === core.id && release.term === core.hard.term;
  if (core.lead && leaseValid(core, core.now)) {
    // A pre-vote with our own consent is granted. A real vote is granted only to the target of our
    // transfer, and by then the lease is dropped anyway.
    if (!own || kind === 'vote') return 'leader';
  }
  for (const promise of core.promises.running(from, release, monoMs)) {
    if (!promise.leader) return 'promise';
    if (!isGone(core.links, promise.leader, core.rttMs, monoMs)) return 'promise';
  }
  return null;
}

interface Verdict {
  readonly code: VoteCode;
  readonly promiseMs: Ms;
}

function reply(core: RaftState, to: PeerId, asked: PreVote | Vote, verdict: Verdict): void {
  const { code, promiseMs } = verdict;
  const body = {
    ...header(core),
    asked: asked.term,
    granted: code === 'granted',
    code,
    rank: rankOfPeer(core, core.id),
    promiseMs,
    lastTerm: core.log.lastTerm,
    lastIndex: core.log.lastIndex,
    cannotLead: cannotLead(core) ?? unfitReason(core),
  };
  // The term and vote in a reply must be durable first. A pre-vote changes neither, unless the
  // leader consents: then the reply carries an advance vote.
  if (asked.type === 'pre-vote') {
    const answer = { type: 'pre-vote-reply', ...body, round: asked.round } as const;
    // Only the leader of this very term can vouch for the target's log.
    const vouched = answer.granted && asked.consent?.term === core.hard.term;
    const job = vouched ? castAdvanceVote(core, to, asked.term) : null;
    if (job === null) core.out.send(to, answer);
    else core.out.sendAfter(job, to, { ...answer, pledged: true });
  } else core.out.sendAfter(core.out.hardStateJob, to, { type: 'vote-reply', ...body });
}

/** A higher rank vetoes. An equal rank vetoes only if it is pre-voting and has the lower id. */
function vetoes(core: RaftState, from: PeerId, candidateRank: number): boolean {
  if (!core.election.mayVeto || cannotLead(core) || unfitReason(core) || core.lead) return false;
  const rank = rankOfPeer(core, core.id);
  if (rank > candidateRank) return true;
  const preVoting = core.election.campaign?.kind === 'pre-vote';
  return rank === candidateRank && preVoting && core.id < from;
}

export function onPreVote(
  core: RaftState,
  from: PeerId,
  message: PreVote,
  shown: Certificate | null,
): void {
  noteFollowed(core, from);
  core.early.delete(from);
  const code = answerPreVote(core, from, message, shown);
  if (code === 'promise' && core.early.size < earlyMax && isLinkClosing(core))
    core.early.set(from, { message, shown });
}

/** Whether the link to a leader that holds our promise has closed, even if it is not yet gone. */
function isLinkClosing(core: RaftState): boolean {
  return core.promises.list.some(({ leader }) => leader && core.links.get(leader)?.open === false);
}

/**
 * Called when a link changes. A candidate that was refused while this node was still redialling the
 * leader gets a corrected answer, and need not ask again.
 */
export function answerEarly(core: RaftState, change: LinkChange): void {
  // The leader may be alive after all; the candidates will retry on their own.
  if (change === 'opened') core.early.clear();
  for (const [from, { message, shown }] of core.early) {
    if (bound(core, from, shown, message.consent, 'pre-vote') === 'promise') continue;
    core.early.delete(from);
    answerPreVote(core, from, message, shown);
  }
}

function answerPreVote(
  core: RaftState,
  from: PeerId,
  message: PreVote,
  shown: Certificate | null,
): VoteCode {
  const code = decidePreVote(core, from, message, shown);
  const promiseMs = core.promises.remainingMs(from, message.consent, core.now.monoMs);
  reply(core, from, message, { code, promiseMs });
  if (code === 'veto') followVeto(core, from);
  return code;
}

/** A veto holds only if a pre-vote follows it. */
function followVeto(core: RaftState, vetoed: PeerId): void {
  const { monoMs } = core.now;
  const { preVoteSentMs, campaign } = core.election;
  const asking = campaign?.kind === 'pre-vote' && !campaign.ended;
  if (asking && monoMs - preVoteSentMs < pauseMs(core)) return;
  // On a busy machine the answers are late, and a new round would discard them.
  const awaitsAnswer =
    asking &&
    campaign.release === null &&
    !campaign.answers.has(vetoed) &&
    monoMs - campaign.startedMs < core.options.timing.heartbeatMs;
  if (awaitsAnswer) askPreVotes(core, campaign);
  else startPreVote(core, 'veto');
}

function decidePreVote(
  core: RaftState,
  from: PeerId,
  message: PreVote,
  shown: Certificate | null,
): VoteCode {
  const refused = bound(core, from, shown, message.consent, 'pre-vote');
  if (refused) return refused;
  if (message.term < core.hard.term) return 'stale-term';
  const taken = core.hard.vote === null ? core.leader !== null : core.hard.vote !== from;
  if (message.term === core.hard.term && taken) return 'stale-term';
  // With consent, only reachability matters: the transfer waits until the logs are equal.
  if (message.consent) return 'granted';
  if (!core.log.covers(message.lastTerm, message.lastIndex)) return 'log';
  if (vetoes(core, from, rankOfPeer(core, from, shown))) return 'veto';
  return 'granted';
}

export function onVote(
  core: RaftState,
  from: PeerId,
  message: Vote,
  shown: Certificate | null,
): void {
  const promiseMs = core.promises.remainingMs(from, message.transfer, core.now.monoMs);
  const refused = bound(core, from, shown, message.transfer, 'vote');
  if (refused) {
    reply(core, from, message, { code: refused, promiseMs });
    return;
  }
  if (message.term > core.hard.term) becomeFollower(core, message.term, null, 'vote-request');
  const code = decideVote(core, from, message);
  if (code === 'granted' && core.hard.vote !== from) {
    saveHardState(core, { vote: from });
  }
  if (code === 'granted') core.election.deadlineMs = grantedUntilMs(core);
  reply(core, from, message, { code, promiseMs });
}

/** After granting its vote, a node waits a full timeout before it campaigns. */
function grantedUntilMs(core: RaftState): Ms {
  return Math.max(core.election.deadlineMs, core.now.monoMs + core.options.timing.electionMsMin);
}

function decideVote(core: RaftState, from: PeerId, message: Vote): VoteCode {
  if (message.term < core.hard.term) return 'stale-term';
  if (core.hard.vote !== null && core.hard.vote !== from) return 'voted';
  // An advance vote implies that this term has a leader, which consented to it.
  if (core.lead || core.leader || core.advanceVote) return 'voted';
  if (!core.log.covers(message.lastTerm, message.lastIndex)) return 'log';
  return 'granted';
}
