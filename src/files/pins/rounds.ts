/** The background work that a feature hands to the agent, which runs it. */
import type { Ms } from '#base/brand.ts';

/** `rest`: the round has no work, and can get some only through a change of the catalog. */
export type RoundEnd = 'rest' | 'repeat';

export interface Round {
  readonly name: string;
  readonly run: () => Promise<RoundEnd> | Promise<void>;
  readonly everyMs: Ms;
  /** It sleeps on a node that does not lead. */
  readonly needsLead?: true;
}

export const releaseEveryMs: Ms = 2000;
export const expireEveryMs: Ms = 5000;
