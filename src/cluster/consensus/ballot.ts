/**
 * A campaign is one attempt to be elected. It collects answers, vetoes and the longest promise
 * among the voters that granted. It ends as a ballot, the record from which `why` recomputes the
 * outcome. A veto counts as a grant once the rank timeout has passed, or if the vetoing node sends
 * no pre-vote of its own, at or after the veto, within two round trips.
 */
import type { EpochId, Ms, PeerId, Term } from '#base/brand.ts';
import type {
  LeaseRelease,
  PreVoteReply,
  VoteReply,
} from '#base/wire/cluster/consensus-message.ts';
import type { Ballot, Configuration } from './api.ts';
import { type VoteVerdict, verdict, votersOf } from './quorum.ts';
import type { RaftState } from './state.ts';
import { certificateOf, pauseMs, rankOfPeer } from './state.ts';

type Reply = PreVoteReply | VoteReply;

export interface Veto {
  readonly atMs: Ms;
  /** The vetoer has sent a pre-vote of its own since. */
  followed: boolean;
}

export interface Campaign {
  readonly kind: 'pre-vote' | 'vote';
  readonly term: Term;
  readonly round: number;
  readonly startedMs: Ms;
  readonly lastTerm: Term;
  readonly lastIndex: number;
  readonly release: LeaseRelease | null;
  /**
   * The configuration when the campaign began. The log may gain other voters while the ballot is
   * open, and a majority of those need not overlap the majority of another leader.
   */
  readonly configuration: Configuration;
  readonly answers: Map<PeerId, Ballot['answers'][number]>;
  readonly vetoes: Map<PeerId, Veto>;
  /** Voters that cast an advance vote with their pre-vote reply. */
  readonly advanceVotes: Set<PeerId>;
  /** Persist job after which this node's own vote counts. */
  readonly selfJob: number;
  /** When the longest promise among the granting voters expires, on this node's clock. */
  promiseUntilMs: Ms;
  ended: boolean;
}

export interface RankTimeout {
  readonly nowMs: Ms;
  readonly firstVetoMs: Ms | null;
  readonly patienceMs: Ms;
  /** After this long a veto that was not followed by a pre-vote is void. */
  readonly voidAfterMs: Ms;
  /** Whether the link to a peer is closed; the campaign does not wait for such a peer. */
  readonly silent: (peer: PeerId) => boolean;
}

function vetoCounts(veto: Veto, timeout: RankTimeout): boolean {
  const { nowMs, firstVetoMs, patienceMs, voidAfterMs } = timeout;
  if (firstVetoMs !== null && nowMs >= firstVetoMs + patienceMs) return true;
  return !veto.followed && nowMs >= veto.atMs + voidAfterMs;
}

type Counted = Pick<Campaign, 'answers'> & { readonly vetoes: ReadonlyMap<PeerId, Veto> };
type Halves = Pick<Configuration, 'voters' | 'outgoing'>;

/** One voter's answer: yes, no, or null while it is undecided. */
function answerOf(campaign: Counted, peer: PeerId, timeout: RankTimeout): boolean | null {
  const answer = campaign.answers.get(peer);
  if (!answer) return null;
  if (answer.granted) return true;
  const veto = campaign.vetoes.get(peer);
  if (answer.code !== 'veto' || !veto) return false;
  return vetoCounts(veto, timeout) ? true : null;
}

export function count(campaign: Counted, configuration: Halves, timeout: RankTimeout): VoteVerdict {
  return verdict(configuration, (peer) => answerOf(campaign, peer, timeout));
}

/** Whether the campaign is lost unless a peer with a closed link answers. */
export function isHopeless(campaign: Campaign, timeout: RankTimeout): boolean {
  const answer = (peer: PeerId): boolean | null =>
    answerOf(campaign, peer, timeout) ??
    (timeout.silent(peer) && !campaign.answers.has(peer) ? false : null);
  return verdict(campaign.configuration, answer) === 'lost';
}

/** When the next veto expires. */
export function vetoWakeMs(campaign: Campaign, timeout: RankTimeout): Ms {
  let wake = Number.POSITIVE_INFINITY;
  for (const veto of campaign.vetoes.values()) {
    if (vetoCounts(veto, timeout)) continue;
    if (timeout.firstVetoMs !== null)
      wake = Math.min(wake, timeout.firstVetoMs + timeout.patienceMs);
    if (!veto.followed) wake = Math.min(wake, veto.atMs + timeout.voidAfterMs);
  }
  return wake;
}

export function noteReply(campaign: Campaign, from: PeerId, reply: Reply, nowMs: Ms): void {
  const { granted, code, rank, lastTerm, lastIndex, cannotLead = null } = reply;
  campaign.answers.set(from, { from, granted, code, rank, lastTerm, lastIndex, cannotLead });
  if (reply.type === 'pre-vote-reply' && reply.pledged) campaign.advanceVotes.add(from);
  if (granted) campaign.promiseUntilMs = Math.max(campaign.promiseUntilMs, nowMs + reply.promiseMs);
  if (code === 'veto' && !campaign.vetoes.has(from))
    campaign.vetoes.set(from, { atMs: nowMs, followed: false });
}

export interface BallotContext {
  readonly epoch: EpochId;
  readonly candidate: PeerId;
  readonly rank: number;
  readonly health: number | null;
  readonly linksClosed: readonly PeerId[];
  readonly won: boolean;
  readonly standings: Ballot['standings'];
  readonly timeout: RankTimeout;
}

export function ballotOf(campaign: Campaign, context: BallotContext): Ballot {
  const { epoch, candidate, rank, health, linksClosed, won, timeout } = context;
  const { configuration } = campaign;
  const { nowMs, firstVetoMs, patienceMs, voidAfterMs } = timeout;
  return {
    term: campaign.term,
    epoch,
    candidate,
    kind: campaign.kind,
    won,
    startedMs: campaign.startedMs,
    endedMs: nowMs,
    candidateRank: rank,
    health,
    linksClosed,
    lastTerm: campaign.lastTerm,
    lastIndex: campaign.lastIndex,
    voters: configuration.voters,
    outgoing: configuration.outgoing,
    answers: [...campaign.answers.values()],
    transfer: campaign.release !== null,
    heldBack: !won && count(campaign, configuration, timeout) === 'won',
    standings: context.standings,
    vetoes: [...campaign.vetoes].map(([from, veto]) => ({ from, ...veto })),
    patience: { firstVetoMs, patienceMs, voidAfterMs },
  };
}

export function rankTimeoutOf(core: RaftState): RankTimeout {
  return {
    nowMs: core.now.monoMs,
    firstVetoMs: core.election.firstVetoMs,
    patienceMs: core.options.timing.patienceMs,
    voidAfterMs: 2 * pauseMs(core),
    silent: (peer) => core.links.get(peer)?.open === false,
  };
}

export function reportBallot(core: RaftState, campaign: Campaign, won: boolean): void {
  if (campaign.ended) return;
  campaign.ended = true;
  const voters = votersOf(campaign.configuration);
  const ballot = ballotOf(campaign, {
    epoch: core.options.epoch,
    candidate: core.id,
    rank: rankOfPeer(core, core.id),
    health: core.local.health,
    linksClosed: voters.filter((peer) => core.links.get(peer)?.open === false),
    won,
    standings: voters.map((peer) => ({
      peer,
      rank: rankOfPeer(core, peer),
      leads: certificateOf(core, peer)?.leads ?? true,
    })),
    timeout: rankTimeoutOf(core),
  });
  core.out.facts.push({ type: 'ballot', ballot });
}
