/**
 * Lets the voters of a resting cluster take turns at the periodic heartbeats. The leader and either
 * half of the others are a majority, so every round still renews the lease, and every majority
 * without the leader has a voter that the last round has bound.
 */
import type { PeerId } from '#base/brand.ts';
import type { LeaderState } from './leader-state.ts';
import type { RaftState } from './state.ts';

/** Turns begin after this many rounds without an entry, a late answer or an unfit voter. */
const calmRoundsMin = 100;
/** With a shorter lease, a voter would be too near to its election timeout between its turns. */
const heartbeatsPerLeaseMin = 5;

function isCalm(core: RaftState, lead: LeaderState, others: readonly PeerId[]): boolean {
  if (lead.transfer || core.log.configuration.outgoing) return false;
  if (lead.appendedMs >= lead.regularMs) return false;
  return others.every((peer) => {
    const progress = lead.progress.get(peer);
    // Each half must be able to begin an election.
    return progress?.cannotLead === null && progress.ackedRound >= progress.sentRound;
  });
}

/** Begins a periodic round, and returns the voters that it leaves out. */
export function nextTurn(core: RaftState, lead: LeaderState): readonly PeerId[] {
  const { heartbeatMs, leaseMs } = core.options.timing;
  const others = core.log.configuration.voters.filter((peer) => peer !== core.id);
  const mayHalve = others.length % 2 === 0 && leaseMs >= heartbeatsPerLeaseMin * heartbeatMs;
  lead.calmRounds = mayHalve && isCalm(core, lead, others) ? lead.calmRounds + 1 : 0;
  if (lead.calmRounds < calmRoundsMin) return [];
  return others.filter((_, at) => at % 2 === lead.calmRounds % 2);
}
