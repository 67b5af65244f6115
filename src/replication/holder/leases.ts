/**
 * Keeps the copies that await their log entry, and the states of names, whose pins leave no
 * tombstone. Each has a lease, which the store records with the copy.
 *
 * A lease is *open* while an entry may still rely on it. An editor leases a state under the log
 * index at which it read the name, and the catalog refuses its entry once the name has a later
 * version, or the fence has passed that index. So no clock decides: time only tells the holder when
 * to propose a fence. An upload holds its lease open for a time, and no entry relies on that.
 *
 * A copy may be dropped if one read of the catalog shows that its lease is closed and that it has
 * no pin. But a node keeps its last complete state of a name while it lacks the successor, because
 * that state may be all that is left. A move is no successor (catalog/name-lineage.ts). If the node
 * will not catch up, it offers the state to the leader, who releases it once others have the
 * successor (leader/last-states.ts).
 */
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { EndUpload, Prepare } from '../../wire/edit-protocol.ts';
import {
  type CopyStatus,
  type LastState,
  lastStatesMax,
  type NameLag,
} from '../../wire/node-message.ts';
import { createRounds } from '../machine/rounds.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { HolderContext } from './api.ts';
import {
  kept,
  type Lag,
  type Lease,
  lastStatesOf,
  type Observation,
  postponedOf,
  retentionOf,
  successorsOf,
  type Verdict,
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
    periodMs,
    run: round,
    failureText: 'the leases were not judged',
  });
  let isLoaded = false;
  let waiting: Entry[][] = [];
  /** The applied index at which the last pass over all leases began; null if one needs another. */
  let restsAt: LogIndex | null = null;

  function changed(cid: CidText): Lease {
    const lease = leases.get(cid) ?? {
      name: '',
      index: 0,
      isFenced: true,
      uploads: new Map(),
      storing: 0,
      changes: 0,
      changedMs: 0,
      isStored: false,
      wasComplete: false,
      isOfEpoch: true,
      rehashes: 0,
      retention: kept,
      isLast: false,
      judgedThrough: context.appliedIndex(),
    };
    leases.set(cid, lease);
    lease.changes += 1;
    lease.changedMs = runtime.nowMs();
    lease.retention = kept;
    restsAt = null;
    return lease;
  }

  function isOpen({ isFenced, storing, uploads }: Lease): boolean {
    for (const [id, untilMs] of uploads) if (untilMs <= runtime.nowMs()) uploads.delete(id);
    return !isFenced || storing > 0 || uploads.size > 0;
  }

  /** An entry may now rely on the lease, besides any that could before. */
  function relyOn(lease: Lease, name: string, index: LogIndex): void {
    const isAlone = lease.isFenced || !lease.isOfEpoch;
    lease.name = isAlone || lease.name === name ? name : '';
    lease.index = isAlone ? index : Math.max(lease.index, index);
    lease.isFenced = false;
    lease.isOfEpoch = true;
  }

  function* load(): Procedure {
    for (const stored of yield* runtime.call('store.leases', { epoch: context.epoch() })) {
      if (leases.get(stored.cid)?.isStored) continue;
      const lease = changed(stored.cid);
      if (stored.index > 0) relyOn(lease, stored.name, stored.index);
      // The entry of an interrupted add may still be on its way.
      else lease.uploads.set('', runtime.nowMs() + leaseMs);
      lease.isStored = true;
      lease.wasComplete = true;
      lease.isOfEpoch = stored.isOfEpoch;
      lease.judgedThrough = 0;
    }
    isLoaded = true;
  }

  function* store(
    dag: Pick<Prepare, 'cid' | 'blocks' | 'more' | 'holes'>,
    lease: Lease,
  ): Procedure<CopyStatus> {
    const { name, index } = lease;
    lease.storing += 1;
    try {
      const copy = yield* runtime.call('store.prepare', { ...dag, lease: { name, index } });
      lease.isStored = true;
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
    else relyOn(lease, wantedBy.name, wantedBy.index);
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
    for (const group of Map.groupBy(leases, ([, { name }]) => name).values()) {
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
    const names = [...new Set(page.flatMap(([, { name }]) => name || []))];
    if (page.some(([, { isOfEpoch }]) => !isOfEpoch)) yield* runtime.call('catalog.catchUp', null);
    const facts = yield* query('leases.facts', { peer: self, cids, names });
    const currentOf = new Map(names.map((name, at) => [name, facts.names[at] ?? null]));
    const successors = facts.names.flatMap((current) => (current ? successorsOf(current) : []));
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
      lease.isFenced ||=
        lease.index < Math.max(facts.fence, currentOf.get(lease.name)?.version ?? 0);
    for (const { lease, copy } of all) lease.wasComplete ||= copy?.state === 'pinned';
    const byName = Map.groupBy(all, ({ lease }) => lease.name);
    const lastStates = [...byName].flatMap(([name, ofName]) =>
      lastStatesOf(ofName, currentOf.get(name) ?? null, copies),
    );
    const postponed = [...byName].flatMap(([name, ofName]) =>
      postponedOf(ofName, currentOf.get(name) ?? null),
    );
    return { seen, lastStates: new Map(lastStates), postponed: new Set(postponed) };
  }

  function verdictOf({ cid, lease, pin, copy }: Observation, lag: Lag | undefined): Verdict {
    if (pin?.isState && (pin.isAllocated || copy !== undefined)) {
      if (lease.isStored && lease.isOfEpoch && copy !== undefined) return 'keep';
      return runtime.nowMs() - lease.changedMs >= fetchAfterMs ? 'store' : 'wait';
    }
    // The tombstone of an earlier pin must not decide a drop that began before this pin.
    if (deps.isDropping(cid) && lease.retention.type === 'kept') return 'wait';
    if (!lease.isOfEpoch) return 'end';
    if (isOpen(lease)) return 'wait';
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
      (one): Verdict => (postponed.has(one) ? 'wait' : verdictOf(one, lastStates.get(one))),
    );
    const cidsOf = (verdict: Verdict): CidText[] => by.get(verdict)?.map(({ cid }) => cid) ?? [];
    for (const [verdict, group] of by)
      for (const one of group)
        one.lease.retention = retentionOf(one.lease, verdict, lastStates.get(one));
    for (const one of seen) one.lease.isLast = lastStates.has(one) && one.copy?.state === 'pinned';
    for (const [, lease] of page) lease.judgedThrough = readIndex;
    if (
      lastStates.size > 0 ||
      by.has('wait') ||
      by.has('store') ||
      seen.some(({ lease }) => isOpen(lease))
    )
      restsAt = null;
    const ended = cidsOf('end');
    for (const cid of ended) leases.delete(cid);
    deps.recheck([...ended, ...cidsOf('spend')]);
    const work: Procedure<unknown>[] = (by.get('store') ?? []).flatMap(({ cid, lease }) => {
      lease.isOfEpoch = true;
      return lease.storing > 0 || deps.isUnpinning(cid) ? [] : store({ cid, blocks: [] }, lease);
    });
    if (ended.length > 0) work.push(runtime.call('store.endLeases', { cids: ended }));
    work.push(fenceOff(seen));
    for (const outcome of yield* runtime.all(work)) if (!outcome.ok) throw outcome.error;
  }

  /** Makes sure that no entry comes for the states that have waited too long. */
  function* fenceOff(seen: readonly Observation[]): Procedure {
    const isOverdue = ({ isFenced, isOfEpoch, changedMs, index }: Lease): boolean =>
      !isFenced &&
      isOfEpoch &&
      runtime.nowMs() - changedMs >= leaseMs &&
      index <= context.appliedIndex();
    const indexes = seen.flatMap(({ lease }) => (isOverdue(lease) ? lease.index : []));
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
    for (const [cid, { name, retention }] of leases)
      if (retention.type === 'offered' && retention.isLeft === isLeft)
        states.push({ cid, name, version: retention.version });
    return states.slice(0, lastStatesMax);
  }

  function lags(): NameLag[] {
    const states: NameLag[] = [];
    for (const [cid, { name, index, isLast, isFenced }] of leases)
      if (isLast && isFenced) states.push({ name, cid, index });
    return states.slice(0, lastStatesMax);
  }

  function lagsThrough(): LogIndex | null {
    if (!isLoaded) return 0;
    let through = Infinity;
    for (const { name, judgedThrough } of leases.values())
      if (name !== '') through = Math.min(through, judgedThrough);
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
      const lease = changed(cid);
      lease.name = name;
      lease.index = createdIndex - 1;
    },
    protects: (cid, isPinned) => {
      const lease = leases.get(cid);
      if (!isLoaded) return true;
      if (lease === undefined) return false;
      return isPinned ? isOpen(lease) : lease.rehashes > 0 || !isSpent(cid);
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
