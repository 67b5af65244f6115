/** On whom a decision can rest if somebody else stops: by what the leader hears of them now. */
import type { Ms, PeerId } from '../base/brand.ts';
import type { Status } from './api.ts';
import { isMember } from './quorum.ts';
import { promiseLengthMs } from './timing.ts';

/** Entries that a peer may lack and still count as caught up. */
export const behindMax = 1024;

/** With any of these a voter acknowledges and grants nothing, by its own word. */
const voteless: ReadonlySet<string> = new Set([
  'corrupt',
  'identity-clash',
  'store-failed',
  'store-not-writable',
]);

/** By this word of its own a voter takes part in no decision, although it answers heartbeats. */
export const isVoteless = (word: string | null): boolean => word !== null && voteless.has(word);

/** How the votes would stand without `peer`, as `whyUnsafe` (src/replication/plan/safety.ts) judges them. */
export interface QuorumWithout {
  readonly peer: PeerId;
  readonly isMember: boolean;
  readonly leads: boolean;
  readonly voters: readonly PeerId[];
  readonly outgoing: readonly PeerId[] | null;
  /** Heard, caught up, and free to vote; the leader among them. */
  readonly sound: ReadonlySet<PeerId>;
  /** How many others among them could take the lead now. */
  readonly heirs: number;
}

/** By the status of the leader, `self`. */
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
