/**
 * When the own health record leaves: soon after it is asked for, and never two within a moment. One
 * that was asked for as news is news, whatever else it was asked for.
 * Many that accuse each other and clear themselves again could keep all of them busy for good, as
 * each word costs everybody. So a node has a few words at once, and then one at a time.
 */

import type { Ms } from '../base/brand.ts';
import { refill } from '../base/token-bucket.ts';

/** Two records are at least so far apart. */
const apartMs: Ms = 200;
const atOnceMax = 4;
/**
 * What a member beyond the first few adds to the pause that wins a word back; so much again for
 * each step by which this node doubts itself, as most of what it says then is wrong.
 */
const pausePerMemberMs: Ms = 80;
const membersFree = 16;
const pauseMsMax: Ms = 60_000;
/** Doubt fades: a long wait is looked at anew. */
const lookMsMax: Ms = 1000;

const pauseMs = (members: number, doubt: number): Ms => {
  const wantedMs = (members - membersFree) * pausePerMemberMs * (1 + doubt);
  return Math.min(pauseMsMax, Math.max(apartMs, wantedMs));
};

export interface Publisher {
  /** `news`: it says more than that this node still is what it was. */
  soon(news?: boolean): void;
  /** The last word, at once. */
  end(): Promise<void>;
}

export function createPublisher(deps: {
  readonly nowMs: () => Ms;
  readonly members: () => number;
  /** How much this node doubts itself, in steps. */
  readonly doubt: () => number;
  /** `again`: it is no news. */
  readonly say: (again: boolean) => Promise<void>;
  readonly onFailure: (error: unknown) => void;
}): Publisher {
  let saidMs = Number.NEGATIVE_INFINITY;
  const words = { left: atOnceMax, countedMs: deps.nowMs() };
  let timer: NodeJS.Timeout | null = null;
  let hasNews = false;
  let ended = false;

  /** Until the next word may leave. */
  function waitMs(): Ms {
    const nowMs = deps.nowMs();
    const pause = pauseMs(deps.members(), deps.doubt());
    refill(words, atOnceMax, pause, nowMs);
    return Math.ceil(Math.max(0, saidMs + apartMs - nowMs, (1 - words.left) * pause));
  }

  function say(): Promise<void> {
    const again = !hasNews;
    hasNews = false;
    saidMs = deps.nowMs();
    words.left -= 1;
    return deps.say(again);
  }

  function look(): void {
    const ms = waitMs();
    timer = ms > 0 ? setTimeout(look, Math.min(lookMsMax, ms)) : null;
    if (ms === 0) say().catch(deps.onFailure);
  }

  return {
    soon: (news = true) => {
      if (ended) return;
      hasNews ||= news;
      timer ??= setTimeout(look, Math.min(lookMsMax, waitMs()));
    },
    end: () => {
      ended = true;
      if (timer !== null) clearTimeout(timer);
      hasNews = true;
      return say();
    },
  };
}
