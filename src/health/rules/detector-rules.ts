/** How long the failure detector waits for what. */
import type { Ms } from '../../base/brand.ts';
import type { Prng } from '../../base/prng.ts';
import type { ProbeRules } from './probes.ts';

/** One linked peer is probed every `probeEveryMs`; whoever was heard within that time is not. */
export interface DetectorRules extends ProbeRules {
  readonly suspectMsMin: Ms;
  readonly suspectMsMax: Ms;
  /** So many other accusers settle a suspicion after its minimum, whatever this node's doubt. */
  readonly confirmations: number;
  /** A member of which nothing was ever heard is called failed after this. */
  readonly unheardMs: Ms;
  /**
   * Beyond a few members, a witness waits up to this times the square of their number before it
   * asks: others may have told it meanwhile, and all witnesses at once would bury the news.
   */
  readonly witnessMs: Ms;
  /** A peer whose link closed is asked about after this: if it led, the election goes first. */
  readonly linkLostMs: Ms;
}

/** A killed node is failed everywhere within 5 s by these. */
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

/** Members up to which every witness speaks at once. */
const witnessesUsual = 10;
const witnessMsMax: Ms = 2500;

/**
 * How long a witness among so many members waits before it asks: mostly long, seldom short, so
 * that a few speak well before the rest whether five or all of them saw it (RFC 5401,
 * `RandomBackoff`).
 */
export function witnessWaitMs(rules: DetectorRules, members: number, prng: Prng): Ms {
  const beyond = Math.max(0, members - witnessesUsual);
  const longestMs = Math.min(witnessMsMax, rules.witnessMs * beyond ** 2);
  const steepness = Math.log(Math.max(1, members)) + 1;
  return (longestMs / steepness) * Math.log1p(prng.range(0, 1) * Math.expm1(steepness));
}
