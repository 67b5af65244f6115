/**
 * Makes the local store match this node's applied catalog, and keeps the list of exceptions. Each
 * round checks the pins that changed. A continuous scan compares everything allocated here with
 * everything held, a page at a time. So a missed change costs a scan but never a copy, and
 * unchanged pins cost almost nothing.
 *
 * The node vouches for its unlisted copies only after a whole scan has fitted into the list. The
 * scan is fast after a start, after an outage of the store, and when a copy has vanished.
 */

import { assert, present } from '#base/assert.ts';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import { clipped } from '#base/words.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { createChangeCursor } from '../machine/pin-changes.ts';
import { createRounds } from '../machine/rounds.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { HolderContext } from './api.ts';
import type { Drops } from './drops.ts';
import type { Exceptions } from './exceptions.ts';
import type { Leases } from './leases.ts';
import { differenceOf } from './list-difference.ts';
import type { AddedCopies } from './uncommitted-adds.ts';

const periodMs: Ms = 5000;
/** A page of the slow scan follows another, or a change, no sooner than this. */
const slowScanApartMs: Ms = 100;
/** A round with this many copies is part of a burst. */
const burstCopies = 10;
/** In a burst, a round is followed by the idle time of this much work, so that its groups grow. */
const burstWorkMs: Ms = 60;

export interface PinTrackerDeps {
  readonly exceptions: Exceptions;
  readonly added: AddedCopies;
  readonly drops: Drops;
  readonly leases: Leases;
  /** `through` has changed in a way that the leader is waiting for. */
  readonly onVouched: () => void;
}

export interface PinTracker {
  start(): void;
  /** An add has ended. */
  trigger(): void;
  /** The catalog has changed, and an add may be waiting for its copy here. */
  hurry(): void;
  /** The catalog has changed, and nobody waits. */
  later(): void;
  /** The store reports a copy's state. */
  noticed(status: CopyStatus): void;
  /** Checks these copies in the next round. */
  recheck(cids: readonly CidText[]): void;
  /** Waits until the catalog's changes so far are carried out, or for a few seconds. */
  settled(): Procedure;
  /** Vouches for nothing until all copies have been compared with the catalog again. */
  rescan(): void;
  /** Every copy allocated here up to this index is complete or an exception; null if unknown. */
  through(): LogIndex | null;
  /** Whether some exceptions did not fit into the list. */
  hasOverflowed(): boolean;
}

interface Scan {
  after: CidText | null;
  readonly isFast: boolean;
  /** Every exception since the scan began is listed. */
  isFaithful: boolean;
}

/** What the checks of one round have found. */
interface Findings {
  /** Copies that may be unneeded. */
  readonly needless: CidText[];
  /** Some checked pin is allocated here, and no edit's entry has told the leader of that copy. */
  concernsSelf: boolean;
}

const newScan = (isFast: boolean): Scan => ({ after: null, isFast, isFaithful: true });

