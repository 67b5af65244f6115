/**
 * Makes the local store match this node's applied catalog. Each round checks the pins that changed,
 * and one page (up to 1,000 pins) of a continuous scan over everything allocated or held here. So a
 * missed change costs a scan but never a copy, and unchanged pins cost almost nothing.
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
 *
 * Unpinned blocks are collected shortly after a copy is dropped. They are also collected after
 * every start, because a crash before that or during an add leaves some, and once a day, because
 * some become garbage through time alone.
 */
import type { CidText, LogIndex, Ms, PeerId } from '../../base/brand.ts';
import { mayDrop, type PinRecord, type Tombstone } from '../../catalog/query-pins.ts';
import type { ContentEngine, PinStatus } from '../../content/api.ts';
import { createReconcileLoop } from '../../system/reconcile-loop.ts';
import type { Adding } from '../add.ts';
import { createPinChanges } from '../pin-changes.ts';
import { differenceOf } from './list-difference.ts';

const collectAfterMs = 30_000;
const collectEveryMs = 86_400_000;
const pageLimit = 1000;
/** The most suspect copies that one round checks. */
const checksMax = 5000;

export interface PinTrackerDeps {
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
  /** A new or changed pin already has its copy here, which the leader may not know. */
  readonly onHeld: (copy: PinStatus) => void;
  readonly onForgotten: (cid: CidText, reason: string) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface PinTracker {
  start(): void;
  stop(): Promise<void>;
  /** The catalog may have changed. */
  trigger(): void;
  /** The leader confirms that exactly these pins have enough verified copies elsewhere. */
  release(cids: readonly CidText[]): void;
  /** The engine restarted. Its interrupted work may have left blocks behind. */
  restarted(): void;
}

export function createPinTracker(deps: PinTrackerDeps): PinTracker {
  const { self, engine } = deps;
  const { active, added } = deps.adding;
  const changes = createPinChanges(deps);
  /** Pins whose copy here may not be as the catalog wants it. */
  const open = new Set<CidText>();
  let walkedTo: CidText | null = null;
  /** Until the scan ends, its next page follows at once. */
  let hurried = true;
  /** The next scan must hurry too, because a droppable copy had to stay. */
  let postponed = false;
  let released: ReadonlySet<CidText> = new Set();
  /** This round has waited for all that was committed before it. */
  let isCurrent = false;
  let collectTimer: NodeJS.Timeout | null = null;
  /** When each recently dropped copy was dropped. Its blocks must stay for a while. */
  const recent = new Map<CidText, Ms>();
  let daily: NodeJS.Timeout | undefined;
  let running = false;
  const rounds = createReconcileLoop({
    periodMs: 5000,
    gatherMs: 20,
    apartMs: 200,
    run: reconcile,
    onFailure: (error) => deps.onFailure('the local copies were not reconciled', error),
  });

  /** Compares the next page of allocations with the local copies, and returns the differences. */
  async function walk(): Promise<CidText[]> {
    const page = (await deps.query('allocations.forPeer', {
      peer: self,
      after: walkedTo,
      limit: pageLimit,
    })) as { pins: PinRecord[]; next: string | null };
    const held = await engine.pins(walkedTo, pageLimit);
    for (const { cid, version } of page.pins) added.seen(cid, version);
    const { onlyFirst, onlySecond, after } = differenceOf(
      { keys: page.pins.map(({ cid }) => cid), last: page.next === null },
      { keys: held.map(({ cid }) => cid), last: held.length < pageLimit },
    );
    walkedTo = after;
    if (after === null) {
      hurried = postponed;
      postponed = false;
    }
    return [...onlyFirst, ...onlySecond];
  }

  function fetch(cid: CidText): void {
    try {
      engine.pin(cid);
    } catch (error) {
      // The engine would refuse it again, so it must not block the others.
      open.delete(cid);
      deps.onFailure("a pin can't be held here", error);
    }
  }

  /** Fetches missing copies, and returns those that may be unneeded. */
  async function check(cids: readonly CidText[]): Promise<CidText[]> {
    const needless: CidText[] = [];
    const answer = (await deps.query('pins.getMany', { cids })) as { pins: (PinRecord | null)[] };
    const held = new Map((await engine.pinsOf(cids)).map((copy) => [copy.cid, copy]));
    for (const [i, cid] of cids.entries()) {
      const pin = answer.pins[i] ?? null;
      const copy = held.get(cid);
      if (pin !== null) {
        added.seen(cid, pin.version);
        if (copy?.state === 'pinned') deps.onHeld(copy);
      }
      const wanted = pin?.allocation.peers.includes(self) ?? false;
      // It stays open until the engine has it.
      if (wanted && copy === undefined) fetch(cid);
      else if (!wanted && copy !== undefined && (pin === null || isReleased(pin)))
        needless.push(cid);
      else open.delete(cid);
    }
    return needless;
  }

  const isReleased = (pin: PinRecord): boolean => mayDrop(pin, self) && released.has(pin.cid);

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
    return mayDrop(pin, self) && released.has(cid) ? 'allocated-elsewhere' : null;
  }

