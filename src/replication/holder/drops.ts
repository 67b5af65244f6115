/**
 * Drops copies that this node no longer needs.
 *
 * A copy is dropped only because of one of these:
 * - the pin's committed removal (its tombstone);
 * - the committed refusal of the pin that a local add stored it for, or a proposal of that pin that
 *   no leader accepted;
 * - a committed allocation that omits this node and names the verified copies that it relied on,
 *   and only while the leader confirms those copies.
 *
 * A pin's absence proves nothing. Nor does a catalog that may have missed a later pin of the same
 * content: after a partition this node may hold the last copy of something that was removed and
 * pinned again. A part of removed content may be a pin of its own that is still being copied from
 * here. It is then held like any other copy that has not been released.
 */
import type { CidText, LogIndex, PeerId } from '../../base/brand.ts';
import { mayDrop, type PinRecord, type Tombstone } from '../../catalog/query-pins.ts';
import type { ContentEngine } from '../../content/api.ts';
import type { Adding } from '../add.ts';

/** This many copies are dropped at once, so that they share their disk syncs. */
const parallelMax = 64;

export interface DropsDeps {
  readonly self: PeerId;
  readonly engine: ContentEngine;
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly appliedIndex: () => LogIndex;
  /** Running and recent adds, whose copies are not in the catalog yet. */
  readonly adding: Pick<Adding, 'active' | 'added'>;
  /** Resolves when the catalog here has all that was committed before; rejects without a leader. */
  readonly caughtUp: () => Promise<LogIndex>;
  /** While the cluster is paused, no copy is dropped and no garbage is collected. */
  readonly paused: () => boolean;
}

export interface DropHandlers {
  /** Whether the leader confirms that the pin has enough verified copies elsewhere. */
  readonly isReleased: (cid: CidText) => boolean;
  readonly onDropped: (cid: CidText, reason: string) => void;
  /** A copy had to stay because of a pause or a running add. */
  readonly onPostponed: () => void;
}

/** Drops those of the copies for which there is a committed reason. */
export async function dropCopies(
  cids: readonly CidText[],
  deps: DropsDeps & DropHandlers,
): Promise<void> {
  const { active, added } = deps.adding;
  let current: Promise<unknown> | null = null;

  /** The committed reason that permits dropping the copy, or null. */
  async function licence(cid: CidText): Promise<string | null> {
    const appliedIndex = deps.appliedIndex();
    const pin = (await deps.query('pins.get', { cid })) as PinRecord | null;
    if (pin === null) {
      if (added.isRefused(cid, appliedIndex)) return 'refused';
      const tombstone = (await deps.query('tombstones.get', { cid })) as Tombstone | null;
      return tombstone !== null && added.removedSince(cid, tombstone.removedIndex)
        ? 'removed'
        : null;
    }
    added.seen(cid, pin.version);
    return mayDrop(pin, deps.self) && deps.isReleased(cid) ? 'allocated-elsewhere' : null;
  }

  /**
   * Like `licence`, but after catching up: an entry that is not applied here yet may have recreated
   * the pin. A pin that was refused a moment ago may have been pinned by someone else since this
   * group caught up. Without a leader the copy stays for a later round.
   */
  async function sureLicence(cid: CidText): Promise<string | null> {
    const reason = await licence(cid);
    if (reason === null) return null;
    if (current === null || reason === 'refused') current = deps.caughtUp();
    await current;
    return licence(cid);
  }

  async function drop(cid: CidText): Promise<void> {
    const reason = deps.paused() ? null : await sureLicence(cid);
    // An add stores its blocks before its pin is committed: an old tombstone must not take them.
    const addRuns = reason !== null && reason !== 'allocated-elsewhere' && active() > 0;
    if (deps.paused() || addRuns) return deps.onPostponed();
    if (reason === null) return;
    await deps.engine.unpin(cid);
    added.forget(cid);
    deps.onDropped(cid, reason);
  }

  for (let at = 0; at < cids.length; at += parallelMax) {
    current = null;
    const results = await Promise.allSettled(cids.slice(at, at + parallelMax).map(drop));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}
