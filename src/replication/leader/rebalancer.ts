/**
 * Moves copies from fuller nodes to emptier ones (plan/balance.ts). It only begins the moves; the
 * rounds verify and trim them like any other change.
 *
 * It works in passes. A pass reads the nodes' usage once, when no earlier move distorts it, and
 * from then on counts its own moves. It ends when the nodes change, and after ten minutes, because
 * adds and removals make that count drift.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { CopySize, Rebalance } from '#base/wire/cluster/node-message.ts';
import { isPackPin, pinKindOf } from '#base/wire/files/pin-kind.ts';
import type { Level } from '#cluster/catalog/replication/query-movable.ts';
import type { CidPage } from '#cluster/catalog/replication/query-placements.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import { type Aim, type Balance, createBalance, fewMoves } from '../plan/balance.ts';
import { holderCopiesOf, targetOf } from '../plan/name-copies.ts';
import { isNearlyFull, isStoring, type NodeView } from '../plan/observed.ts';
import { nodeStateOf, type PinCopies } from '../plan/pin-copies.ts';
import { takesCopies } from '../plan/placement.ts';
import type { RepairBudget } from '../plan/repair-budget.ts';
import { type AdoptionHold, adoptionHoldOf } from './adoption-hold.ts';
import { challengeMsMax, type LeaderContext } from './api.ts';
import type { CopiesUnderWay } from './copies-under-way.ts';
import { type Change, commitChanges } from './plan-changes.ts';
import { createBurstWatch } from './write-bursts.ts';

const periodMs: Ms = 5000;
const pollMs: Ms = 100;
/** Every node must have reported to this leader for this long without a break. */
const steadyMs: Ms = 30_000;
/** A dropped copy shows in its node's report within this time. */
const reportedMs: Ms = 5000;
const passMsMax: Ms = 600_000;
/** Searches that find nothing to move take at most this share of the time. */
const idleShare = 1 / 20;
/** The moves under way copy at most what the repair budget allows in this many seconds. */
const windowSeconds = 30;
const failureText = 'copies were not rebalanced';

type Obstacle =
  | 'off'
  | 'pause'
  | 'update'
  | AdoptionHold
  | 'nodes'
  | 'retry'
  | 'repairs'
  | 'writes'
  | 'collection';

export interface RebalancerDeps {
  readonly underWay: CopiesUnderWay;
  readonly budget: RepairBudget;
  /** Whether the rounds have examined the pins since the nodes last changed. */
  readonly hasSwept: () => boolean;
  readonly onMoved: (cids: readonly CidText[]) => void;
}

export interface Rebalancer {
  start(): void;
  /** Notes the nodes for `progress`, which must not read them: their health depends on it. */
  noteNodes(): void;
  /** Absent until the nodes' usage is known. */
  progress(): Rebalance | undefined;
}

interface Pass {
  readonly balance: Balance;
  readonly nodes: string;
  readonly begunMs: Ms;
  /** The bytes of the moves that it has begun. */
  bytes: number;
}

/** The result of a check of the balance. `nodes` are those whose usage was read. */
interface Finding {
  readonly nodes: string;
  readonly bytesLeft: number;
  readonly obstacle: Obstacle | null;
}

