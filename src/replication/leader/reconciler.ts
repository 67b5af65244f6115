/**
 * One round of the acting leader. It surveys all pins by their placements, examines the few that
 * may need something (plan-scope.ts), and executes the plan. A change that lets a node delete a
 * copy is held back until the copies that stay have been re-hashed in full.
 */
import { present } from '#base/assert.ts';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { type Summary, unknownNodesMax } from '#base/wire/cluster/node-message.ts';
import { isPackPin, pinKindOf } from '#base/wire/files/pin-kind.ts';
import type { Predecessor } from '#cluster/catalog/fleet/query-fleet.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import {
  expectedStateOf,
  type NodeStates,
  statesByPeer,
} from '#cluster/catalog/replication/placements.ts';
import type { Survey } from '#cluster/catalog/replication/query-placements.ts';
import { reportLastsMs } from '../machine/report-timing.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import { causeOf, defaultStateOf } from '../plan/copy-state.ts';
import { moveOf } from '../plan/moves.ts';
import { holderCopiesOf } from '../plan/name-copies.ts';
import { isStoring } from '../plan/observed.ts';
import {
  type Cluster,
  isWithoutCopy,
  nodeStateOf,
  type PinCopies,
  provedPeersOf,
  replicationStateOf,
} from '../plan/pin-copies.ts';
import type { RepairBudget } from '../plan/repair-budget.ts';
import { createPlanRound, type Plan } from '../plan/replication.ts';
import type { LeaderContext } from './api.ts';
import type { CopiesUnderWay } from './copies-under-way.ts';
import { createPacing } from './pacing.ts';
import { type Change, commitChanges, takersOfChange } from './plan-changes.ts';
import { createPlanScope } from './plan-scope.ts';
import type { Proofs } from './proofs.ts';
import { peersToProve } from './proofs.ts';
import { createShortfallEvents, recordFirstAllocations } from './round-events.ts';
import type { StandIns } from './stand-ins.ts';
import { createStoredSizes } from './stored-sizes.ts';
import { createSurplus } from './surplus.ts';
import { createDeviations } from './under-replicated.ts';

const burstChanges = 5;
const hurryTimeoutMs: Ms = 2000;

export interface Counts {
  readonly summary: Summary;
  /** The pins that are not known to be short but that are not verified either. */
  readonly checking: number;
}

export interface Reconciler {
  /** Returns how long it planned, and whether it changed many pins. */
  round(): Procedure<{ plannedMs: Ms; isBurst: boolean }>;
  /** Whether another round should follow soon. */
  isBusy(): boolean;
  /** Whether the pins that the nodes' last change concerns have been examined. */
  hasSwept(): boolean;
  /** Marks pins whose copies have changed. */
  touch(cids: readonly CidText[]): void;
  /** Marks pins that a client waits for. */
  noteAwaited(cids: readonly CidText[]): void;
  /** null before the first round. */
  counts(): Counts | null;
  /**
   * This peer's unallocated copies that have enough proved copies elsewhere. Empty while this node
   * may not act, because another leader may have changed the allocations.
   */
  releasable(peer: PeerId): CidText[];
}

export interface ReconcilerDeps {
  readonly proofs: Proofs;
  readonly budget: RepairBudget;
  readonly underWay: CopiesUnderWay;
  readonly standIns: Pick<StandIns, 'isAwaited'>;
}

interface Round {
  readonly cluster: Cluster;
  readonly nodeStates: NodeStates;
  readonly wallMs: Ms;
  readonly paused: boolean;
}

type Examined = ReadonlyMap<CidText, PinCopies>;

/** The storing members whose copies are all unknown, the longest first. */
function unknownNodesOf(cluster: Cluster): Summary['unknown'] {
  return [...cluster.nodes.values()]
    .flatMap(({ peer, role, claim }) => {
      if (claim.type !== 'none' || !isStoring(role)) return [];
      const overdue = defaultStateOf(claim, cluster).type === 'absent';
      return { peerId: peer, cause: claim.cause, forMs: cluster.nowMs - claim.sinceMs, overdue };
    })
    .sort((a, b) => b.forMs - a.forMs)
    .slice(0, unknownNodesMax);
}