  /**
   * Like `licence`, but after catching up: an entry that is not applied here yet may have recreated
   * the pin. A pin that was refused during this round may have been pinned by someone else since
   * the round began. Without a leader the copy stays for a later round.
   */
  async function sureLicence(cid: CidText): Promise<string | null> {
    const reason = await licence(cid);
    if (reason === null || (isCurrent && reason !== 'refused')) return reason;
    await deps.caughtUp();
    isCurrent = true;
    return licence(cid);
  }

  async function forget(cid: CidText): Promise<void> {
    const reason = deps.paused() ? null : await sureLicence(cid);
    // An add stores its blocks before its pin is committed: an old tombstone must not take them.
    const mustWait = deps.paused() || (reason !== 'allocated-elsewhere' && active() > 0);
    postponed ||= mustWait;
    if (reason === null || mustWait) return;
    await engine.unpin(cid);
    recent.delete(cid); // the oldest comes first
    recent.set(cid, performance.now());
    added.forget(cid);
    collectLater();
    deps.onForgotten(cid, reason);
  }

  async function reconcile(): Promise<Ms> {
    const begunMs = performance.now();
    isCurrent = false;
    if (open.size < checksMax) {
      for (const cid of await changes.next(pageLimit)) open.add(cid);
      for (const cid of await walk()) open.add(cid);
    }
    const cids = [...open].slice(0, checksMax);
    const needless: CidText[] = [];
    for (let at = 0; at < cids.length; at += pageLimit)
      needless.push(...(await check(cids.slice(at, at + pageLimit))));
    for (const cid of needless) {
      await forget(cid);
      open.delete(cid);
    }
    const goesOn = hurried && !deps.paused() && active() === 0;
    if (open.size > 0 || changes.more() || goesOn) rounds.trigger();
    return performance.now() - begunMs;
  }

  /** One collection at a time. A copy dropped during one is spared and needs the next. */
  function collectLater(afterMs: Ms = collectAfterMs): void {
    if (!running) return;
    collectTimer ??= setTimeout(async () => {
      const againMs = await collect().catch((error: unknown) => {
        if (running) deps.onFailure('garbage was not collected', error);
        return collectAfterMs;
      });
      collectTimer = null;
      if (againMs !== null) collectLater(againMs);
    }, afterMs);
  }

  async function keepParts(): Promise<void> {
    for (let after: CidText | null = null; ; ) {
      const page = (await deps.query('pins.list', { after, limit: pageLimit })) as {
        pins: PinRecord[];
        next: CidText | null;
      };
      const needed = page.pins.filter((pin) => !mayDrop(pin, self)).map(({ cid }) => cid);
      for (const cid of await engine.abandoned(needed)) engine.pin(cid);
      after = page.next;
      if (after === null) return;
    }
  }

  /** Collects garbage. Returns the delay until there is more to collect, or null. */
  async function collect(): Promise<Ms | null> {
    if (deps.paused()) return collectAfterMs;
    await keepParts();
    const dueMs = performance.now() - collectAfterMs;
    for (const [cid, atMs] of recent) if (atMs <= dueMs) recent.delete(cid);
    // Spare recent ones: a user may undo a removal, and all nodes collect at about the same time.
    await engine.collectGarbage([...recent.keys()]);
    const [oldestMs] = recent.values();
    if (oldestMs === undefined) return null;
    return Math.max(1, oldestMs + collectAfterMs - performance.now());
  }

  return {
    start: () => {
      running = true;
      rounds.start();
      collectLater();
      daily = setInterval(collectLater, collectEveryMs);
    },
    stop: async () => {
      running = false;
      clearInterval(daily);
      if (collectTimer !== null) clearTimeout(collectTimer);
      await rounds.stop();
    },
    trigger: rounds.trigger,
    release: (cids) => {
      if (open.size < checksMax) for (const cid of cids) if (!released.has(cid)) open.add(cid);
      released = new Set(cids);
      if (cids.length > 0) rounds.trigger();
    },
    restarted: () => {
      // Lost calls may have left gaps anywhere, so another full scan follows this one.
      hurried = true;
      postponed = true;
      collectLater();
      rounds.trigger();
    },
  };
}