export function createRebalancer(context: LeaderContext, deps: RebalancerDeps): Rebalancer {
  const { runtime, query, observed, limits } = context;
  const { underWay, budget } = deps;
  let pass: Pass | null = null;
  let found: Finding | null = null;
  /** After a pass without a move, the same nodes are left alone until this time. */
  let idle = { nodes: '', untilMs: -Infinity };
  let hold: AdoptionHold | null = null;
  let noted: readonly NodeView[] = [];
  let bursts = { nodes: '', watch: createBurstWatch() };

  /** The members that hold copies, apart from those that are being replaced. */
  function participants(): NodeView[] {
    const cluster = context.cluster();
    return [...cluster.nodes.values()].filter(
      (node) => isStoring(node.role) && nodeStateOf(node, cluster).copies !== 'lost',
    );
  }

  const isShunned = (peer: PeerId): boolean => underWay.penaltyOf(peer) === 'shunned';

  const textOf = (nodes: readonly NodeView[]): string =>
    JSON.stringify(nodes.map(({ peer, zone, tags }) => [peer, zone, tags, isShunned(peer)]));

  const isVouching = ({ state, claim }: NodeView): boolean =>
    state === 'alive' && claim.type === 'vouching';

  function* readAdoption(): Procedure {
    const peers = participants().map(({ peer }) => peer);
    hold = yield* adoptionHoldOf(query, peers);
  }

  function obstacleOf(nodes: readonly NodeView[]): Obstacle | null {
    if (!context.rebalances()) return 'off';
    if (context.paused()) return 'pause';
    if (context.isUpdating()) return 'update';
    if (hold !== null) return hold;
    const isSteady = (node: NodeView): boolean => isVouching(node) && node.steadyForMs >= steadyMs;
    if (!context.mayAct() || !nodes.every(isSteady)) return 'nodes';
    if (nodes.some(({ peer }) => underWay.penaltyOf(peer) === 'retry')) return 'retry';
    return underWay.isRepairing() ? 'repairs' : null;
  }

  /** Whether the usage of these nodes no longer counts the old copies of earlier moves. */
  function isCollected(nodes: readonly NodeView[]): boolean {
    const sinceMs = underWay.movedMs() + reportedMs;
    if (underWay.moves().count > 0 || runtime.nowMs() < sinceMs) return false;
    return nodes.every(({ peer }) => (observed.node(peer)?.garbageSinceMs ?? Infinity) > sinceMs);
  }

  const isValid = (current: Pass): boolean => {
    const nodes = participants();
    const isInTime = runtime.nowMs() - current.begunMs < passMsMax;
    return isInTime && obstacleOf(nodes) === null && textOf(nodes) === current.nodes;
  };

  function bytesAllowed(): number {
    const windowBytes = windowSeconds * context.repairBytesPerSecond() - underWay.moves().bytes;
    return Math.min(budget.available(runtime.nowMs()), windowBytes);
  }

  /** Waits until half of the window is free. Returns false if the pass has ended meanwhile. */
  function* waitForWindow(current: Pass): Procedure<boolean> {
    while (isValid(current)) {
      if (underWay.moves().count <= limits.moves / 2 && bytesAllowed() > 0) return true;
      yield* runtime.sleep(pollMs);
    }
    return false;
  }

  /** Asks each possible giver for the sizes of its copies. */
  function* measure(pins: readonly PinCopies[], giversOf: (states: PinCopies) => PeerId[]) {
    const sizes = new Map(pins.map(({ pin }) => [pin.cid, new Map<PeerId, CopySize>()]));
    const asked = pins.flatMap((states) => giversOf(states).map((to) => ({ to, ...states.pin })));
    function* ask([to, own]: [PeerId, typeof asked]): Procedure {
      const order = { type: 'measure' as const, cids: own.map(({ cid }) => cid) };
      const answer = yield* runtime.call('order', { to, order, timeoutMs: challengeMsMax });
      for (const [i, size] of (answer.sizes ?? []).entries())
        if (size !== null) sizes.get(order.cids[i] ?? '')?.set(to, size);
    }
    yield* runtime.all([...Map.groupBy(asked, ({ to }) => to)].map(ask));
    return sizes;
  }

  /** Begins the moves of these pins. Returns the pins that the budget has left for later. */
  function* move(current: Pass, cids: readonly CidText[], aim: Aim): Procedure<CidText[]> {
    const { balance } = current;
    const pins = (yield* query('pins.getMany', { cids })).pins
      .filter((pin) => pin !== null)
      // The parts of an upload lie with their bucket, whose holders would have to fetch them back.
      .filter((pin) => pinKindOf(pin) !== 'upload');
    const before = context.cluster();
    let levels: readonly Level[] = balance.levels(aim);
    const candidates = pins.map((pin) => holderCopiesOf(pin, before));
    const sizes = yield* measure(candidates, (states) => balance.giversOf(states, levels));
    // An adoption is recorded before its pins, so this sees one that began during the pass.
    yield* readAdoption();
    if (!isValid(current)) return [];
    const cluster = context.cluster();
    const changes: Extract<Change, { type: 'reallocate' }>[] = [];
    const later: CidText[] = [];
    let allowed = bytesAllowed();
    for (const pin of pins) {
      const { cid, allocation } = pin;
      if (allowed <= 0) later.push(cid);
      const how = { aim, levels, sizes: sizes.get(cid) ?? new Map() };
      const chosen = allowed > 0 ? balance.choose(holderCopiesOf(pin, cluster), how) : null;
      if (chosen === null) continue;
      const { from, to, bytes } = chosen;
      levels = balance.levels(aim);
      allowed -= bytes;
      current.bytes += bytes;
      budget.spend(bytes, cluster.nowMs);
      changes.push({
        type: 'reallocate',
        ...targetOf(pin),
        peers: [...allocation.peers, to],
        added: [to],
        move: { from, to },
        bytes,
        reason: { code: 'rebalance', standing: pin.max, wanted: 1, lost: [] },
      });
    }
    // A move that was not committed ends when its pin is examined.
    const packs = new Set(pins.filter(isPackPin).map(({ cid }) => cid));
    const isShown = (cid: CidText): boolean => !packs.has(cid);
    yield* commitChanges(context, changes, { onCommitted: () => {}, onUndone: () => {}, isShown });
    for (const { cid, bytes } of changes) underWay.noteMove(cid, bytes);
    deps.onMoved(changes.map(({ cid }) => cid));
    return later;
  }

  /** Goes through the pins once, or until no placement allows a move. */
  function* search(current: Pass, aim: Aim, bytesMin: number): Procedure {
    const limit = Math.ceil(limits.moves / 2);
    let page: CidPage = { cids: [], next: '' };
    while ((page.cids.length > 0 || page.next !== null) && (yield* waitForWindow(current))) {
      if (page.cids.length === 0) {
        const levels = current.balance.levels(aim);
        page = yield* query('placements.movable', { levels, bytesMin, after: page.next, limit });
      }
      if (page.cids.length > 0) page = { ...page, cids: yield* move(current, page.cids, aim) };
    }
  }

  function* runPass(balance: Balance, nodes: string): Procedure {
    const current = { balance, nodes, begunMs: runtime.nowMs(), bytes: 0 };
    pass = current;
    try {
      // Few large moves cost less than many small ones.
      yield* search(current, 'shares', balance.bytesLeft() / fewMoves);
      yield* search(current, 'shares', 0);
      // Zones and rules may keep two nodes uneven although both are on one side of the mean.
      yield* search(current, 'uneven', 0);
      const isWhole = isValid(current);
      while (underWay.moves().count > 0 && isValid(current)) yield* runtime.sleep(pollMs);
      const idleMs = Math.max(passMsMax, (runtime.nowMs() - current.begunMs) / idleShare);
      if (isWhole && current.bytes === 0) idle = { nodes, untilMs: runtime.nowMs() + idleMs };
      if (isWhole) found = { nodes, bytesLeft: 0, obstacle: null };
    } finally {
      pass = null;
    }
  }

  function* balanceOf(nodes: readonly NodeView[]): Procedure<Balance | null> {
    const cluster = context.cluster();
    const takes = (node: NodeView): boolean =>
      takesCopies(node, cluster) && node.health !== 'unhealthy' && !isShunned(node.peer);
    const { notableBytes } = limits;
    const input = {
      nodes,
      takes,
      notableBytes,
      term: context.term,
      mayRetry: underWay.hasFailedOnce,
    };
    // Without the number of copies, nodes are uneven sooner. So an even cluster needs no query.
    if (!createBalance({ ...input, copies: Infinity }).isUneven()) return null;
    const counts = yield* query('allocations.counts', {});
    const copies = nodes.reduce((sum, { peer }) => sum + (counts[peer] ?? 0), 0);
    const balance = createBalance({ ...input, copies, copiesOn: counts });
    if (!balance.isUneven()) return null;
    const levels = balance.levels('uneven');
    const page = yield* query('placements.movable', { levels, bytesMin: 0, after: null, limit: 1 });
    return page.cids.length > 0 || page.next !== null ? balance : null;
  }

  /** A new node and the rebalancer's own copies raise the usage too, and are no writes. */
  function isInBurst(nodes: readonly NodeView[]): boolean {
    const known = nodes.filter(isVouching);
    const text = textOf(known);
    if (text !== bursts.nodes || !isCollected(nodes))
      bursts = { nodes: text, watch: createBurstWatch() };
    const bytes = known.reduce((sum, { bytesStored }) => sum + bytesStored, 0);
    return bursts.watch(bytes, runtime.nowMs()) && !known.some(isNearlyFull);
  }

  /** Looks whether the nodes are uneven, and runs a pass if nothing stands in the way. */
  function* look(): Procedure {
    yield* readAdoption();
    const nodes = participants();
    noted = nodes;
    const text = textOf(nodes);
    const writes = isInBurst(nodes) ? 'writes' : null;
    const waits = deps.hasSwept() ? writes : 'repairs';
    const obstacle = obstacleOf(nodes) ?? waits ?? (isCollected(nodes) ? null : 'collection');
    const isIdle = text === idle.nodes && runtime.nowMs() < idle.untilMs;
    if (obstacle === 'off') found = { nodes: '', bytesLeft: 0, obstacle: null };
    else if (isIdle) found = { nodes: text, bytesLeft: 0, obstacle };
    // Until the old copies are collected, the nodes look more uneven than they are.
    else if (found !== null && !isCollected(nodes)) found = { ...found, obstacle };
    else {
      const known = nodes.filter(isVouching);
      const balance = yield* balanceOf(known);
      found = { nodes: textOf(known), bytesLeft: balance?.bytesLeft() ?? 0, obstacle };
      if (balance !== null && obstacle === null) yield* runPass(balance, text);
    }
  }

  function* loop(): Procedure {
    for (let idleMs = periodMs; ;) {
      yield* runtime.sleep(idleMs);
      const begunMs = runtime.nowMs();
      const outcome = yield* attempt(look());
      if (!outcome.ok) runtime.failure(failureText, outcome.error);
      idleMs = Math.min(60_000, Math.max(periodMs, runtime.nowMs() - begunMs));
    }
  }

  /** Why the nodes may be uneven while no pass runs; null if they are known to be even. */
  function waitsFor(last: Finding): Obstacle | null {
    if (last.bytesLeft > 0) return last.obstacle ?? 'collection';
    if (noted.some(({ peer }) => underWay.penaltyOf(peer) !== null)) return 'retry';
    if (!noted.every(isVouching)) return 'nodes';
    return textOf(noted) === last.nodes ? null : (last.obstacle ?? 'nodes');
  }

  /** Estimates from the pace so far. That includes the budget's burst, which comes only once. */
  function etaMsOf({ balance, begunMs, bytes }: Pass, flyingBytes: number): Ms {
    const bytesPerMs = context.repairBytesPerSecond() / 1000;
    const doneBytes = bytes - flyingBytes;
    const pace = doneBytes > 0 ? doneBytes / (runtime.nowMs() - begunMs + 1) : bytesPerMs;
    const unfundedBytes = balance.bytesLeft() - budget.available(runtime.nowMs());
    const pacedMs = (balance.bytesLeft() + flyingBytes) / pace;
    return Math.round(Math.max(pacedMs, unfundedBytes / bytesPerMs));
  }

  function progress(): Rebalance | undefined {
    if (found === null) return undefined;
    const flying = underWay.moves();
    const bytesLeft = Math.round((pass?.balance.bytesLeft() ?? found.bytesLeft) + flying.bytes);
    const idle = { waitsFor: null, bytesLeft, etaMs: null };
    if (!context.rebalances()) return { ...idle, state: 'off' };
    if (pass !== null) return { ...idle, state: 'moving', etaMs: etaMsOf(pass, flying.bytes) };
    const obstacle = waitsFor(found);
    if (obstacle !== null) return { ...idle, state: 'waiting', waitsFor: obstacle };
    return { ...idle, state: flying.count > 0 ? 'moving' : 'balanced' };
  }

  return {
    start: () => runtime.spawn(failureText, loop()),
    noteNodes: () => {
      noted = participants();
    },
    progress,
  };
}
