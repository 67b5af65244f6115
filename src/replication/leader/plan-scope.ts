/**
 * Chooses the pins that a round examines: those that changed in the catalog or in a report, those
 * that have expired, and the next page of a sweep. Pins in trouble are examined again periodically,
 * because time alone changes what they need. A resting pin is never examined.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { createPinChanges } from '../machine/pin-changes.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { LeaderContext } from './api.ts';
import { createSweep, type Situation } from './sweep.ts';

const retryMs: Ms = 500;
/** Postponed pins hold up new work until none has got on for this long. A sweep then finds them. */
const patienceMs: Ms = 3000;
const reviewMsMin: Ms = 5000;
const reviewMsMax: Ms = 60_000;
/** With many pins in trouble, reviews are at least this far apart for each of them. */
const reviewMsPerPin: Ms = 2;

export interface PlanScope {
  /** Marks pins whose copies have changed. */
  touch(cids: Iterable<CidText>): void;
  /** Examines the pin again once the peer has reported on this index. */
  waitFor(cid: CidText, peer: PeerId, index: LogIndex): void;
  /** A limit left the pin's work undone. */
  postpone(cid: CidText): void;
  /** Some work was done, so postponed pins are worth waiting for. */
  progressed(): void;
  next(situation: Situation, wallMs: Ms): Procedure<CidText[]>;
  /**
   * The names that have changed since the last call, as the pins of their newest states. A list of
   * CIDs would be outdated before its pins are read.
   */
  heads(): Procedure<readonly PinRecord[]>;
  /** The pins that the last `next` took from the list of changes, and the index before them. */
  changed(): { readonly cids: readonly CidText[]; readonly above: LogIndex };
  /** How many pins are waiting to be examined, at most. */
  backlog(): Procedure<number>;
  /** Whether another round has something to do. */
  isBusy(): boolean;
  /** Whether a sweep has ended since the nodes' states last changed. */
  hasSwept(): boolean;
}

/** `deviating`: the pins that are on the move, or not as their placement lets one expect. */
export function createPlanScope(
  context: LeaderContext,
  deviating: () => Iterable<CidText>,
): PlanScope {
  const { observed, query, limits } = context;
  const { nowMs } = context.runtime;
  const changes = createPinChanges(context);
  const sweep = createSweep(context);
  // The first three are bounded by the reported copies and the allocations in flight.
  const touched = new Set<CidText>();
  const reviewed = new Set<CidText>();
  const awaited = new Map<CidText, { peer: PeerId; index: LogIndex }>();
  const postponed = new Set<CidText>();
  /** The index up to which each node vouched in the last round. */
  let vouching = new Map<PeerId, LogIndex>();
  let changed: ReturnType<PlanScope['changed']> = { cids: [], above: 0 };
  let headsAbove: LogIndex | null = null;
  /** These may go without a tombstone, so the next round looks at them again. */
  let lastHeads: readonly CidText[] = [];
  let seenHolders = '';
  let retryAtMs: Ms = 0;
  let progressMs: Ms = 0;
  let reviewAtMs: Ms = 0;

  function touch(cids: Iterable<CidText>): void {
    for (const cid of cids) touched.add(cid);
  }

  /** Adds all pins in trouble to `into`. */
  function review(into: Set<CidText>): void {
    for (const cid of deviating()) into.add(cid);
    for (const { listed, checks } of observed.nodes()) {
      for (const cid of listed.keys()) into.add(cid);
      for (const [cid, { type }] of checks) if (type === 'doubted') into.add(cid);
    }
    const usualMs = Math.min(reviewMsMax, Math.max(reviewMsMin, context.graceMs()));
    reviewAtMs = nowMs() + Math.max(usualMs, into.size * reviewMsPerPin);
  }

  /** Looks for what the nodes' reports have changed, beyond single copies. */
  function followNodes({ nodeStates, failed, needsAll, paused }: Situation): void {
    const before = vouching;
    vouching = new Map();
    for (const { peerId, claim } of observed.nodes()) {
      if (claim.type !== 'vouching') continue;
      vouching.set(peerId, claim.through);
      // The survey counts its copies of later allocations too, so those pins must be examined.
      if (claim.through < (before.get(peerId) ?? Infinity)) changes.rewind(claim.through);
    }
    for (const [cid, { peer, index }] of awaited) {
      if ((vouching.get(peer) ?? index) < index) continue;
      awaited.delete(cid);
      touched.add(cid);
    }
    const text = JSON.stringify([nodeStates, failed, needsAll, paused]);
    if (text !== seenHolders) sweep.restart();
    if (text !== seenHolders) review(touched);
    else if (nowMs() >= reviewAtMs) review(reviewed);
    seenHolders = text;
  }

  function takePostponed(): CidText[] {
    if (postponed.size === 0) progressMs = nowMs();
    if (postponed.size === 0 || nowMs() < retryAtMs) return [];
    retryAtMs = nowMs() + retryMs;
    const cids = [...postponed];
    postponed.clear();
    if (nowMs() - progressMs < patienceMs) return cids;
    progressMs = nowMs();
    sweep.repeat();
    return [];
  }

  return {
    touch,
    waitFor: (cid, peer, index) => void awaited.set(cid, { peer, index }),
    postpone: (cid) => {
      if (postponed.size < limits.postponed) postponed.add(cid);
      else sweep.repeat();
    },
    progressed: () => {
      progressMs = nowMs();
    },
    *next(situation, wallMs) {
      // The cursor may be rewound, but this index is not.
      changed = { cids: [], above: Math.max(changed.above, changes.through()) };
      followNodes(situation);
      const { pins } = yield* query('pins.expired', { atMs: wallMs, limit: limits.firstPins });
      const cids = new Set([...pins.map(({ cid }) => cid), ...takePostponed()]);
      try {
        // New work waits for a backlog of postponed pins, which shows that the holders are busy.
        if (cids.size + postponed.size < limits.page / 2) {
          changed = { ...changed, cids: yield* changes.next(limits.page) };
          for (const cid of changed.cids) cids.add(cid);
          for (const cid of yield* sweep.next(situation)) cids.add(cid);
        }
      } catch (thrown) {
        touch(cids);
        throw thrown;
      }
      const most = cids.size + limits.touched;
      for (const waiting of [touched, reviewed]) {
        for (const cid of waiting) {
          if (cids.size >= most) break;
          cids.add(cid);
        }
        for (const cid of cids) waiting.delete(cid);
      }
      return [...new Set([...cids, ...lastHeads])];
    },
    *heads() {
      const index = context.appliedIndex();
      const above = headsAbove ?? index;
      const pins = above < index ? (yield* query('pins.changedHeads', { above })).pins : [];
      headsAbove = index;
      lastHeads = pins.map(({ cid }) => cid);
      return pins;
    },
    changed: () => changed,
    hasSwept: sweep.hasEnded,
    *backlog() {
      if (sweep.isOwed()) return Infinity;
      if (!changes.more() && postponed.size === 0) return touched.size;
      const { count } = yield* query('pins.changedCount', { above: changes.through() });
      return count + touched.size;
    },
    isBusy: () =>
      touched.size + reviewed.size + postponed.size > 0 || changes.more() || sweep.isRunning(),
  };
}
