/**
 * A voter's promises. For each (leader, term) whose heartbeat it acknowledged, the voter grants no
 * vote to another node until the promise expires. The expiry never moves earlier. A restarted voter
 * remembers only the longest promise it ever made, not to whom. It assumes an anonymous promise of
 * that length, which no closed link releases.
 */
import type { Ms, PeerId, Term } from '#base/brand.ts';
import type { LeaseRelease } from '#base/wire/cluster/consensus-message.ts';

export interface Promised {
  /** Null for an anonymous promise, such as one from before a restart. */
  readonly leader: PeerId | null;
  readonly term: Term;
  untilMs: Ms;
  lengthMs: Ms;
}

/** Maximum number of promises; beyond it the two oldest merge into an anonymous one. */
const promisesMax = 8;

export class PromiseTable {
  #list: Promised[] = [];

  get list(): readonly Promised[] {
    return this.#list;
  }

  /** The promise of a restarted voter. */
  assumeUnknown(untilMs: Ms, lengthMs: Ms): void {
    this.#list.push({ leader: null, term: 0, untilMs, lengthMs });
  }

  acknowledge(leader: PeerId, term: Term, nowMs: Ms, lengthMs: Ms): void {
    this.#list = this.#list.filter((promise) => promise.untilMs > nowMs);
    const known = this.#list.find((item) => item.leader === leader && item.term === term);
    if (known) {
      known.untilMs = Math.max(known.untilMs, nowMs + lengthMs);
      known.lengthMs = Math.max(known.lengthMs, lengthMs);
      return;
    }
    this.#list.push({ leader, term, untilMs: nowMs + lengthMs, lengthMs });
    if (this.#list.length > promisesMax) this.#mergeOldest();
  }

  #mergeOldest(): void {
    const [first, second, ...rest] = this.#list;
    if (!first || !second) return;
    const untilMs = Math.max(first.untilMs, second.untilMs);
    const lengthMs = Math.max(first.lengthMs, second.lengthMs);
    this.#list = [{ leader: null, term: 0, untilMs, lengthMs }, ...rest];
  }

  /** The unexpired promises that block `candidate`, except the one that `release` lifts. */
  running(candidate: PeerId, release: LeaseRelease | null, nowMs: Ms): Promised[] {
    return this.#list.filter(
      (promise) =>
        promise.untilMs > nowMs &&
        promise.leader !== candidate &&
        !(release && promise.leader === release.leader && promise.term === release.term),
    );
  }

  /** How much of the longest of them remains. */
  remainingMs(candidate: PeerId, release: LeaseRelease | null, nowMs: Ms): Ms {
    let longest = 0;
    for (const promise of this.running(candidate, release, nowMs))
      longest = Math.max(longest, promise.untilMs - nowMs);
    return longest;
  }

  /** Whether every promise longer than `lengthMs` has run out. */
  noneLongerThan(lengthMs: Ms, nowMs: Ms): boolean {
    return this.#list.every((item) => item.untilMs <= nowMs || item.lengthMs <= lengthMs);
  }
}
