/**
 * Reports the end of a campaign as a ballot event. The ballot holds every input of the count, so
 * that the count can be repeated later.
 */
import { ballotOf, type Campaign, type RankTimeout } from './ballot.ts';
import { votersOf } from './quorum.ts';
import { certificateOf, pauseMs, type RaftState, rankOfPeer } from './state.ts';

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
    patience: rankTimeoutOf(core),
  });
  core.out.facts.push({ type: 'ballot', ballot });
}
