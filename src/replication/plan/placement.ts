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
export function weightOf(node: NodeView): number {
  return freeSpaceOf(node) * healthShare[node.health];
}

function freeSpaceOf(node: NodeView): number {
  if (node.bytesFree === null) return 1;
  const fourfolds = Math.floor(Math.log2(Math.max(1, node.bytesFree / gibibyte)) / 2);
  return 2 ** Math.min(classMax, fourfolds);
}

/** A higher score wins the CID. Over many CIDs, wins are proportional to the weight. */
export function scoreOf(cid: CidText, node: NodeView): number {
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

function exclusionOf(request: PlacementRequest, node: NodeView): Exclusion | null {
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

interface Candidate {
  readonly node: NodeView;
  readonly score: number;
}

/** Up to `count` peers, best first, and why the others were not considered. */
export function placeCopies(request: PlacementRequest): Placement {
  const excluded: Exclusion[] = [];
  const steady: Candidate[] = [];
  const lastResorts: (Candidate & { readonly exclusion: Exclusion })[] = [];
  for (const node of request.nodes) {
    const exclusion = exclusionOf(request, node);
    if (exclusion === null) steady.push({ node, score: scoreOf(request.cid, node) });
    else if (!isLastResort(request, node, exclusion)) excluded.push(exclusion);
    else lastResorts.push({ node, exclusion, score: scoreOf(request.cid, node) });
  }
  const stray = (candidate: Candidate | undefined): boolean =>
    candidate !== undefined && request.strays.has(candidate.node.peer);
  const inZone = new Map<string, number>();
  for (const zone of request.zones) inZone.set(zone, (inZone.get(zone) ?? 0) + 1);
  const crowd = (zone: string): number => inZone.get(zone) ?? 0;
  const chosen: PeerId[] = [];
  const choose = (candidates: Candidate[], upTo: number): void => {
    candidates.sort((a, b) => b.score - a.score || (a.node.peer < b.node.peer ? -1 : 1));
    while (chosen.length < upTo && candidates.length > 0) {
      let best = 0;
      for (const [at, candidate] of candidates.entries()) {
        const known = stray(candidates[best]);
        const emptier = crowd(candidate.node.zone) < crowd(candidates[best]?.node.zone ?? '');
        if (stray(candidate) === known ? emptier : !known) best = at;
      }
      const [winner] = candidates.splice(best, 1);
      if (winner === undefined) break;
      chosen.push(winner.node.peer);
      inZone.set(winner.node.zone, crowd(winner.node.zone) + 1);
    }
  };
  choose(steady, request.count);
  choose(lastResorts, request.needed);
  for (const { exclusion } of lastResorts) excluded.push(exclusion);
  return { chosen, excluded };
}
