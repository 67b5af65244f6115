/**
 * Debounces and rate-limits the publishing of this node's health record. A record counts as news if
 * any of the requests merged into it was news. Every record costs all members work, so many nodes
 * that accuse each other and refute could overload the cluster for good. A token bucket therefore
 * allows a small burst, then one record at a time.
 */

import type { Ms } from '#base/brand.ts';
import { refill } from '#base/token-bucket.ts';

/** The minimum interval between two records. */
const apartMs: Ms = 200;
const atOnceMax = 4;
/** Corrections may borrow this many tokens, since all members act on an accusation that stands. */
const borrowedMax = 4;
/**
 * What each member beyond the first few adds to the refill time of one token. Each step of local
 * doubt adds as much again, because most of such a node's accusations are wrong.
 */
const pausePerMemberMs: Ms = 80;
const membersFree = 16;
const pauseMsMax: Ms = 60_000;
/** Doubt decays, so a long wait is recomputed this often. */
const recheckMsMax: Ms = 1000;

const pauseMs = (members: number, doubt: number): Ms => {
  const wantedMs = (members - membersFree) * pausePerMemberMs * (1 + doubt);
  return Math.min(pauseMsMax, Math.max(apartMs, wantedMs));
};

export interface Publisher {
  /** Requests a record. `news`: it is more than a periodic repeat. */
  soon(news?: boolean): void;
  /** Publishes the last record at once. */
  end(): Promise<void>;
}

export function createPublisher(deps: {
  readonly nowMs: () => Ms;
  readonly members: () => number;
  /** The wait before the first record. @default 0 */
  readonly firstMs?: Ms;
  /** This node's local health multiplier, in steps. */
  readonly doubt: () => number;
  /** Whether the next record would withdraw or refute an accusation. @default false */
  readonly corrects?: () => boolean;
  /** `again`: the record is a periodic repeat. */
  readonly publish: (again: boolean) => Promise<void>;
  readonly onFailure: (error: unknown) => void;
}): Publisher {
  let earliestMs = deps.nowMs() + (deps.firstMs ?? 0);
  const bucket = { tokens: atOnceMax, countedMs: deps.nowMs() };
  let timer: NodeJS.Timeout | null = null;
  let hasNews = false;
  let ended = false;

  /** The time until the next record may be published. */
  function waitMs(): Ms {
    const nowMs = deps.nowMs();
    const pause = pauseMs(deps.members(), deps.doubt());
    refill(bucket, { capacity: atOnceMax, intervalMs: pause }, nowMs);
    const usable = bucket.tokens + (deps.corrects?.() ? borrowedMax : 0);
    return Math.ceil(Math.max(0, earliestMs - nowMs, (1 - usable) * pause));
  }

  function publish(): Promise<void> {
    const again = !hasNews;
    hasNews = false;
    earliestMs = deps.nowMs() + apartMs;
    bucket.tokens -= 1;
    return deps.publish(again);
  }

  function publishWhenDue(): void {
    const ms = waitMs();
    timer = ms > 0 ? setTimeout(publishWhenDue, Math.min(recheckMsMax, ms)) : null;
    if (ms === 0) publish().catch(deps.onFailure);
  }

  return {
    soon: (news = true) => {
      if (ended) return;
      hasNews ||= news;
      timer ??= setTimeout(publishWhenDue, Math.min(recheckMsMax, waitMs()));
    },
    end: () => {
      ended = true;
      if (timer !== null) clearTimeout(timer);
      hasNews = true;
      return publish();
    },
  };
}