export function createPinTracker(context: HolderContext, deps: PinTrackerDeps): PinTracker {
  const { runtime, query, self, limits } = context;
  const { exceptions, added, drops, leases } = deps;
  const changes = createChangeCursor(context.appliedIndex);
  const rounds = createRounds(runtime, {
    name: 'reconcile-local-copies',
    periodMs,
    run: reconcile,
    failureText: 'the local copies were not reconciled',
  });
  /** Pins whose copy here may not be as the catalog wants it. */
  const open = new Set<CidText>();
  /** The pins of the page of changes that was just read. The next check takes them. */
  const justRead = new Map<CidText, PinRecord>();
  let scan = newScan(true);
  let through: LogIndex | null = null;
  /**
   * The index at the last end of the list of changes. Before that end, a pin that has changed twice
   * may still be ahead of the cursor although its allocation is behind it.
   */
  let caughtUp: LogIndex | null = null;
  let overflowed = false;
  /** A copy stayed because of a pause, so a fast scan must find it again. */
  let postponed = false;
  /** The store has reported changes since the last round. */
  let isBusy = false;
  let slowScanAtMs: Ms = -Infinity;
  /** `caughtUp` as of the last round that has ended. */
  let carriedOut: LogIndex = 0;
  const roundCounts = { begun: 0, ended: 0 };

  function withdraw(): void {
    if (through === null) return;
    through = null;
    deps.onVouched();
  }

  function rescan(): void {
    scan = newScan(true);
    withdraw();
    rounds.trigger();
  }

  function list(status: CopyStatus): boolean {
    if (exceptions.put(status)) return true;
    overflowed = true;
    scan.isFaithful = false;
    withdraw();
    return false;
  }

  function listMissing(cid: CidText, lastError: string | null): void {
    const progress = { attempts: 0, bytesDone: 0, bytesTotal: null, blocks: 0 };
    const state = lastError === null ? 'queued' : 'failed';
    list({ cid, state, sinceMs: context.wallMs(), ...progress, lastError });
  }

  /** Compares the next page of allocations with the local copies. Returns true at the end. */
  function* compare(current: Scan): Procedure<boolean> {
    justRead.clear();
    const range = { after: current.after, limit: limits.page };
    const page = yield* query('allocations.forPeer', { peer: self, ...range });
    const held = yield* runtime.call('store.pins', range);
    const { onlyFirst, onlySecond, after } = differenceOf(
      { keys: page.cids, last: page.next === null },
      { keys: held.map(({ cid }) => cid), last: held.length < limits.page },
    );
    for (const cid of [...onlyFirst, ...onlySecond]) open.add(cid);
    for (const { cid, state } of held)
      if ((exceptions.get(cid)?.state ?? 'pinned') !== state) open.add(cid);
    current.after = after;
    return after === null;
  }

  function* fetch(cids: readonly CidText[]): Procedure {
    for (const cid of cids) listMissing(cid, null);
    for (const { cid, error } of yield* runtime.call('store.pin', { cids })) {
      listMissing(cid, clipped(error, 1024));
      runtime.failure("a pin can't be held here", new AgentError('bad-request', error));
    }
  }

  /** Whether this node has vouched for a complete copy of the pin. */
  const isVouchedFor = ({ cid, allocation }: PinRecord): boolean =>
    through !== null && allocation.version <= through && exceptions.get(cid) === undefined;

  const isSmallAndNew = ({ blocks, allocation }: PinRecord): boolean =>
    blocks === 1 && allocation.peers.includes(self) && allocation.version > (through ?? Infinity);

  function* openChanged(): Procedure {
    justRead.clear();
    const read = changes.read(limits.page);
    if (read === null) return;
    const page = yield* query('pins.changedWhole', read.args);
    for (const cid of read.take(page)) open.add(cid);
    // A name's state may go without a tombstone, so no later change would correct its record.
    for (const pin of page.pins) if (pin.kind !== 'state') justRead.set(pin.cid, pin);
  }

  function* pinsOf(cids: readonly CidText[]): Procedure<(PinRecord | null)[]> {
    const known = new Map(justRead);
    justRead.clear();
    const unread = cids.filter((cid) => !known.has(cid));
    const pins = unread.length === 0 ? [] : (yield* query('pins.getMany', { cids: unread })).pins;
    for (const pin of pins) if (pin !== null) known.set(pin.cid, pin);
    return cids.map((cid) => known.get(cid) ?? null);
  }

  /** Fetches the missing copies and lists the exceptions. */
  function* check(cids: readonly CidText[], findings: Findings): Procedure {
    const pins = yield* pinsOf(cids);
    const small = pins.flatMap((pin) => (pin !== null && isSmallAndNew(pin) ? pin.cid : []));
    // Most small copies are then complete at once, and never become exceptions.
    const copies = yield* small.length > 0
      ? runtime.call('store.pinPushed', { cids: small, asked: cids })
      : runtime.call('store.pinsOf', { cids });
    const held = new Map(copies.map((copy) => [copy.cid, copy]));
    const missing: CidText[] = [];
    for (const [i, cid] of cids.entries()) {
      const pin = pins[i] ?? null;
      const copy = held.get(cid);
      const wanted = pin?.allocation.peers.includes(self) ?? false;
      findings.concernsSelf ||= wanted && !pin?.positions?.stored.includes(self);
      if (pin !== null) added.forget(cid);
      const isState = pin?.kind === 'state';
      if (isState && (wanted || copy !== undefined)) leases.adopt(pin);
      if (pin !== null && wanted && copy === undefined) {
        if (isVouchedFor(pin)) rescan();
        if (isState) listMissing(cid, null);
        else missing.push(cid);
        continue;
      }
      const isComplete = copy?.state === 'pinned';
      if (pin === null || copy === undefined || (wanted && isComplete)) exceptions.remove(cid);
      else list(copy);
      if (copy !== undefined && drops.isCandidate(cid, pin)) findings.needless.push(cid);
    }
    if (missing.length > 0) yield* fetch(missing);
  }

  /** Runs `work`, and leaves the CIDs for the next round if it fails. */
  function* orReopen(cids: readonly CidText[], work: Procedure): Procedure {
    try {
      yield* work;
    } catch (thrown) {
      for (const cid of cids) open.add(cid);
      throw thrown;
    }
  }

  function* checkOpen(): Procedure<Findings> {
    const cids = [...open];
    const findings: Findings = { needless: [], concernsSelf: false };
    for (let at = 0; at < cids.length; at += limits.page) {
      const page = cids.slice(at, at + limits.page);
      // A copy that changes during its check is opened again.
      for (const cid of page) open.delete(cid);
      yield* orReopen(page, check(page, findings));
    }
    return findings;
  }

  /** Finds the copies to check. Returns true if the scan has reached its end. */
  function* gather(current: Scan): Procedure<boolean> {
    const before = open.size;
    caughtUp ??= changes.through();
    for (const cid of added.settle(context.appliedIndex())) open.add(cid);
    for (const cid of drops.takeHeld()) open.add(cid);
    do yield* openChanged();
    while (changes.more() && open.size < limits.checks);
    if (!changes.more()) caughtUp = changes.through();
    // A slow scan yields to a burst of changes.
    const isQuiet = open.size === before && !isBusy && runtime.nowMs() >= slowScanAtMs;
    const pages = current.isFast ? limits.scanPages : Number(isQuiet);
    isBusy = false;
    if (isQuiet || open.size > before) slowScanAtMs = runtime.nowMs() + slowScanApartMs;
    // A fast scan advances in every round, however many copies are open.
    for (let page = 0; page < pages && (page === 0 || open.size < limits.checks); page++)
      if (yield* compare(current)) {
        // A listed copy that has vanished and is not allocated here is on neither side of a page.
        if (current.isFast) for (const { cid } of exceptions.all()) open.add(cid);
        return true;
      }
    return false;
  }

  /** Vouches for the changes that were checked, if the list is known to be complete. */
  function advance(isScanComplete: boolean, concernsSelf: boolean): void {
    if (through === null && !isScanComplete) return;
    const before = through;
    through = present(caughtUp, 'the index of the checked changes');
    overflowed = false;
    assert(through >= (before ?? 0), 'a node vouches for ever newer entries');
    if (through !== before && (concernsSelf || before === null)) deps.onVouched();
  }

  function* reconcile(): Procedure<Ms> {
    const begunMs = runtime.nowMs();
    const current = scan;
    roundCounts.begun += 1;
    const isAtEnd = yield* gather(current);
    const isBurst = open.size >= burstCopies;
    const { needless, concernsSelf } = yield* checkOpen();
    const hasEnded = isAtEnd && current === scan;
    advance(hasEnded && current.isFaithful, concernsSelf);
    if (hasEnded) scan = newScan(false);
    if (!context.paused()) yield* orReopen(needless, drops.drop(needless));
    if (context.paused()) postponed ||= needless.length > 0;
    const mayDropNow = postponed && !context.paused();
    if (!scan.isFast && (mayDropNow || (overflowed && exceptions.hasRoom()))) {
      scan = newScan(true);
      postponed &&= !mayDropNow;
    }
    carriedOut = caughtUp ?? 0;
    roundCounts.ended = roundCounts.begun;
    if (open.size > 0 || changes.more() || scan.isFast) rounds.trigger();
    // Most of a round is spent waiting for the catalog's and the store's threads.
    return Math.max((runtime.nowMs() - begunMs) / 8, isBurst ? burstWorkMs : 0);
  }

  return {
    start: rounds.start,
    trigger: rounds.trigger,
    hurry: rounds.hurry,
    later: rounds.later,
    *settled() {
      const index = context.appliedIndex();
      const endMs = runtime.nowMs() + periodMs;
      const next = roundCounts.begun + 1;
      const isSettled = (): boolean => carriedOut >= index && roundCounts.ended >= next;
      rounds.hurry();
      while (!isSettled() && runtime.nowMs() < endMs) yield* runtime.sleep(slowScanApartMs);
    },
    rescan,
    through: () => through,
    hasOverflowed: () => overflowed,
    recheck: (cids) => {
      if (cids.length === 0) return;
      if (open.size < limits.checks) for (const cid of cids) open.add(cid);
      rounds.trigger();
    },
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
  };
}
