/** The background work that a feature hands to the agent, which runs it. */
import type { Ms } from '../base/brand.ts';

export interface Round {
  readonly run: () => Promise<void>;
  readonly everyMs: Ms;
}

export const releaseEveryMs: Ms = 2000;
export const expireEveryMs: Ms = 5000;