/** A node repeats its question at least this often, even if the answers are slow. */
const lastsMs: Ms = 5000;

interface AwaitedPins {
  note(cids: readonly CidText[], nowMs: Ms): void;
  at(nowMs: Ms): ReadonlySet<CidText>;
}

/**
 * The pins whose copies a client has been waiting for. The grace time spares a node's restart the
 * copying of all its pins. A few pins that hold up a client are worth copying sooner. Keeps at most
 * `most` pins. The others are noted once those have their copies.
 */
function createAwaitedPins(most: number): AwaitedPins {
  const askedMs = new Map<CidText, Ms>();
  return {
    note: (cids, nowMs) => {
      for (const cid of cids) if (askedMs.size < most || askedMs.has(cid)) askedMs.set(cid, nowMs);
    },
    at: (nowMs) => {
      for (const [cid, atMs] of askedMs) if (nowMs - atMs >= lastsMs) askedMs.delete(cid);
      return new Set(askedMs.keys());
    },
  };
}

export function createReconciler(context: LeaderContext, deps: ReconcilerDeps): Reconciler {
  const { proofs, budget, underWay, standIns } = deps;
  const { runtime, query, observed, limits } = context;
  const deviations = createDeviations();
  const scope = createPlanScope(context, () => [...deviations.cids(), ...underWay.cids()]);
  const pacing = createPacing(context);
  const awaited = createAwaitedPins(limits.touched);
  const surplus = createSurplus(limits.report);
  const sizes = createStoredSizes(context, scope.touch);
  const reportShortfalls = createShortfallEvents(runtime);
  let counts: Counts | null = null;

  function note(copies: PinCopies, round: Round): void {
    const { cid, allocation, min, max } = copies.pin;
    const expected = expectedStateOf({ peers: allocation.peers, min, max }, round.nodeStates);
    const isCounted = !isPackPin(copies.pin);
    const addedAtMs = allocation.reason === 'new-pin' ? copies.pin.createdAtMs : null;
    const isUpload = pinKindOf(copies.pin) === 'upload';
    const found = replicationStateOf(copies);
    const states = { expected, found, isCounted, addedAtMs, isUpload };
    deviations.note(cid, { ...states, isWithoutCopy: isWithoutCopy(copies, round.wallMs) });
    const behind = copies.copies.find(({ state }) => causeOf(state) === 'behind');
    if (behind !== undefined) scope.waitFor(cid, behind.peer, allocation.version);
    if (!surplus.note(copies, round.cluster)) scope.postpone(cid);
    if (standIns.isAwaited(copies.pin)) scope.postpone(cid);
    underWay.note(copies.pin.positions?.head ? holderCopiesOf(copies.pin, round.cluster) : copies);
  }

  /** Adds to `into` the pins that the unallocated ones of a page replace. */
  function* findPredecessors(page: readonly PinRecord[], into: Map<CidText, Predecessor>) {
    const fresh = page.filter(
      ({ allocation, name, blocks, replaces }) =>
        allocation.version === 0 && (replaces !== undefined || (name !== '' && blocks !== 1)),
    );
    if (fresh.length === 0) return;
    const pins = fresh.map(({ name, replaces }) => ({ name, replaces }));
    const found = yield* query('pins.predecessors', { pins });
    for (const [i, { cid }] of fresh.entries()) if (found[i]) into.set(cid, found[i]);
  }

  function* plan(cids: readonly CidText[], round: Round) {
    const { cluster } = round;
    const predecessors = new Map<CidText, Predecessor>();
    const planner = createPlanRound({
      ...cluster,
      nodes: [...cluster.nodes.values()],
      term: context.term,
      sizes: sizes.known,
      predecessors,
      awaited: { cids: awaited.at(cluster.nowMs), graceMs: reportLastsMs(cluster.nodes.size) },
      keepsHolders: standIns.isAwaited,
      wallMs: round.wallMs,
      repairBytes: budget.available(cluster.nowMs),
      prng: context.prng,
      actionsMax: limits.actions,
    });
    const examined = new Map<CidText, PinCopies>();
    function examine(pins: readonly PinRecord[]): void {
      for (const copies of planner.page(pins)) {
        examined.set(copies.pin.cid, copies);
        note(copies, round);
      }
    }
    const heads = yield* scope.heads();
    for (const { cid, allocation } of heads) observed.keepDoubts(cid, allocation.peers);
    examine(heads);
    const others = cids.filter((cid) => !examined.has(cid));
    for (let at = 0; at < others.length; at += limits.page) {
      const page = others.slice(at, at + limits.page);
      const { pins } = yield* query('pins.getMany', { cids: page });
      for (const [i, cid] of page.entries()) {
        observed.keepDoubts(cid, pins[i]?.allocation.peers ?? []);
        if (pins[i]) continue;
        deviations.note(cid, null);
        surplus.forget(cid);
        underWay.forget(cid);
      }
      const existing = pins.filter((pin) => pin !== null);
      yield* findPredecessors(existing, predecessors);
      examine(existing);
    }
    return { made: planner.finish(), examined };
  }

  function askForProofs({ actions }: Plan, examined: Examined, { paused }: Round): void {
    const relied = new Map<CidText, readonly PeerId[]>();
    for (const action of actions) if ('reliesOn' in action) relied.set(action.cid, action.reliesOn);
    for (const [cid, copies] of examined) {
      const peers = peersToProve(copies, { reliesOn: relied.get(cid) ?? null, paused });
      if (!proofs.ask(copies.pin, peers)) scope.postpone(cid);
    }
  }

  /** The changes that may be committed now. The others come up again in a later round. */
  function admitted(made: Plan, examined: Examined): Change[] {
    const cluster = context.cluster();
    const isAdmitted = (change: Change): boolean => {
      const copies = present(examined.get(change.cid), 'the pin of a change');
      if ('reliesOn' in change) {
        const proved = provedPeersOf(copies.pin, cluster);
        return change.reliesOn.every((peer) => proved.includes(peer));
      }
      if (!pacing.awaitsAdder(copies) && pacing.admit(takersOfChange(change), copies)) return true;
      scope.postpone(change.cid);
      return false;
    };
    for (const cid of made.deferred) scope.postpone(cid);
    const changes = made.actions.filter((action) => action.type !== 'hurry').filter(isAdmitted);
    for (const change of changes) {
      if (change.type === 'reallocate') budget.spend(change.bytes, cluster.nowMs);
      const pin = change.reason.code === 'move-failed' ? examined.get(change.cid)?.pin : undefined;
      const move = pin && moveOf(pin);
      if (move) underWay.noteFailedMove(change.cid, move.to);
    }
    if (made.deferred.length > 0 || made.actions.some(({ type }) => type === 'reallocate'))
      underWay.noteRepair();
    return changes;
  }

  /**
   * A pause stops no write. So content that was just added gets its first holders, and a pin that a
   * client waits for gets its minimum. The end of the pause starts a sweep, which finds the other
   * changes again.
   */
  function allowedInPause(made: Plan, examined: Examined): Plan {
    const cids = awaited.at(runtime.nowMs());
    const isAdded = (cid: CidText): boolean => (examined.get(cid)?.strays.length ?? 0) > 0;
    const actions = made.actions.flatMap((action): Change[] => {
      const { cid } = action;
      if (action.type === 'allocate')
        return cids.has(cid) || isAdded(cid) ? [{ ...action, isAwaited: true }] : [];
      // The edits of a name ask for stand-ins instead.
      if (action.type !== 'reallocate' || action.name !== undefined) return [];
      const isNeeded = cids.has(cid) && action.reason.code === 'below-min';
      return isNeeded ? [{ ...action, isAwaited: true }] : [];
    });
    return { ...made, actions, deferred: [] };
  }

  /** Nothing depends on whether a hint arrives. */
  function* hurry(to: PeerId, cids: CidText[]): Procedure {
    const order = { type: 'hurry', cids } as const;
    yield* attempt(runtime.call('order', { to, order, timeoutMs: hurryTimeoutMs }));
  }

  function sendHints({ actions }: Plan): void {
    const hints = actions.filter((action) => action.type === 'hurry');
    for (const [peer, own] of Map.groupBy(hints, ({ peer }) => peer)) {
      const cids = own.slice(0, limits.page).map(({ cid }) => cid);
      runtime.spawn('a hint was not sent', hurry(peer, cids));
    }
  }

  function* count(survey: Survey, { cluster, wallMs }: Round): Procedure {
    const found = deviations.counts(survey, yield* scope.backlog());
    const fresh = Math.min(found.short, deviations.arriving(wallMs));
    // A part is acknowledged only with its copies, and their reports follow later.
    const uploads = Math.min(fresh, deviations.arrivingUploads());
    const short = found.short - uploads;
    const checking = found.checking + uploads;
    const arriving = fresh - uploads;
    const withoutCopy = Math.min(short, deviations.withoutCopy());
    // A node that is down fetches nothing, whatever it last reported.
    const totals = [...cluster.nodes.values()]
      .filter(({ state }) => state === 'alive')
      .flatMap(({ peer }) => observed.node(peer)?.totals ?? []);
    const bytesWaiting = totals.reduce((sum, { bytesQueued }) => sum + bytesQueued, 0);
    const summary = {
      pins: survey.pins,
      underReplicated: short,
      ...(arriving > 0 && { arriving }),
      ...(withoutCopy > 0 && { withoutCopy }),
      overReplicated: survey.aboveMax,
      ...(survey.outsideRule > 0 && { outsideRule: survey.outsideRule }),
      fetching: totals.reduce((sum, { fetching }) => sum + fetching, 0),
      ...(bytesWaiting > 0 && { bytesWaiting }),
      failed: totals.reduce((sum, { failed }) => sum + failed, 0),
      unknown: unknownNodesOf(cluster),
    };
    counts = { summary, checking };
  }

  function* round(): ReturnType<Reconciler['round']> {
    runtime.count('plan_rounds');
    yield* context.readTags();
    const cluster = context.cluster();
    observed.forgetProofs(cluster.nowMs);
    const nodes = [...cluster.nodes.values()];
    const list = nodes.map((node) => nodeStateOf(node, cluster));
    const paused = context.paused();
    const current = { cluster, nodeStates: statesByPeer(list), paused, wallMs: context.wallMs() };
    // The survey comes first, so that every pin which it counts as placed has been examined.
    const survey = yield* query('placements.survey', { nodeStates: list });
    const needsAll = nodes.some(({ role, claim }) => isStoring(role) && claim.type === 'listing');
    const failed = nodes.filter(({ state }) => state === 'failed').map(({ peer }) => peer);
    const situation = { nodeStates: list, failed, survey, needsAll, paused };
    const cids = yield* scope.next(situation, current.wallMs);
    pacing.begin();
    const packs = new Set<CidText>();
    const isShown = (cid: CidText): boolean => !packs.has(cid);
    let changes: Change[];
    try {
      const { made, examined } = yield* plan(cids, current);
      for (const [cid, { pin }] of examined) if (isPackPin(pin)) packs.add(cid);
      const changed = scope.changed();
      const pins = changed.cids.filter(isShown).flatMap((cid) => examined.get(cid)?.pin ?? []);
      recordFirstAllocations(runtime, pins, changed.above);
      yield* count(survey, current);
      askForProofs(made, examined, current);
      changes = admitted(paused ? allowedInPause(made, examined) : made, examined);
      const shortfalls = made.shortfalls.filter(({ cid }) => isShown(cid));
      const isAll = examined.size - packs.size >= survey.pins;
      reportShortfalls({ ...made, shortfalls }, { isAll, has: (cid) => examined.has(cid) });
      sizes.measure(made.shortfalls, examined);
      if (!paused) sendHints(made);
    } catch (thrown) {
      scope.touch(cids);
      throw thrown;
    }
    const plannedMs = runtime.nowMs() - cluster.nowMs;
    yield* commitChanges(context, changes, {
      onCommitted: (index, takers) => {
        pacing.committed(index, takers);
        scope.progressed();
      },
      onUndone: scope.postpone,
      isShown,
    });
    return { plannedMs, isBurst: changes.length >= burstChanges };
  }

  return {
    round,
    isBusy: scope.isBusy,
    hasSwept: scope.hasSwept,
    touch: scope.touch,
    noteAwaited: (cids) => awaited.note(cids, runtime.nowMs()),
    counts: () => counts,
    releasable: (peer) => (context.mayAct() ? surplus.of(peer, context.cluster) : []),
  };
}
