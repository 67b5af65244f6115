/** Decides which copies a pin lacks, and in which order the pins get theirs. */
import type { PeerId, Term } from '#base/brand.ts';
import { everywhereMax, fitOf, fits, matches } from '#base/wire/files/pin-rule.ts';
import { hasFailedMove } from './moves.ts';
import { isStoring, type NodeView } from './observed.ts';
import type { PinCopies } from './pin-copies.ts';
import { outside, wantsZone, zoneSize } from './zones.ts';

export interface DesiredCopies {
  readonly states: PinCopies;
  readonly code: 'below-min' | 'below-max' | 'rule' | 'zone' | 'rebalance';
  readonly count: number;
  /** The nodes to choose from. */
  readonly nodes: readonly NodeView[];
  /** The copy that the new one takes the place of. */
  readonly from?: PeerId;
}

export interface Fleet {
  readonly nodes: readonly NodeView[];
  readonly zoneCount: number;
  readonly term: Term;
}

/** The pin's `max`. A rule or `everywhere` asks for no more than the nodes that match. */
export function wantedCopiesOf({ pin }: PinCopies, nodes: readonly NodeView[]): number {
  if (pin.on === undefined && pin.max < everywhereMax) return pin.max;
  const matching = nodes.filter(
    (node) => isStoring(node.role) && !node.draining && matches(pin.on, node),
  );
  return Math.max(pin.min, Math.min(pin.max, matching.length));
}

/** A node that the rule names takes the place of one that only has the rule's tags. */
function desiredNamedOf(states: PinCopies, { nodes, term }: Fleet): DesiredCopies | null {
  const { pin, copies, verified } = states;
  if (pin.on === undefined || verified.length !== pin.max || copies.length !== pin.max) return null;
  const [unnamed] = copies
    .filter(({ fit }) => fit === fits.matching)
    .sort((a, b) => zoneSize(b, copies) - zoneSize(a, copies));
  const named = nodes.filter(
    (node) => fitOf(pin.on, node) === fits.named && !verified.includes(node.peer),
  );
  if (unnamed === undefined || named.length === 0 || hasFailedMove(pin, term)) return null;
  return { states, code: 'rule', count: 1, nodes: named, from: unnamed.peer };
}

/** In the order in which to try them. A copy outside the rule counts only towards `min`. */
export function desiredCopiesOf(states: PinCopies, fleet: Fleet): DesiredCopies[] {
  const { pin, counted, copies } = states;
  const { nodes } = fleet;
  if (counted.length < pin.min)
    return [{ states, code: 'below-min', count: pin.min - counted.length, nodes }];
  const within = copies.filter(({ worth, fit }) => worth !== 'lost' && fit !== fits.outside).length;
  const count = wantedCopiesOf(states, nodes) - within;
  const isWithin = within === counted.length;
  if (count > 0) return [{ states, code: isWithin ? 'below-max' : 'rule', count, nodes }];
  if (!isWithin) return [];
  const named = desiredNamedOf(states, fleet);
  const desired = named === null ? [] : [named];
  // A trim then removes a copy from a shared zone.
  if (wantsZone(states, fleet.term, fleet.zoneCount))
    desired.push({ states, code: 'zone', count: 1, nodes: outside(states, nodes) });
  const { returning, strays } = states;
  if (returning !== null && strays.includes(returning.to)) {
    const back = nodes.filter(({ peer }) => peer === returning.to);
    desired.push({ states, code: 'rebalance', count: 1, nodes: back, from: returning.from });
  }
  return desired;
}

const urgency = { 'below-min': 0, 'below-max': 1, rule: 2, zone: 3, rebalance: 4 };

export type Repair = DesiredCopies & { readonly bytes: number };

const isHead = ({ states }: Repair): boolean => states.pin.positions?.head !== undefined;

/**
 * Repairs before top-ups, fewest copies first, then the small before the large. A name goes before
 * its old versions, or each further version would need the same repair.
 */
export function byUrgency(a: Repair, b: Repair): number {
  return (
    urgency[a.code] - urgency[b.code] ||
    a.states.verified.length - b.states.verified.length ||
    a.states.counted.length - b.states.counted.length ||
    Number(isHead(b)) - Number(isHead(a)) ||
    a.bytes - b.bytes ||
    (a.states.pin.cid < b.states.pin.cid ? -1 : 1)
  );
}
