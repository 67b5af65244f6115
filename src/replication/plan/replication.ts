/**
 * One round of the leader's replication planner, which compares the pins, page by page, with the
 * observed copies. It is level-triggered: each round recomputes everything, so a lost action or a
 * new leader costs a round and never a pin.
 *
 * Allocations change in two steps: copies are added first, and others are trimmed only when enough
 * are verified. An interruption after any step loses no copy. Repairs are planned after the last
 * page, so that pins with the fewest copies come first.
 */
import type { CidText, Ms, PeerId, Term } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Predecessor } from '#cluster/catalog/fleet/query-fleet.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Action, Shortfall } from './action.ts';
import { byUrgency, desiredCopiesOf, type Repair, wantedCopiesOf } from './desired-copies.ts';
import { type Hint, hintsOf } from './hints.ts';
import { holderCopiesOf, planNameTrim, targetOf } from './name-copies.ts';
import type { Moment, NodeView } from './observed.ts';
import {
  type Cluster,
  clusterOf,
  type PinCopies,
  pinCopiesOf,
  replicationStateOf,
} from './pin-copies.ts';
import {
  bytesOn,
  hasCandidate,
  type PlacementRequest,
  placeCopies,
  placementRequestOf,
} from './placement.ts';
import { storedBytesOf } from './stored-size.ts';
import { planRelease, planTrim } from './trim.ts';

export interface PlanInput extends Moment {
  readonly nodes: readonly NodeView[];
  /** The term in which this is planned. */
  readonly term: Term;
  /** The stored bytes of some pins, as their holders have measured them. */
  readonly sizes?: ReadonlyMap<CidText, number>;
  /** For some new pins, the pin that each replaces. */
  readonly predecessors?: ReadonlyMap<CidText, Predecessor>;
  /** Pins that a client waits for, and their shorter grace time while they lack copies. */
  readonly awaited?: { readonly cids: ReadonlySet<CidText>; readonly graceMs: Ms };
  /** Whether an edit waits for the holders of this pin. @default false */
  readonly keepsHolders?: (pin: PinRecord) => boolean;
  /** Wall time, ms, for expiry only. */
  readonly wallMs: Ms;
  /** Bytes that repairs may start to copy now; a repair is begun while any is left. */
  readonly repairBytes: number;
  /** Picks among hints when there are more than fit into a round. */
  readonly prng: Prng;
  /** The most actions of each type in one round; the next round does the rest. */
  readonly actionsMax: number;
}

/** What the planner counted on its way, over all pages. */
export interface PlanTotals {
  pins: number;
  /** Pins with at least `min` verified copies. */
  placed: number;
  /** Pins that reach `min` too, if the copies that are being checked pass. */
  checking: number;
  belowMin: number;
  unallocated: number;
  verifiedCopies: number;
}

export interface Plan {
  readonly actions: readonly Action[];
  readonly shortfalls: readonly Shortfall[];
  /** Bytes that the planned repairs will copy; goes off the budget. */
  readonly repairBytes: number;
  /** Repairs left for a later round: no budget, or more than `actionsMax`. */
  readonly repairsDeferred: number;
  /** The pins of those that came up for the budget. */
  readonly deferred: readonly CidText[];
  /** A limit of this round left something to do for the next one. */
  readonly more: boolean;
  readonly totals: Readonly<PlanTotals>;
}

export interface PlanRound {
  /** Plans one page of pins, and returns their copy states. */
  page(pins: readonly PinRecord[]): readonly PinCopies[];
  finish(): Plan;
}

export const planReplication = (
  input: PlanInput & { readonly pins: readonly PinRecord[] },
): Plan => {
  const round = createPlanRound(input);
  round.page(input.pins);
  return round.finish();
};

