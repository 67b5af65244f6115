/**
 * Makes the local store match this node's applied catalog, and keeps the list of exceptions. Each
 * round checks the pins that changed. A continuous scan compares everything allocated here with
 * everything held, a page at a time. So a missed change costs a scan but never a copy, and
 * unchanged pins cost almost nothing.
 *
 * The node vouches for its unlisted copies only after a whole scan has fitted into the list. The
 * scan is fast after a start, after a restart of the engine, and when a copy has vanished.
 */
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import { errorText } from '../../base/error.ts';
import { mayDrop, type PinRecord } from '../../catalog/query-pins.ts';
import type { CidPage } from '../../catalog/query-placements.ts';
import type { PinStatus } from '../../content/api.ts';
import { createReconcileLoop } from '../../system/reconcile-loop.ts';
import { createPinChanges } from '../pin-changes.ts';
import { type DropsDeps, dropCopies } from './drops.ts';
import type { Exceptions } from './exceptions.ts';
import { createGarbage } from './garbage.ts';
import { differenceOf } from './list-difference.ts';

const pageLimit = 1000;
/** A round stops looking for more copies to check once it has this many. */
const checksMax = 5000;
/** The pages that a fast scan compares in one round. */
const fastPagesMax = 20;
/** A round with this many copies rests as after this much work, so that groups grow in a burst. */
const [burstCopies, burstWorkMs] = [10, 60];

