/**
 * Chooses the nodes for new copies by weighted rendezvous hashing (Thaler and Ravishankar 1998;
 * weights as in Schindelhauer and Schomaker 2005). Each node's score for a CID is independent of
 * other nodes, so a node that joins or leaves moves only the copies that it wins or held. Copies
 * are spread over zones first, and scores decide within a zone. Every excluded node gets a reason
 * code.
 */
import { hash } from 'node:crypto';
import type { CidText, PeerId } from '../../base/brand.ts';
import type { Exclusion } from './action.ts';
import { restingStateOf } from './copy-state.ts';
import { isStoring, type Moment, type NodeView } from './observed.ts';

/** What the choice among eligible nodes depends on. */
type Weighted = Pick<NodeView, 'peer' | 'zone' | 'health' | 'bytesFree'>;

/** Uniform in (0, 1) from CID and peer. */
function draw(cid: CidText, peer: PeerId): number {
  const bytes = hash('sha256', `${cid}|${peer}`, 'buffer');
  return (bytes.readUIntBE(0, 6) + 0.5) / 2 ** 48;
}

const gibibyte = 2 ** 30;
const classMax = 5;

/** A node's share of new copies by health; a node without a report counts as healthy. */
const healthShare = { healthy: 1, unknown: 1, degraded: 1 / 2, unhealthy: 1 / 16 } as const;

/**
 * A weight of 1, 2, 4 .. 32 that doubles with every fourfold free space from 4 GiB on, and is
 * reduced for poor health. The coarse steps keep it stable.
 */
export function weightOf(node: Weighted): number {
  return freeSpaceOf(node) * healthShare[node.health];
}

function freeSpaceOf(node: Weighted): number {
  if (node.bytesFree === null) return 1;
  const fourfolds = Math.floor(Math.log2(Math.max(1, node.bytesFree / gibibyte)) / 2);
  return 2 ** Math.min(classMax, fourfolds);
}

/** A higher score wins the CID. Over many CIDs, wins are proportional to the weight. */
export function scoreOf(cid: CidText, node: Weighted): number {
  return -weightOf(node) / Math.log(draw(cid, node.peer));
}

export interface PlacementRequest {
  readonly cid: CidText;
  readonly bytes: number;
  readonly count: number;
  /** How many of them the minimum requires; flapping nodes are acceptable for these. */
  readonly needed: number;
  readonly nodes: readonly NodeView[];
  readonly moment: Moment;
  /** Peers in the allocation already, whatever became of them. */
  readonly holders: ReadonlySet<PeerId>;
  /** Holders whose copy is failing; they get their own exclusion code. */
  readonly failing: ReadonlySet<PeerId>;
  /** Hold the blocks without being allocated: taken first, nothing has to be copied. */
  readonly strays: ReadonlySet<PeerId>;
  /** The zones of the counted copies. */
  readonly zones: readonly string[];
  /** Bytes given to a peer earlier in this round. */
  readonly bytesPlanned: ReadonlyMap<PeerId, number>;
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
  if (node.state !== 'alive') return { peer, code: node.state };
  if (node.draining) return { peer, code: 'draining' };
  if (node.bytesFree !== null && !request.strays.has(peer)) {
    const bytesNeeded = request.bytes;
    const bytesFree = node.bytesFree - node.bytesQueued - (request.bytesPlanned.get(peer) ?? 0);
    if (bytesFree < bytesNeeded) return { peer, code: 'no-room', bytesFree, bytesNeeded };
  }
  // Checked last: a node that is excluded only for one of these may be the last resort.
  const isOverdue = restingStateOf(node.claim, request.moment).type === 'absent';
  // Allocating a stray copy ends an exception, which may be what keeps its node from vouching.
  if ((isOverdue && !request.strays.has(peer)) || isStoreDown(node))
    return { peer, code: 'not-vouching' };
  return node.flapping ? { peer, code: 'flapping' } : null;
}

const isStoreDown = ({ claim }: NodeView): boolean =>
  claim.type === 'none' && claim.cause === 'store-down';

/**
 * A repair gains nothing from a node whose copies count as absent. A new pin takes one, because
 * otherwise a cluster in which no node vouches would copy nothing.
 */
function isLastResort(request: PlacementRequest, node: NodeView, { code }: Exclusion): boolean {
  if (code === 'not-vouching') return request.holders.size === 0 && !isStoreDown(node);
  return code === 'flapping';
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

/** Up to `count` of these nodes: strays first, then by the emptiest zone, then by score. */
export function chooseByScore(
  nodes: readonly Weighted[],
  { cid, count, strays, zones }: Pick<PlacementRequest, 'cid' | 'count' | 'strays' | 'zones'>,
): PeerId[] {
  const left = nodes
    .map((node) => ({ node, score: scoreOf(cid, node) }))
    .sort((a, b) => b.score - a.score || (a.node.peer < b.node.peer ? -1 : 1))
    .map(({ node }) => node);
  const inZone = new Map<string, number>();
  const copiesIn = (zone: string): number => inZone.get(zone) ?? 0;
  for (const zone of zones) inZone.set(zone, copiesIn(zone) + 1);
  const isBetter = (node: Weighted, best: Weighted): boolean =>
    strays.has(node.peer) === strays.has(best.peer)
      ? copiesIn(node.zone) < copiesIn(best.zone)
      : strays.has(node.peer);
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
  const first = chooseByScore(steady, request);
  const taken = steady.filter(({ peer }) => first.includes(peer)).map(({ zone }) => zone);
  const rest = chooseByScore([...lastResorts.keys()], {
    ...request,
    count: request.needed - first.length,
    zones: [...request.zones, ...taken],
  });
  for (const exclusion of lastResorts.values())
    if (!rest.includes(exclusion.peer)) excluded.push(exclusion);
  return { chosen: [...first, ...rest], excluded };
}
