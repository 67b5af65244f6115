/**
 * Chooses the nodes for new copies by weighted rendezvous hashing (Thaler and Ravishankar 1998;
 * weights as in Schindelhauer and Schomaker 2005). Nodes that a rule names come first, then those
 * that have some or all of the blocks. The others are spread over zones, and scores decide within a
 * zone. Every excluded node gets a reason code.
 */
import { hash } from 'node:crypto';
import type { CidText, PeerId } from '#base/brand.ts';
import { fitOf, fits, matches, type Rule, type Tagged } from '#base/wire/files/pin-rule.ts';
import type { Predecessor } from '#cluster/catalog/fleet/query-fleet.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Exclusion } from './action.ts';
import { causeOf, defaultStateOf, isFailing } from './copy-state.ts';
import { isNearlyFull, isStoring, type Moment, type NodeView } from './observed.ts';
import type { Cluster, PinCopies } from './pin-copies.ts';

/** What the choice among eligible nodes depends on. */
type Weighted = Pick<NodeView, 'peer' | 'zone' | 'health' | 'bytesFree'>;

/** Uniform in (0, 1) from CID and peer. */
function draw(cid: CidText, peer: PeerId): number {
  const bytes = hash('sha256', `${cid}|${peer}`, 'buffer');
  return (bytes.readUIntBE(0, 6) + 0.5) / 2 ** 48;
}

/** A node's share of new copies by health; a node without a report counts as healthy. */
const healthShare = { healthy: 1, unknown: 1, degraded: 1 / 2, unhealthy: 1 / 16 } as const;

/** The free space, so that disks of all sizes fill at the same pace; less for poor health. */
export function weightOf(node: Weighted): number {
  return Math.max(1, node.bytesFree ?? 1) * healthShare[node.health];
}

/** A higher score wins the CID. Over many CIDs, wins are proportional to the weight. */
export function scoreOf(cid: CidText, node: Weighted): number {
  return -weightOf(node) / Math.log(draw(cid, node.peer));
}

/** The states of a name share most of their blocks, so they prefer the same nodes. */
export const scoreKeyOf = ({ cid, name, kind }: PinRecord): string =>
  kind === 'state' ? name : cid;

export interface PlacementRequest {
  /** What the nodes' scores are drawn from. */
  readonly cid: CidText;
  readonly on?: Rule | undefined;
  readonly bytes: number;
  /** The holders of the pin that this one replaces, which probably have most of its blocks. */
  readonly predecessor?: Pick<Predecessor, 'peers' | 'bytes'> | null | undefined;
  readonly count: number;
  /** How many of them the minimum requires; flapping and nearly full nodes will do for these. */
  readonly needed: number;
  readonly nodes: readonly NodeView[];
  readonly moment: Moment;
  /** Peers in the allocation already, whatever became of them. */
  readonly holders: ReadonlySet<PeerId>;
  /** Holders whose copy is failing; they get their own exclusion code. */
  readonly failing: ReadonlySet<PeerId>;
  /** Hold the blocks without being allocated, so nothing has to be copied. */
  readonly strays: ReadonlySet<PeerId>;
  /** The zones of the counted copies. */
  readonly zones: readonly string[];
  /** Bytes given to a peer earlier in this round. */
  readonly bytesPlanned: ReadonlyMap<PeerId, number>;
}

/** The part of a request that follows from the pin's copies. */
export function placementRequestOf({ pin, copies, counted, strays }: PinCopies, cluster: Cluster) {
  const failing = copies.filter(({ state }) => isFailing(state) || causeOf(state) === 'doubted');
  const within = copies.filter(({ worth, fit }) => worth !== 'lost' && fit !== fits.outside);
  return {
    cid: scoreKeyOf(pin),
    on: pin.on,
    needed: pin.min - counted.length,
    moment: cluster,
    holders: new Set(pin.allocation.peers),
    failing: new Set(failing.map(({ peer }) => peer)),
    strays: new Set(strays),
    zones: within.map(({ node }) => node?.zone ?? ''),
  } satisfies Partial<PlacementRequest>;
}

/** The room that a copy needs on this peer. Blocks that it has already count once. */
export function bytesOn(
  peer: PeerId,
  { bytes, strays, predecessor }: Pick<PlacementRequest, 'bytes' | 'strays' | 'predecessor'>,
): number {
  if (strays.has(peer)) return 0;
  return predecessor?.peers.includes(peer) ? Math.max(0, bytes - (predecessor.bytes ?? 0)) : bytes;
}

export interface Placement {
  readonly chosen: readonly PeerId[];
  readonly excluded: readonly Exclusion[];
}

type Eligibility = Omit<PlacementRequest, 'cid' | 'count' | 'needed' | 'nodes' | 'zones'>;

