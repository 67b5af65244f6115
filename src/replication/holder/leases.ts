/**
 * Keeps the copies that await their log entry, and the states of names, whose pins leave no
 * tombstone. Each has a lease (lease.ts), which the store records with the copy.
 *
 * A lease is *open* while an entry may still rely on it. An editor leases a state under the log
 * index at which it read the name, and the catalog refuses its entry once the name has a later
 * version, or the fence has passed that index. So no clock decides: time only tells the holder when
 * to propose a fence. An upload holds its lease open for a time, and no entry relies on that.
 *
 * A copy may be dropped if one read of the catalog shows that its lease is closed and that it has
 * no pin. But a node keeps its last complete state of a name while it lacks the successor, because
 * that state may be all that is left. A move is no successor
 * (cluster/catalog/names/name-lineage.ts). If the node will not catch up, it offers the state to
 * the leader, who releases it once others have the successor (leader/last-states.ts).
 */
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import {
  type CopyStatus,
  type LastState,
  lastStatesMax,
  type NameLag,
} from '#base/wire/cluster/node-message.ts';
import type { EndUpload, Prepare } from '#base/wire/files/edit-protocol.ts';
import type { LeasedName } from '#cluster/catalog/names/query-edits.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { createRounds } from '../machine/rounds.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { HolderContext } from './api.ts';
import {
  adoptState,
  fenceBelow,
  isOpen,
  joinEpoch,
  kept,
  type Lease,
  nameOf,
  newLease,
  noteLastState,
  noteWhole,
  relyOn,
  restore,
  retain,
  storedTermsOf,
  touch,
} from './lease.ts';
import {
  type Lag,
  type LeaseVerdict,
  lastStatesOf,
  type Observation,
  postponedOf,
  retentionOf,
  successorsOf,
} from './lease-rules.ts';

/** A state that has no entry after this time is fenced off. */
export const leaseMs: Ms = 60_000;
const periodMs: Ms = 1000;
/** The editor usually sends a state, or has passed it, before the holder would have fetched it. */
const fetchAfterMs: Ms = 500;
/** How long the answer to an editor waits for a copy that is being fetched. */
const answerMsMax: Ms = 500;
const firstPollMs: Ms = 10;

export interface LeasesDeps {
  /** Whether a drop is considering the copy, and whether it has asked the store to remove it. */
  readonly isDropping: (cid: CidText) => boolean;
  readonly isUnpinning: (cid: CidText) => boolean;
  /** Whether the leader confirms that the copy may go. */
  readonly isReleased: (cid: CidText) => boolean;
  /** Has the tracker check these copies. */
  readonly recheck: (cids: readonly CidText[]) => void;
}

export interface Leases {
  start(): void;
  /** The store was opened again, and may have copies of interrupted work. */
  reload(): void;
  /** Stores a state or an upload on a lease. A copy that is `pinned` is whole and synced. */
  prepare(request: Prepare): Procedure<CopyStatus>;
  endUpload(upload: EndUpload): void;
  /** This node has, or is to get, a copy of a name's state. It is fetched under its lease. */
  adopt(pin: PinRecord): void;
  /** Whether a lease forbids dropping the copy. `isPinned`: the catalog has a pin of it. */
  protects(cid: CidText, isPinned: boolean): boolean;
  /** Whether the end of a lease permits dropping the copy, if that has no pin. */
  isSpent(cid: CidText): boolean;
  /** The last states that wait for the leader's release. `isLeft`: those that a move has left. */
  offered(which: { readonly isLeft: boolean }): LastState[];
  /** The last whole states whose successor this node lacks. */
  lags(): NameLag[];
  /** The entry up to which `lags` reflects the log; null if there is no state of any name. */
  lagsThrough(): LogIndex | null;
  /** Keeps a leased copy until its re-hash has ended, even if edits pass it meanwhile. */
  keepDuring<T>(cid: CidText, rehash: Procedure<T>): Procedure<T>;
  dropped(cid: CidText): void;
  /** Judges every lease now. */
  judgeAll(): Procedure;
}

