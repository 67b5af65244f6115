/** The timeouts of the failure detector. */
import type { Ms } from '../../base/brand.ts';
import type { Prng } from '../../base/prng.ts';
import type { ProbeRules } from './probes.ts';

/** One linked peer is probed every `probeEveryMs`, unless it was heard within that time. */
export interface DetectorRules extends ProbeRules {
  readonly suspectMsMin: Ms;
  readonly suspectMsMax: Ms;
  /** With this many other accusers a suspicion lasts `suspectMsMin`, whatever the local health. */
  readonly confirmations: number;
  /** A member that was never heard is marked failed after this. */
  readonly unheardMs: Ms;
  /**
   * In a larger cluster, a node waits up to this times the square of the number of members beyond
   * ten before it probes. Others may report first, and simultaneous reports would flood the gossip.
   */
  readonly witnessMs: Ms;
  /** A peer whose link closed is probed after this delay, so that an election can go first. */
  readonly linkLostMs: Ms;
}

/** With these defaults, all nodes mark a killed node as failed within 5 s. */
export const detectorRules: DetectorRules = {
  probeEveryMs: 1000,
  answerMs: 500,
  suspectMsMin: 1500,
  suspectMsMax: 2000,
  confirmations: 2,
  unheardMs: 10_000,
  witnessMs: 0.3,
  linkLostMs: 300,
};

/** Up to this many members, every observer probes without delay. */
const witnessesUsual = 10;
const witnessMsMax: Ms = 2500;

/**
 * How long an observer of a failure waits before it probes. The wait is usually long and rarely
 * short, so a few report well before the rest, however many saw the failure (RFC 5401,
 * `RandomBackoff`).
 */
export function witnessWaitMs(rules: DetectorRules, members: number, prng: Prng): Ms {
  const beyond = Math.max(0, members - witnessesUsual);
  const longestMs = Math.min(witnessMsMax, rules.witnessMs * beyond ** 2);
  const steepness = Math.log(Math.max(1, members)) + 1;
  return (longestMs / steepness) * Math.log1p(prng.range(0, 1) * Math.expm1(steepness));
}
