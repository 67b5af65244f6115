/**
 * Drops copies that this node no longer needs. This is the only place that deletes a copy.
 *
 * A copy is dropped only because of one of these:
 * - the pin's committed removal (its tombstone);
 * - the refusal of the pin that a local add stored it for;
 * - the end of its lease, if it has no pin (leases.ts), and for the last state of a name only while
 *   the leader confirms the copies of a later one;
 * - a committed allocation that omits this node and names the proved copies that it relied on,
 *   and only while the leader confirms those copies.
 *
 * Without a lease, a pin's absence proves nothing. Nor does a catalog that may have missed a later
 * pin of the same content: after a partition this node may hold the last copy of something that was
 * removed and pinned again. So the catalog catches up first.
 *
 * A running backup postpones the drop of a copy that it may have to read
 * (cluster/catalog/pins/backup-holds.ts).
 */
import { assert } from '#base/assert.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { mayDrop, type PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Outcome } from '../machine/api.ts';
import { summarized } from '../machine/event-groups.ts';
import { reportLastsMs } from '../machine/report-timing.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { HolderContext } from './api.ts';
import type { Leases } from './leases.ts';
import type { AddedCopies } from './uncommitted-adds.ts';

type Reason = 'removed' | 'refused' | 'allocated-elsewhere' | 'lease-ended';

/** How often the copies that a backup holds are considered again. */
const heldAgainMs: Ms = 5000;

export interface Drops {
  /** The leader confirms exactly these copies as surplus, answering a report sent at `sentMs`. */
  release(cids: readonly CidText[], sentMs: Ms): void;
  revokeReleases(): void;
  isReleased(cid: CidText): boolean;
  /** Whether the copy may be unneeded. `pin` is null if the catalog has none. */
  isCandidate(cid: CidText, pin: PinRecord | null): boolean;
  /** Drops those of the copies for which there is a committed reason. */
  drop(cids: readonly CidText[]): Procedure;
  /** Hands out the copies that stayed for a backup, once they are due for another check. */
  takeHeld(): CidText[];
  /** Such a copy may go at any moment, so it proves nothing to the leader. */
  isDropping(cid: CidText): boolean;
  /** The store has been told to remove the copy, and has not answered yet. */
  isUnpinning(cid: CidText): boolean;
}

interface DropsDeps {
  readonly added: AddedCopies;
  readonly leases: Leases;
  readonly onDropped: (cid: CidText) => void;
}

export function createDrops(context: HolderContext, deps: DropsDeps): Drops {
  const { added, leases, onDropped } = deps;
  const { runtime, query, self, limits } = context;
  let released: ReadonlySet<CidText> = new Set();
  let releasedUntilMs: Ms = -Infinity;
  let dropping: ReadonlySet<CidText> = new Set();
  const unpinning = new Set<CidText>();
  /** The slow scan finds those that do not fit. */
  const held = new Set<CidText>();
  let heldDueMs: Ms = 0;

  const isProtected = (cid: CidText, isPinned: boolean): boolean =>
    added.isProtected(cid) || leases.protects(cid, isPinned);

  const isReleased = (cid: CidText): boolean =>
    released.has(cid) && runtime.nowMs() < releasedUntilMs;

  const isSurplus = (pin: PinRecord): boolean => mayDrop(pin, self) && isReleased(pin.cid);

  /** What permits dropping the copy by the local catalog, or null. `pin` was just read from it. */
  function* reasonFor(cid: CidText, pin: PinRecord | null): Procedure<Reason | null> {
    if (pin !== null) return isSurplus(pin) ? 'allocated-elsewhere' : null;
    if (added.isRefused(cid)) return 'refused';
    if (leases.isSpent(cid)) return 'lease-ended';
    return (yield* query('tombstones.get', { cid })) === null ? null : 'removed';
  }

  /** Runs `work` for all copies side by side, after one read of their pins. */
  function* withPins<T>(
    cids: readonly CidText[],
    work: (cid: CidText, pin: PinRecord | null) => Procedure<T>,
  ): Procedure<Outcome<T>[]> {
    const { pins } = yield* query('pins.getMany', { cids });
    return yield* runtime.all(cids.map((cid, at) => work(cid, pins[at] ?? null)));
  }

  function* dropOne(
    cid: CidText,
    pin: PinRecord | null,
  ): Procedure<{ cid: CidText; reason: Reason } | null> {
    const reason = yield* reasonFor(cid, pin);
    if (reason === null || context.paused()) return null;
    if (isProtected(cid, reason === 'allocated-elsewhere')) return null;
    assert(dropping.has(cid), `${cid} is marked before it is dropped`);
    unpinning.add(cid);
    try {
      yield* runtime.call('store.unpin', { cid });
    } finally {
      unpinning.delete(cid);
    }
    leases.dropped(cid);
    if (reason === 'refused') added.forget(cid);
    onDropped(cid);
    return { cid, reason };
  }

  /** The copies with a reason. Most copies without a pin have none, and need no leader. */
  function* withReason(cids: readonly CidText[]): Procedure<CidText[]> {
    const reasons = yield* withPins(cids, reasonFor);
    return cids.filter((_, i) => reasons[i]?.ok !== true || reasons[i].value !== null);
  }

  function* withoutHeld(cids: CidText[]): Procedure<CidText[]> {
    if (cids.length === 0) return cids;
    const staying = yield* query('backups.held', { cids });
    for (const cid of staying) if (held.size < limits.checks) held.add(cid);
    return cids.filter((cid) => !staying.includes(cid));
  }

  function takeHeld(): CidText[] {
    if (runtime.nowMs() < heldDueMs) return [];
    heldDueMs = runtime.nowMs() + heldAgainMs;
    const cids = [...held];
    held.clear();
    return cids;
  }

  function* drop(cids: readonly CidText[]): Procedure {
    assert(dropping.size === 0, 'one drop runs at a time');
    const dropped: { cid: CidText; reason: Reason }[] = [];
    try {
      for (let at = 0; at < cids.length; at += limits.drops) {
        const group = yield* withoutHeld(yield* withReason(cids.slice(at, at + limits.drops)));
        if (group.length === 0) continue;
        // A proof that began before this mark is for an allocation that the catalog will show.
        dropping = new Set(group);
        yield* runtime.call('catalog.catchUp', null);
        const outcomes = yield* withPins(group, dropOne);
        dropped.push(...outcomes.flatMap((outcome) => (outcome.ok && outcome.value) || []));
        // `conflict`: an add has just stored the copy again, and will announce it.
        for (const outcome of outcomes)
          if (!outcome.ok && outcome.error.code !== 'conflict') throw outcome.error;
      }
    } finally {
      dropping = new Set();
      // Every edit ends a lease, and so many events would push all others out of the history.
      for (const [{ cid, reason }, count] of summarized(dropped, (one) => one.reason))
        if (reason !== 'lease-ended') runtime.event('copy-forgotten', { cid, reason, ...count });
    }
  }

  return {
    release: (cids, sentMs) => {
      released = new Set(cids);
      releasedUntilMs = sentMs + reportLastsMs(context.members());
    },
    revokeReleases: () => {
      released = new Set();
    },
    isReleased,
    isCandidate: (cid, pin) => !isProtected(cid, pin !== null) && (pin === null || isSurplus(pin)),
    drop,
    takeHeld,
    isDropping: (cid) => dropping.has(cid),
    isUnpinning: (cid) => unpinning.has(cid),
  };
}
