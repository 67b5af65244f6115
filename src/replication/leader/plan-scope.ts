/**
 * Chooses the pins that a round examines: those that changed in the catalog or in a report, those
 * that have expired, and the next page of a sweep. Pins in trouble are examined again periodically,
 * because time alone changes what they need. A resting pin is never examined.
 */
import type { CidText, LogIndex, Ms, PeerId } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { createPinChanges } from '../pin-changes.ts';
import type { Observed } from './observed.ts';
import { createSweep, type Situation } from './sweep.ts';

const touchedLimit = 2000;
const changesLimit = 1000;
const expiredLimit = 250;
/** The most pins that one round examines. */
export const examinedMax = 10_000;
const postponedMax = 4000;
const retryMs: Ms = 500;
/** Postponed pins hold up new work until none has got on for this long. A sweep then finds them. */
const patienceMs: Ms = 3000;
const [reviewMsMin, reviewMsMax]: [Ms, Ms] = [5000, 60_000];
/** With many pins in trouble, reviews are at least this far apart for each of them. */
const reviewMsPerPin: Ms = 2;

export interface PlanScopeDeps {
  readonly observed: Observed;
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly appliedIndex: () => LogIndex;
  readonly nowMs: () => Ms;
  readonly repairGraceMs: Ms;
  /** The pins whose state differs from what their placement lets one expect. */
  readonly deviating: () => Iterable<CidText>;
}

export interface PlanScope {
  /** Marks pins whose copies have changed. */
  touch(cids: Iterable<CidText>): void;
  /** Examines the pin again once the peer has reported on this index. */
  await(cid: CidText, peer: PeerId, index: LogIndex): void;
  /** A limit left the pin's work undone. */
  postpone(cid: CidText): void;
  /** Some work was done, so postponed pins are worth waiting for. */
  progressed(): void;
  next(situation: Situation, wallMs: Ms): Promise<CidText[]>;
  /** How many pins are waiting to be examined, at most. */
  backlog(): Promise<number>;
  /** Whether another round has something to do. */
  isBusy(): boolean;
}

export function createPlanScope(deps: PlanScopeDeps): PlanScope {
  const { observed, nowMs } = deps;
  const changes = createPinChanges(deps);
  const sweep = createSweep(deps);
  // The first three are bounded by the reported copies and the allocations in flight.
  const touched = new Set<CidText>();
  const reviewed = new Set<CidText>();
  const awaited = new Map<CidText, { peer: PeerId; index: LogIndex }>();
  const postponed = new Set<CidText>();
  let vouching = new Set<PeerId>();
  let seenHolders = '';
  let [retryAtMs, progressMs, reviewAtMs] = [0, 0, 0];

  function touch(cids: Iterable<CidText>): void {
    for (const cid of cids) touched.add(cid);
  }

  /** Adds all pins in trouble to `into`. */
  function review(into: Set<CidText>): void {
    for (const cid of deps.deviating()) into.add(cid);
    for (const node of observed.nodes()) for (const cid of node.pins.keys()) into.add(cid);
    const usualMs = Math.min(reviewMsMax, Math.max(reviewMsMin, deps.repairGraceMs));
    reviewAtMs = nowMs() + Math.max(usualMs, into.size * reviewMsPerPin);
  }

  /** Looks for what the nodes' reports have changed, beyond single copies. */
  function followNodes({ holders, needsAll, paused }: Situation): void {
    const before = vouching;
    vouching = new Set();
    for (const { peerId, through } of observed.nodes()) {
      if (through === null) continue;
      vouching.add(peerId);
      // Its word does not cover the allocations since.
      if (!before.has(peerId)) changes.rewind(through);
    }
    for (const [cid, { peer, index }] of awaited) {
      if ((observed.node(peer)?.through ?? index) < index) continue;
      awaited.delete(cid);
      touched.add(cid);
    }
    const text = JSON.stringify([holders, needsAll, paused]);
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
    await: (cid, peer, index) => void awaited.set(cid, { peer, index }),
    postpone: (cid) => {
      if (postponed.size < postponedMax) postponed.add(cid);
      else sweep.repeat();
    },
    progressed: () => {
      progressMs = nowMs();
    },
    next: async (situation, wallMs) => {
      followNodes(situation);
      const asked = { atMs: wallMs, limit: expiredLimit };
      const { pins } = (await deps.query('pins.expired', asked)) as { pins: PinRecord[] };
      const cids = new Set([...pins.map(({ cid }) => cid), ...takePostponed()]);
      try {
        // New work waits for a backlog of postponed pins, which shows that the holders are busy.
        if (cids.size + postponed.size < changesLimit / 2) {
          for (const cid of await changes.next(changesLimit)) cids.add(cid);
          for (const cid of await sweep.next(situation)) cids.add(cid);
        }
      } catch (thrown) {
        touch(cids);
        throw thrown;
      }
      const most = cids.size + touchedLimit;
      for (const waiting of [touched, reviewed]) {
        for (const cid of waiting) {
          if (cids.size >= most) break;
          cids.add(cid);
        }
        for (const cid of cids) waiting.delete(cid);
      }
      return [...cids];
    },
    backlog: async () => {
      if (sweep.isOwed()) return Infinity;
      if (!changes.more() && postponed.size === 0) return touched.size;
      const asked = { above: changes.through() };
      const { count } = (await deps.query('pins.changedCount', asked)) as { count: number };
      return count + touched.size;
    },
    isBusy: () =>
      touched.size + reviewed.size + postponed.size > 0 || changes.more() || sweep.isRunning(),
  };
}
