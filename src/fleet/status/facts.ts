/** Gathers the facts of a prediction from what this node knows of the members. */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Status } from '#cluster/consensus/api.ts';
import { healthyFrom } from '#cluster/consensus/leader-fitness.ts';
import { isVoteless } from '#cluster/consensus/voter-liveness.ts';
import type { MemberHealth } from '#cluster/health/api.ts';
import { recordLastsMs } from '#cluster/health/rules/publish-schedule.ts';
import { cutsAmong } from '#cluster/health/rules/voter-links.ts';
import type { Stray } from '#cluster/membership/strays.ts';
import type { Facts, Service } from '#cluster/prediction/facts.ts';
import { outcomeOf } from '#cluster/prediction/outcome.ts';
import { servicesOf } from '#cluster/prediction/services.ts';
import { electionFactsOf, type Sighting } from '#cluster/prediction/votes.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import type { ClockWatch } from '#cluster/trust/clock-watch.ts';
import type { IdentityClashMonitor } from '#cluster/trust/identity-clash.ts';
import type { Verifier } from '#cluster/trust/verifier.ts';

/** The inputs that determine whether a voter takes part in decisions. */
export interface VotingInput {
  readonly consensus: Status;
  readonly nowMs: Ms;
  readonly leaseMs: Ms;
  readonly directory: Directory;
  readonly healthOf: (peer: PeerId) => MemberHealth;
  readonly isDraining: (peer: PeerId) => boolean;
  readonly clashes: IdentityClashMonitor;
  readonly clocks: Pick<ClockWatch, 'differences' | 'majorityAheadMs'>;
  readonly strays: readonly Stray[];
  readonly trust: Verifier;
}

/** The peer's health record; null if the peer is down or has not refreshed it in time. */
export function currentHealthRecordOf(input: VotingInput, peer: PeerId): MemberHealth['record'] {
  const { state, record, recordAgeMs } = input.healthOf(peer);
  const lastsMs = recordLastsMs(input.directory.configuration().members.length);
  return state === 'failed' || state === 'left' || (recordAgeMs ?? 0) >= lastsMs ? null : record;
}

/**
 * The reason codes in the peer's health record. A record that was not refreshed in time has none.
 */
function healthCodesOf(input: VotingInput, peer: PeerId): string[] {
  const { record, recordAgeMs } = input.healthOf(peer);
  const fresh = (recordAgeMs ?? 0) < recordLastsMs(input.directory.configuration().members.length);
  return fresh ? (record?.reasons ?? []).map(({ code }) => code) : [];
}

/**
 * The codes of conditions that need an operator, seen here or reported by the member. A reported
 * clash expires, because its sender may be the duplicate machine and be gone by now.
 */
export function alarmsOf(input: VotingInput, peer: PeerId): string[] {
  const { clashes, directory } = input;
  const reported =
    clashes.isReported(peer) || healthCodesOf(input, peer).includes('identity-clash');
  const own = peer === directory.self && clashes.own() !== null;
  return [
    ...(reported || own || clashes.clashes(peer) ? ['identity-clash'] : []),
    ...(healthCodesOf(input, peer).includes('corrupt') ? ['corrupt'] : []),
  ];
}

/** The reason code that a voter reports for not voting although it answers, or null. */
export function whyMute(input: VotingInput, peer: PeerId): string | null {
  const { consensus, directory } = input;
  const cannotLead =
    peer === directory.self
      ? consensus.cannotLeadReason
      : (consensus.progress.find((one) => one.peer === peer)?.cannotLead ?? null);
  return [cannotLead, ...healthCodesOf(input, peer)].find(isVoteless) ?? null;
}

function sightingOf(input: VotingInput, peer: PeerId): Sighting {
  const { state, score, flapsForMs } = input.healthOf(peer);
  return {
    isAlive: state === 'alive',
    reported: healthCodesOf(input, peer),
    alarms: alarmsOf(input, peer),
    isShutOut:
      input.clocks.differences().some((one) => one.peer === peer && one.isRefused) ||
      input.strays.some(({ name }) => name === input.directory.nameOf(peer)),
    refusal: input.trust.judge(peer).refusal?.code ?? null,
    seemsFit: !input.isDraining(peer) && flapsForMs === 0 && (score ?? healthyFrom) >= healthyFrom,
  };
}

/** The running voters that the leader's health record names as stalled. */
export function stalledByLeader(input: VotingInput): readonly PeerId[] {
  const { leader } = input.consensus;
  return (leader === null ? null : currentHealthRecordOf(input, leader))?.stalledVoters ?? [];
}

/** The age of the leader's report on the voters; null if this node has none. */
export function evidenceAgeMsOf(input: VotingInput): Ms | null {
  const { leader } = input.consensus;
  if (leader === null || currentHealthRecordOf(input, leader) === null) return null;
  return Math.round(input.healthOf(leader).recordAgeMs ?? 0);
}

/** The facts of the election, without copies and daemons. */
export function votingFactsOf(input: VotingInput): Facts {
  const { consensus, nowMs, leaseMs } = input;
  return electionFactsOf({
    consensus,
    nowMs,
    leaseMs,
    cuts: cutsAmong(consensus.configuration.voters, input.healthOf),
    sightingOf: (peer) => sightingOf(input, peer),
    namedByLeader: consensus.state === 'leader' ? [] : stalledByLeader(input),
  });
}

/** Without a leader there is no evidence that any voter stores entries. */
export const toleranceOf = (input: VotingInput): number =>
  input.consensus.leader === null ? 0 : outcomeOf(votingFactsOf(input), []).failureTolerance;

export const fleetServicesOf = (input: VotingInput): Service[] =>
  input.consensus.configuration.members.flatMap(({ peerId: peer }) => {
    const { record } = input.healthOf(peer);
    return servicesOf({ peer, record, isCurrent: currentHealthRecordOf(input, peer) !== null });
  });
