/** Determines which voters could form a quorum if one peer stopped, from the leader's view. */
import type { Ms, PeerId } from '../base/brand.ts';
import type { Status } from './api.ts';
import { isMember } from './quorum.ts';
import { promiseLengthMs } from './timing.ts';

/** Entries that a peer may lack and still count as caught up. */
export const behindMax = 1024;

/** A voter that reports one of these reasons acknowledges no entries and grants no votes. */
const voteless: ReadonlySet<string> = new Set([
  'corrupt',
  'identity-clash',
  'store-failed',
  'store-not-writable',
]);

/** Whether this reported reason keeps a voter out of every quorum, though it answers heartbeats. */
export const isVoteless = (reason: string | null): boolean =>
  reason !== null && voteless.has(reason);

/** The quorum without `peer`; the input of `whyUnsafe` (src/replication/plan/safety.ts). */
export interface QuorumWithout {
  readonly peer: PeerId;
  readonly isMember: boolean;
  readonly leads: boolean;
  readonly voters: readonly PeerId[];
  readonly outgoing: readonly PeerId[] | null;
  /** Peers that are responsive, caught up and free to vote, including the leader. */
  readonly sound: ReadonlySet<PeerId>;
  /** How many of them, besides the leader and `peer`, could become leader now. */
  readonly heirs: number;
}

/** Computes the quorum without `peer` from the status of the leader, `self`. */
export function quorumWithout(
  peer: PeerId,
  {
    configuration,
    progress,
    commitIndex,
  }: Pick<Status, 'configuration' | 'progress' | 'commitIndex'>,
  { self, leaseMs, nowMs }: { readonly self: PeerId; readonly leaseMs: Ms; readonly nowMs: Ms },
): QuorumWithout {
  const { voters, outgoing } = configuration;
  const sound = progress.filter(({ match, cannotLead, lastAckMs, steadySinceMs }) => {
    if (cannotLead === 'unheard' || nowMs - lastAckMs > leaseMs) return false;
    // One that has just restarted is bound by a promise that it does not remember.
    const steadyMs = steadySinceMs === null ? 0 : nowMs - steadySinceMs;
    const settled = cannotLead !== null || steadyMs >= promiseLengthMs(leaseMs);
    return !isVoteless(cannotLead) && settled && commitIndex - match <= behindMax;
  });
  const heirs = sound.filter(
    (one) => one.cannotLead === null && one.peer !== peer && voters.includes(one.peer),
  );
  return {
    peer,
    voters,
    outgoing,
    leads: peer === self,
    heirs: heirs.length,
    isMember: isMember(configuration, peer),
    sound: new Set([self, ...sound.map((one) => one.peer)]),
  };
}