export interface PinTrackerDeps extends DropsDeps {
  readonly exceptions: Exceptions;
  /** A new or changed pin already has its copy here, which the leader may not know. */
  readonly onHeld: (copy: PinStatus) => void;
  /** `through` has changed in a way that the leader is waiting for. */
  readonly onVouched: () => void;
  readonly onForgotten: (cid: CidText, reason: string) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface PinTracker {
  start(): void;
  stop(): Promise<void>;
  /** The catalog may have changed. */
  trigger(): void;
  /** The engine reports a copy's state. */
  noticed(status: PinStatus): void;
  /** Checks these copies in the next round. */
  recheck(cids: readonly CidText[]): void;
  /** Every copy allocated here up to this index is complete or an exception; null if unknown. */
  through(): LogIndex | null;
  /** The leader confirms that exactly these pins have enough verified copies elsewhere. */
  release(cids: readonly CidText[]): void;
  /** The engine restarted. Its interrupted work may have left blocks behind. */
  restarted(): void;
}

const absent = (cid: CidText, lastError: string | null): PinStatus => ({
  cid,
  state: lastError === null ? 'queued' : 'failed',
  sinceMs: Date.now(),
  attempts: 0,
  bytesDone: 0,
  bytesTotal: null,
  blocks: 0,
  lastError,
});

export function createPinTracker(deps: PinTrackerDeps): PinTracker {
  const { self, engine, exceptions } = deps;
  const { active, added } = deps.adding;
  const changes = createPinChanges(deps);
  const garbage = createGarbage(deps);
  /** Pins whose copy here may not be as the catalog wants it. */
  const open = new Set<CidText>();
  /** `isFaithful`: every exception since the scan began is listed. */
  let scan = { after: null as CidText | null, isFast: true, isFaithful: true };
  let through: LogIndex | null = null;
  let overflowed = false;
  /** A droppable copy had to stay, so a fast scan must find it again. */
  let postponed = false;
  /** The engine has reported changes since the last round. */
  let isBusy = false;
  let released: ReadonlySet<CidText> = new Set();
  const rounds = createReconcileLoop({
    periodMs: 5000,
    gatherMs: 20,
    apartMs: 100,
    run: reconcile,
    onFailure: (error) => deps.onFailure('the local copies were not reconciled', error),
  });

  function withdraw(): void {
    if (through === null) return;
    through = null;
    deps.onVouched();
  }

  function scanAnew(): void {
    scan = { after: null, isFast: true, isFaithful: true };
    withdraw();
    rounds.trigger();
  }

  function list(status: PinStatus): boolean {
    if (exceptions.put(status)) return true;
    overflowed = true;
    scan.isFaithful = false;
    withdraw();
    return false;
  }

  /** Compares the next page of allocations with the local copies. Returns true at the end. */
  async function compare(current: typeof scan): Promise<boolean> {
    const asked = { peer: self, after: current.after, limit: pageLimit };
    const page = (await deps.query('allocations.forPeer', asked)) as CidPage;
    const held = await engine.pins(current.after, pageLimit);
    const { onlyFirst, onlySecond, after } = differenceOf(
      { keys: page.cids, last: page.next === null },
      { keys: held.map(({ cid }) => cid), last: held.length < pageLimit },
    );
    for (const cid of [...onlyFirst, ...onlySecond]) open.add(cid);
    for (const { cid, state } of held)
      if ((exceptions.get(cid)?.state ?? 'pinned') !== state) open.add(cid);
    current.after = after;
    return after === null;
  }

  function fetch(cid: CidText): void {
    try {
      list(absent(cid, null));
      engine.pin(cid);
    } catch (error) {
      list(absent(cid, errorText(error).slice(0, 1024)));
      deps.onFailure("a pin can't be held here", error);
    }
  }

  /** Whether this node has vouched for a complete copy of the pin. */
  const isVouchedFor = ({ cid, allocation }: PinRecord): boolean =>
    through !== null && allocation.version <= through && exceptions.get(cid) === undefined;

  /** Fetches missing copies, lists the exceptions, and returns the copies that may be unneeded. */
  async function check(cids: readonly CidText[]) {
    const needless: CidText[] = [];
    let concernsSelf = false;
    const answer = (await deps.query('pins.getMany', { cids })) as { pins: (PinRecord | null)[] };
    const held = new Map((await engine.pinsOf(cids)).map((copy) => [copy.cid, copy]));
    for (const [i, cid] of cids.entries()) {
      const pin = answer.pins[i] ?? null;
      const copy = held.get(cid);
      const wanted = pin?.allocation.peers.includes(self) ?? false;
      concernsSelf ||= wanted;
      if (pin !== null) added.seen(cid, pin.version);
      if (pin !== null && wanted && copy === undefined) {
        if (isVouchedFor(pin)) scanAnew();
        fetch(cid);
        continue;
      }
      const isComplete = copy?.state === 'pinned';
      if (pin !== null && isComplete) deps.onHeld(copy);
      if (pin === null || copy === undefined || (wanted && isComplete)) exceptions.remove(cid);
      else list(copy);
      if (copy === undefined || wanted) continue;
      if (pin === null || (mayDrop(pin, self) && released.has(cid))) needless.push(cid);
    }
    return { needless, concernsSelf };
  }

  const drop = (cids: readonly CidText[]): Promise<void> =>
    dropCopies(cids, {
      ...deps,
      isReleased: (cid) => released.has(cid),
      onPostponed: () => {
        postponed = true;
      },
      onDropped: (cid, reason) => {
        exceptions.remove(cid);
        garbage.dropped(cid);
        deps.onForgotten(cid, reason);
      },
    });

  /** Runs `work`, and leaves the CIDs for the next round if it fails. */
  async function orReopen<T>(cids: readonly CidText[], work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (thrown) {
      for (const cid of cids) open.add(cid);
      throw thrown;
    }
  }

  async function checkOpen() {
    const cids = [...open];
    const needless: CidText[] = [];
    let concernsSelf = false;
    for (let at = 0; at < cids.length; at += pageLimit) {
      const page = cids.slice(at, at + pageLimit);
      // A copy that changes during its check is opened again.
      for (const cid of page) open.delete(cid);
      const found = await orReopen(page, check(page));
      needless.push(...found.needless);
      concernsSelf ||= found.concernsSelf;
    }
    return { needless, concernsSelf };
  }

  /** Finds the copies to check. Returns true if the scan has reached its end. */
  async function gather(current: typeof scan): Promise<boolean> {
    const before = open.size;
    do for (const cid of await changes.next(pageLimit)) open.add(cid);
    while (changes.more() && open.size < checksMax);
    // A slow scan yields to a burst of changes.
    const pages = current.isFast ? fastPagesMax : Number(open.size === before && !isBusy);
    isBusy = false;
    for (let page = 0; page < pages && open.size < checksMax; page++)
      if (await compare(current)) return true;
    return false;
  }

  async function reconcile(): Promise<Ms> {
    const begunMs = performance.now();
    const current = scan;
    const hasEnded = await gather(current);
    const isBurst = open.size >= burstCopies;
    const { needless, concernsSelf } = await checkOpen();
    const before = through;
    const isComplete = hasEnded && current === scan && current.isFaithful;
    if (through !== null || isComplete) through = changes.through();
    if (through !== before && (concernsSelf || before === null)) deps.onVouched();
    if (isComplete) overflowed = false;
    if (hasEnded && current === scan) scan = { after: null, isFast: false, isFaithful: true };
    await orReopen(needless, drop(needless));
    const mayDropNow = postponed && !deps.paused() && active() === 0;
    if (!scan.isFast && (mayDropNow || (overflowed && exceptions.hasRoom()))) {
      scan = { after: null, isFast: true, isFaithful: true };
      postponed = false;
    }
    if (open.size > 0 || changes.more() || scan.isFast) rounds.trigger();
    // Most of a round is spent waiting for the catalog's and the engine's threads.
    return Math.max((performance.now() - begunMs) / 8, isBurst ? burstWorkMs : 0);
  }

  function recheck(cids: readonly CidText[]): void {
    if (cids.length === 0) return;
    if (open.size < checksMax) for (const cid of cids) open.add(cid);
    rounds.trigger();
  }

  return {
    start: () => {
      rounds.start();
      garbage.start();
    },
    stop: async () => {
      garbage.stop();
      await rounds.stop();
    },
    trigger: rounds.trigger,
    recheck,
    through: () => through,
    noticed: (status) => {
      const before = exceptions.get(status.cid)?.state ?? 'pinned';
      const isComplete = status.state === 'pinned';
      // Whether a complete copy is an exception depends on the catalog, so a check decides that.
      if (!isComplete && !list(status)) return;
      if (isComplete === (before === 'pinned')) return;
      isBusy = true;
      open.add(status.cid);
      rounds.trigger();
    },
    release: (cids) => {
      recheck(cids.filter((cid) => !released.has(cid)));
      released = new Set(cids);
      if (cids.length > 0) rounds.trigger();
    },
    restarted: () => {
      // Lost calls may have left gaps anywhere.
      scanAnew();
      garbage.collectLater();
    },
  };
}