export function createPlanRound(input: PlanInput): PlanRound {
  const { actionsMax } = input;
  const cluster = clusterOf(input.nodes, input);
  const zoneCount = new Set(input.nodes.map(({ zone }) => zone)).size;
  const fleet = { nodes: input.nodes, zoneCount, term: input.term };
  const bytesPlanned = new Map<PeerId, number>();
  const actions: Action[] = [];
  const shortfalls: Shortfall[] = [];
  const made = new Map<Action['type'], number>();
  const repairs: Repair[] = [];
  const hints = createSample<Hint>(actionsMax, input.prng);
  const totals: PlanTotals = {
    pins: 0,
    placed: 0,
    checking: 0,
    belowMin: 0,
    unallocated: 0,
    verifiedCopies: 0,
  };
  let repairsDeferred = 0;
  let refused = false;

  const act = (action: Action): void => {
    const count = made.get(action.type) ?? 0;
    if (count >= actionsMax) {
      refused = true;
      return;
    }
    made.set(action.type, count + 1);
    actions.push(action);
  };

  const request = ({ states, count, bytes, nodes }: Repair): PlacementRequest => ({
    ...placementRequestOf(states, cluster),
    predecessor: input.predecessors?.get(states.pin.cid),
    bytes,
    count,
    nodes,
    bytesPlanned,
  });

  const place = (repair: Repair): readonly PeerId[] => {
    const { states, count } = repair;
    const asked = request(repair);
    const { chosen, excluded } = placeCopies(asked);
    if (chosen.length < count && isRequired(repair) && shortfalls.length < actionsMax)
      shortfalls.push({ cid: states.pin.cid, wanted: count, found: chosen.length, excluded });
    for (const peer of chosen)
      bytesPlanned.set(peer, (bytesPlanned.get(peer) ?? 0) + bytesOn(peer, asked));
    return chosen;
  };

  const clusterFor = ({ pin, verified }: PinCopies): Cluster => {
    const { awaited } = input;
    if (!awaited?.cids.has(pin.cid) || verified.length >= pin.min) return cluster;
    return { ...cluster, graceMs: Math.min(cluster.graceMs, awaited.graceMs) };
  };

  const statesOf = (pin: PinRecord): PinCopies => {
    const states = pinCopiesOf(pin, cluster);
    const judged = clusterFor(states);
    return judged === cluster ? states : pinCopiesOf(pin, judged);
  };

  const consider = (states: PinCopies): void => {
    const { pin } = states;
    if (pin.expiresAtMs !== null && pin.expiresAtMs <= input.wallMs) {
      act({
        type: 'expire',
        cid: pin.cid,
        expectedVersion: pin.version,
        reason: { code: 'expired', expiredAtMs: pin.expiresAtMs },
      });
      return;
    }
    const bytes = storedBytesOf(states, input.sizes?.get(pin.cid));
    for (const hint of hintsOf(states)) hints.offer(hint);
    if (pin.allocation.peers.length === 0) {
      const count = wantedCopiesOf(states, input.nodes);
      const peers = place({ states, code: 'below-min', count, nodes: input.nodes, bytes });
      if (peers.length > 0) act(allocation(pin, peers));
      return;
    }
    const isHead = pin.positions?.head !== undefined;
    const holders = isHead ? holderCopiesOf(pin, clusterFor(states)) : states;
    for (const desired of desiredCopiesOf(holders, fleet)) {
      const repair = { ...desired, bytes };
      if (hasCandidate(request(repair))) {
        repairs.push(repair);
        if (repairs.length > actionsMax * 4)
          repairsDeferred += dropLeastUrgent(repairs, actionsMax);
        return;
      }
      if (isRequired(repair)) place(repair); // records the shortfall
    }
    const drop = isHead ? planNameTrim(states, holders) : (planTrim(states) ?? planRelease(states));
    if (drop !== null && !input.keepsHolders?.(pin)) act(drop);
  };

  return {
    page: (pins) =>
      pins.map((pin) => {
        const states = statesOf(pin);
        countPin(totals, states);
        consider(states);
        return states;
      }),
    finish: () => {
      let spent = 0;
      const deferred: CidText[] = [];
      repairs.sort(byUrgency);
      for (const repair of repairs) {
        if (spent >= input.repairBytes || (made.get('reallocate') ?? 0) >= actionsMax) {
          repairsDeferred++;
          deferred.push(repair.states.pin.cid);
          continue;
        }
        const added = place(repair);
        if (added.length === 0) continue;
        const action = reallocation(repair, added);
        spent += action.bytes;
        act(action);
      }
      actions.push(...hints.items());
      // Dropped `hurry` hints need no extra round: the node retries by itself.
      const more = refused || repairsDeferred > 0;
      return { actions, shortfalls, repairBytes: spent, repairsDeferred, deferred, more, totals };
    },
  };
}

/** Whether the pin is short without these copies. Otherwise they only take another's place. */
const isRequired = ({ code, from }: Repair): boolean => code !== 'zone' && from === undefined;

/** Bounds memory with a million pins: the least urgent repairs wait for another round. */
function dropLeastUrgent(repairs: Repair[], actionsMax: number): number {
  repairs.sort(byUrgency);
  return repairs.splice(actionsMax).length;
}

function allocation(pin: PinRecord, peers: readonly PeerId[]): Action {
  return {
    type: 'allocate',
    cid: pin.cid,
    peers,
    expectedVersion: pin.allocation.version,
    reason: { code: 'new-pin', wanted: pin.max },
  };
}

function reallocation(
  repair: Repair,
  added: readonly PeerId[],
): Extract<Action, { type: 'reallocate' }> {
  const { pin, counted, lost, strays } = repair.states;
  const { from } = repair;
  const [to] = added;
  return {
    type: 'reallocate',
    ...targetOf(pin),
    peers: [...pin.allocation.peers, ...added],
    added,
    bytes: added.filter((peer) => !strays.includes(peer)).length * repair.bytes,
    ...(from !== undefined && to !== undefined && { move: { from, to } }),
    reason: { code: repair.code, standing: counted.length, wanted: repair.count, lost },
  };
}

function countPin(totals: PlanTotals, states: PinCopies): void {
  const { pin, verified, counted } = states;
  const state = replicationStateOf(states);
  totals.pins++;
  totals.verifiedCopies += verified.length;
  if (state !== 'short') totals[state]++;
  if (counted.length < pin.min) totals.belowMin++;
  if (pin.allocation.peers.length === 0) totals.unallocated++;
}

interface Sample<T> {
  offer(item: T): void;
  items(): readonly T[];
}

/**
 * A bounded uniform sample of a stream of unknown length (reservoir sampling). It picks the
 * hints of a round when there are too many; a fixed order would let copies that never answer
 * starve the others.
 */
export function createSample<T>(max: number, prng: Prng): Sample<T> {
  const kept: T[] = [];
  let offered = 0;
  return {
    offer: (item) => {
      offered++;
      if (kept.length < max) kept.push(item);
      else {
        const at = prng.int(offered);
        if (at < max) kept[at] = item;
      }
    },
    items: () => kept,
  };
}