type Entry = readonly [CidText, Lease];

export function createLeases(context: HolderContext, deps: LeasesDeps): Leases {
  const { runtime, query, self, limits } = context;
  const leases = new Map<CidText, Lease>();
  const rounds = createRounds(runtime, {
    name: 'judge-leases',
    periodMs,
    run: round,
    failureText: 'the leases were not judged',
  });
  let isLoaded = false;
  let waiting: Entry[][] = [];
  /** The applied index at which the last pass over all leases began; null if one needs another. */
  let restsAt: LogIndex | null = null;

  function changed(cid: CidText): Lease {
    const lease = leases.get(cid) ?? newLease(context.appliedIndex());
    leases.set(cid, lease);
    touch(lease, runtime.nowMs());
    restsAt = null;
    return lease;
  }

  function* load(): Procedure {
    for (const stored of yield* runtime.call('store.leases', { epoch: context.epoch() })) {
      const isNews = (leases.get(stored.cid)?.row ?? 'missing') === 'missing';
      if (isNews) restore(changed(stored.cid), stored, runtime.nowMs() + leaseMs);
    }
    isLoaded = true;
  }

  function* store(
    dag: Pick<Prepare, 'cid' | 'blocks' | 'more' | 'holes'>,
    lease: Lease,
  ): Procedure<CopyStatus> {
    lease.storing += 1;
    try {
      const copy = yield* runtime.call('store.prepare', { ...dag, lease: storedTermsOf(lease) });
      if (lease.row === 'missing') lease.row = 'stored';
      return copy;
    } finally {
      lease.storing -= 1;
      lease.changes += 1;
    }
  }

  function* prepare({ cid, blocks, more, holes, wantedBy }: Prepare): Procedure<CopyStatus> {
    if (!isLoaded) yield* load();
    while (deps.isUnpinning(cid)) yield* runtime.sleep(firstPollMs);
    const lease = changed(cid);
    if ('upload' in wantedBy) lease.uploads.set(wantedBy.upload, runtime.nowMs() + wantedBy.forMs);
    else relyOn(lease, wantedBy);
    const first = yield* store({ cid, blocks, more, holes }, lease);
    // The store tries a failed copy again, so only a further failure is news.
    const isComing = ({ state, attempts, lacksOnlyHoles }: CopyStatus): boolean => {
      if (state === 'pinned' || (holes && lacksOnlyHoles)) return false;
      return state === 'queued' || state === 'fetching' || attempts === first.attempts;
    };
    const endMs = runtime.nowMs() + (more ? 0 : answerMsMax);
    let copy = first;
    for (let pauseMs = firstPollMs; isComing(copy) && runtime.nowMs() < endMs; pauseMs *= 1.5) {
      yield* runtime.sleep(pauseMs);
      const [now] = yield* runtime.call('store.pinsOf', { cids: [cid] });
      if (now === undefined) throw new AgentError('unavailable', `the copy of ${cid} is gone`);
      copy = now;
    }
    // A request without holes, such as an upload's, needs the whole DAG.
    return copy.lacksOnlyHoles && !holes ? { ...copy, lacksOnlyHoles: false } : copy;
  }

  /** Groups the leases into pages, and keeps those of one name together where they fit. */
  function pagesOfLeases(): Entry[][] {
    const pages: Entry[][] = [];
    for (const group of Map.groupBy(leases, ([, lease]) => nameOf(lease)).values()) {
      const last = pages.at(-1);
      if (last !== undefined && last.length + group.length <= limits.leases) last.push(...group);
      else
        for (let at = 0; at < group.length; at += limits.leases)
          pages.push(group.slice(at, at + limits.leases));
    }
    return pages;
  }

  /** Reads the catalog and the store. Leaves out the leases that have changed meanwhile. */
  function* read(page: readonly Entry[]): Procedure<{
    seen: Observation[];
    lastStates: Map<Observation, Lag>;
    postponed: Set<Observation>;
  }> {
    const before = page.map(([, { changes }]) => changes);
    const cids = page.map(([cid]) => cid);
    const names = [...new Set(page.flatMap(([, lease]) => nameOf(lease) ?? []))];
    if (page.some(([, { row }]) => row === 'other-epoch'))
      yield* runtime.call('catalog.catchUp', null);
    const facts = yield* query('leases.facts', { peer: self, cids, names });
    const existing = facts.names.filter((current) => current !== null);
    const currentOf = new Map<string | null, LeasedName>(existing.map((one) => [one.name, one]));
    const successors = existing.flatMap(successorsOf);
    const asked = new Set([...cids, ...successors.map(({ cid }) => cid)]);
    const held = yield* runtime.call('store.pinsOf', { cids: [...asked] });
    const copies = new Map(held.map((copy) => [copy.cid, copy]));
    const all = page.map(([cid, lease], at) => {
      return { cid, lease, pin: facts.pins[at] ?? null, copy: copies.get(cid) };
    });
    const seen = all.filter(({ cid, lease }, at) => {
      if (leases.get(cid) === lease && lease.changes === before[at]) return true;
      restsAt = null;
      return false;
    });
    for (const { lease } of seen)
      fenceBelow(lease, Math.max(facts.fence, currentOf.get(nameOf(lease))?.version ?? 0));
    for (const { lease, copy } of all) if (copy?.state === 'pinned') noteWhole(lease);
    const byName = Map.groupBy(all, ({ lease }) => nameOf(lease));
    const statesOf = ({ name }: LeasedName): Observation[] => byName.get(name) ?? [];
    const lastStates = existing.flatMap((one) => lastStatesOf(statesOf(one), one, copies));
    const postponed = existing.flatMap((one) => postponedOf(statesOf(one), one));
    return { seen, lastStates: new Map(lastStates), postponed: new Set(postponed) };
  }

  function verdictOf({ cid, lease, pin, copy }: Observation, lag: Lag | undefined): LeaseVerdict {
    if (pin?.isState && (pin.isAllocated || copy !== undefined)) {
      if (lease.row === 'stored' && copy !== undefined) return 'keep';
      return runtime.nowMs() - lease.changedMs >= fetchAfterMs ? 'store' : 'wait';
    }
    // The tombstone of an earlier pin must not decide a drop that began before this pin.
    if (deps.isDropping(cid) && lease.retention.type === 'kept') return 'wait';
    if (lease.row === 'other-epoch') return 'end';
    if (isOpen(lease, runtime.nowMs())) return 'wait';
    if (pin !== null || copy === undefined) return 'end';
    if (lag === undefined) return 'spend';
    // A holder without room tries each new state again, which must not take its offer back.
    return lag.isCatchingUp && lease.retention.type !== 'offered' ? 'wait' : 'offer';
  }

  function* judge(page: readonly Entry[]): Procedure {
    const readIndex = context.appliedIndex();
    const { seen, lastStates, postponed } = yield* read(page);
    const by = Map.groupBy(
      seen,
      (one): LeaseVerdict => (postponed.has(one) ? 'wait' : verdictOf(one, lastStates.get(one))),
    );
    const cidsOf = (verdict: LeaseVerdict): CidText[] =>
      by.get(verdict)?.map(({ cid }) => cid) ?? [];
    for (const [verdict, group] of by)
      for (const one of group)
        retain(one.lease, retentionOf(one.lease, verdict, lastStates.get(one)), runtime.nowMs());
    for (const one of seen)
      noteLastState(one.lease, lastStates.has(one) && one.copy?.state === 'pinned');
    for (const [, lease] of page) lease.judgedThrough = readIndex;
    if (
      lastStates.size > 0 ||
      by.has('wait') ||
      by.has('store') ||
      seen.some(({ lease }) => isOpen(lease, runtime.nowMs()))
    )
      restsAt = null;
    const ended = cidsOf('end');
    for (const cid of ended) leases.delete(cid);
    deps.recheck([...ended, ...cidsOf('spend')]);
    const work: Procedure<unknown>[] = (by.get('store') ?? []).flatMap(({ cid, lease }) => {
      joinEpoch(lease);
      return lease.storing > 0 || deps.isUnpinning(cid) ? [] : store({ cid, blocks: [] }, lease);
    });
    if (ended.length > 0) work.push(runtime.call('store.endLeases', { cids: ended }));
    work.push(fenceOff(seen));
    for (const outcome of yield* runtime.all(work)) if (!outcome.ok) throw outcome.error;
  }

  /** Makes sure that no entry comes for the states that have waited too long. */
  function* fenceOff(seen: readonly Observation[]): Procedure {
    const indexes = seen.flatMap(({ lease: { reliance, row, changedMs } }) => {
      if (reliance.type !== 'awaited' || row === 'other-epoch') return [];
      const isOverdue = runtime.nowMs() - changedMs >= leaseMs;
      return isOverdue && reliance.index <= context.appliedIndex() ? reliance.index : [];
    });
    if (indexes.length === 0 || context.leader() === null) return;
    const leases = Math.max(...indexes) + 1;
    yield* runtime.call('propose', { type: 'edit.fence', leases, tickets: 0 });
  }

  function* round(): Procedure<Ms> {
    if (!isLoaded) yield* load();
    if (waiting.length === 0 && restsAt !== context.appliedIndex()) {
      restsAt = context.appliedIndex();
      waiting = pagesOfLeases();
    }
    const page = waiting.pop();
    const outcome = page && (yield* attempt(judge(page)));
    if (waiting.length > 0) rounds.trigger();
    if (outcome?.ok !== false) return 0;
    restsAt = null;
    throw outcome.error;
  }

  function isSpent(cid: CidText): boolean {
    const { type } = leases.get(cid)?.retention ?? kept;
    return type === 'spent' || (type === 'offered' && deps.isReleased(cid));
  }

  function offered({ isLeft }: { readonly isLeft: boolean }): LastState[] {
    const states: LastState[] = [];
    for (const [cid, { retention }] of leases)
      if (retention.type === 'offered' && retention.isLeft === isLeft)
        states.push({ cid, name: retention.name, version: retention.version });
    return states.slice(0, lastStatesMax);
  }

  function lags(): NameLag[] {
    const states: NameLag[] = [];
    for (const [cid, { reliance, completeness }] of leases)
      if (completeness === 'last-state' && reliance.type === 'fenced' && reliance.name !== null)
        states.push({ name: reliance.name, cid, index: reliance.index });
    return states.slice(0, lastStatesMax);
  }

  function lagsThrough(): LogIndex | null {
    if (!isLoaded) return 0;
    let through = Infinity;
    for (const lease of leases.values())
      if (nameOf(lease) !== null) through = Math.min(through, lease.judgedThrough);
    return through === Infinity ? null : through;
  }

  function* keepDuring<T>(cid: CidText, rehash: Procedure<T>): Procedure<T> {
    const lease = leases.get(cid);
    if (lease === undefined) return yield* rehash;
    lease.rehashes += 1;
    try {
      return yield* rehash;
    } finally {
      lease.rehashes -= 1;
      if (isSpent(cid)) deps.recheck([cid]);
    }
  }

  return {
    start: rounds.start,
    reload: () => {
      isLoaded = false;
      rounds.trigger();
    },
    prepare,
    endUpload: ({ cid, upload }) => void leases.get(cid)?.uploads.delete(upload),
    adopt: ({ cid, name, createdIndex }) => {
      const known = leases.get(cid);
      if (known !== undefined && known.retention.type === 'kept') return;
      adoptState(changed(cid), { name, index: createdIndex - 1 });
    },
    protects: (cid, isPinned) => {
      const lease = leases.get(cid);
      if (!isLoaded) return true;
      if (lease === undefined) return false;
      return isPinned ? isOpen(lease, runtime.nowMs()) : lease.rehashes > 0 || !isSpent(cid);
    },
    isSpent,
    offered,
    lags,
    lagsThrough,
    keepDuring,
    dropped: (cid) => void leases.delete(cid),
    *judgeAll() {
      if (!isLoaded) yield* load();
      for (const page of pagesOfLeases()) yield* judge(page);
    },
  };
}