function exclusionOf(request: Eligibility, node: NodeView): Exclusion | null {
  const { peer } = node;
  if (!isStoring(node.role)) return { peer, code: 'role' };
  if (request.failing.has(peer)) return { peer, code: 'copy-failed' };
  if (request.holders.has(peer)) return { peer, code: 'holds-already' };
  if (!matches(request.on, node)) return { peer, code: 'rule' };
  if (node.state !== 'alive') return { peer, code: node.state };
  if (node.draining) return { peer, code: 'draining' };
  if (node.bytesFree !== null && !request.strays.has(peer)) {
    const bytesNeeded = bytesOn(peer, request);
    const bytesFree = node.bytesFree - node.bytesQueued - (request.bytesPlanned.get(peer) ?? 0);
    if (bytesFree < bytesNeeded || node.bytesFree === 0)
      return { peer, code: 'no-room', bytesFree, bytesNeeded };
  }
  // Checked last: a node that is excluded only for one of these may be the last resort.
  const isOverdue = defaultStateOf(node.claim, request.moment).type === 'absent';
  // Allocating a stray copy ends an exception, which may be what keeps its node from vouching.
  if ((isOverdue && !request.strays.has(peer)) || isStoreDown(node))
    return { peer, code: 'not-vouching' };
  if (node.flapping) return { peer, code: 'flapping' };
  return isNearlyFull(node) ? { peer, code: 'nearly-full' } : null;
}

const isStoreDown = ({ claim }: NodeView): boolean =>
  claim.type === 'none' && claim.cause === 'store-down';

/**
 * A repair gains nothing from a node whose copies count as absent. A new pin takes one, because
 * otherwise a cluster in which no node vouches would copy nothing.
 */
function isLastResort(request: PlacementRequest, node: NodeView, { code }: Exclusion): boolean {
  if (code === 'not-vouching') return request.holders.size === 0 && !isStoreDown(node);
  return code === 'flapping' || code === 'nearly-full';
}

/** Whether any node could take a copy; cheaper than placing one. */
export function hasCandidate(request: PlacementRequest): boolean {
  return request.nodes.some((node) => {
    const exclusion = exclusionOf(request, node);
    return exclusion === null || (request.needed > 0 && isLastResort(request, node, exclusion));
  });
}

/** Whether the node would be considered for a copy of new content that fits. */
export function takesCopies(node: NodeView, moment: Moment): boolean {
  const none = new Set<PeerId>();
  const request = { bytes: 1, moment, holders: none, failing: none, strays: none };
  return exclusionOf({ ...request, bytesPlanned: new Map() }, node) === null;
}

/** Why each node that would not get the pin's next copy is left out. */
export function exclusionsOf(states: PinCopies, cluster: Cluster, bytes: number): Exclusion[] {
  const nodes = [...cluster.nodes.values()];
  const request = { ...placementRequestOf(states, cluster), bytes, nodes, bytesPlanned: new Map() };
  return [...placeCopies({ ...request, count: 1 }).excluded];
}

type Choice = Pick<PlacementRequest, 'count' | 'strays' | 'zones' | 'on' | 'predecessor'>;

/** Up to `count` of these nodes: the preferred ones, then by the emptiest zone, then by score. */
export function chooseByScore<Node extends Weighted & Tagged>(
  nodes: readonly Node[],
  { count, strays, zones, on, predecessor }: Choice,
  scoreOfNode: (node: Node) => number,
): PeerId[] {
  const left = nodes
    .map((node) => ({ node, score: scoreOfNode(node) }))
    .sort((a, b) => b.score - a.score || (a.node.peer < b.node.peer ? -1 : 1))
    .map(({ node }) => node);
  const inZone = new Map<string, number>();
  const copiesIn = (zone: string): number => inZone.get(zone) ?? 0;
  for (const zone of zones) inZone.set(zone, copiesIn(zone) + 1);
  const rankOf = (node: Weighted & Tagged): number => {
    if (fitOf(on, node) === fits.named) return 3;
    return predecessor?.peers.includes(node.peer) ? 2 : Number(strays.has(node.peer));
  };
  const isBetter = (node: Weighted & Tagged, best: Weighted & Tagged): boolean =>
    (rankOf(node) - rankOf(best) || copiesIn(best.zone) - copiesIn(node.zone)) > 0;
  const chosen: PeerId[] = [];
  while (chosen.length < count && left.length > 0) {
    const winner = left.reduce((best, node) => (isBetter(node, best) ? node : best));
    left.splice(left.indexOf(winner), 1);
    chosen.push(winner.peer);
    inZone.set(winner.zone, copiesIn(winner.zone) + 1);
  }
  return chosen;
}

/** Up to `count` peers, best first, and why the others were not considered. */
export function placeCopies(request: PlacementRequest): Placement {
  const excluded: Exclusion[] = [];
  const steady: NodeView[] = [];
  const lastResorts = new Map<NodeView, Exclusion>();
  for (const node of request.nodes) {
    const exclusion = exclusionOf(request, node);
    if (exclusion === null) steady.push(node);
    else if (isLastResort(request, node, exclusion)) lastResorts.set(node, exclusion);
    else excluded.push(exclusion);
  }
  const score = (node: NodeView): number => scoreOf(request.cid, node);
  const first = chooseByScore(steady, request, score);
  const taken = steady.filter(({ peer }) => first.includes(peer)).map(({ zone }) => zone);
  const rest = chooseByScore(
    [...lastResorts.keys()],
    {
      ...request,
      count: request.needed - first.length,
      zones: [...request.zones, ...taken],
    },
    score,
  );
  for (const exclusion of lastResorts.values())
    if (!rest.includes(exclusion.peer)) excluded.push(exclusion);
  return { chosen: [...first, ...rest], excluded };
}
