/**
 * Computes what the cluster would lack if a node stopped. Pins that some node has listed, or has
 * yet to report on, are judged one by one. All others are counted by their placements. Only
 * verified copies count, and an incomplete report gives no answer.
 */
import type { CidText, Ms, PeerId, Term } from '../base/brand.ts';
import { mayDrop, type PinRecord } from '../catalog/query-pins.ts';
import type { CidPage } from '../catalog/query-placements.ts';
import type { ContentEngine } from '../content/api.ts';
import type { MeshLink } from '../mesh/api.ts';
import type { Certificate, Role } from '../wire/member.ts';
import type { StopImpact } from './api.ts';
import { copyViewsOf } from './leader/copy-views.ts';
import { nodeViews } from './leader/node-views.ts';
import type { Observed, ObservedNode } from './leader/observed.ts';
import { createPinChanges } from './pin-changes.ts';
import type { CopyView } from './plan/observed.ts';

const pageLimit = 500;
const changePagesMax = 20;

/** Roles whose nodes hold copies. */
export const storingRoles: ReadonlySet<Role> = new Set(['master', 'worker']);

export interface StopImpactDeps {
  readonly observed: Observed;
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly term: () => Term | null;
  readonly members: () => readonly Certificate[];
  readonly links: () => readonly MeshLink[];
  readonly nowMs: () => Ms;
  readonly leadsSinceMs: () => Ms;
  readonly isDraining: (peer: PeerId) => boolean;
}

/** Storing members whose reports come and whose link, where there is one, is open. */
function livingOf(deps: StopImpactDeps): ReadonlySet<PeerId> {
  const cut = new Set(deps.links().flatMap(({ peerId, connected }) => (connected ? [] : [peerId])));
  const { observed, isDraining } = deps;
  const times = { nowMs: deps.nowMs(), leadsSinceMs: deps.leadsSinceMs() };
  const views = nodeViews({
    members: deps.members(),
    observed,
    isDraining,
    ...times,
    healthOf: () => ({ health: 'unknown', flapsForMs: 0, state: 'alive', lastSeenMs: null }),
  });
  return new Set(
    views.flatMap(({ peer, role, state }) =>
      state === 'alive' && storingRoles.has(role) && !cut.has(peer) ? [peer] : [],
    ),
  );
}

/**
 * The other members that can hold copies, including dead ones, which may return. A draining node
 * does not rely on other draining nodes.
 */
function othersOf(peer: PeerId, { members, isDraining }: StopImpactDeps): ReadonlySet<PeerId> {
  const others = members().filter(({ peerId, role }) => peerId !== peer && storingRoles.has(role));
  const counted = isDraining(peer) ? others.filter(({ peerId }) => !isDraining(peerId)) : others;
  return new Set(counted.map(({ peerId }) => peerId));
}

/** The pins that their placement may not describe, or null if too many are not reported on yet. */
async function exceptionalPins(peer: PeerId, deps: StopImpactDeps): Promise<CidText[] | null> {
  const { observed, query } = deps;
  const own = observed.node(peer);
  if (!own?.byException) return [...(own?.pins.keys() ?? [])];
  // The first allocations are included so that an answer can name some pins.
  const first = (await query('allocations.forPeer', { peer, limit: pageLimit })) as CidPage;
  const cids = new Set(first.cids);
  const nodes = [peer, ...livingOf(deps)].flatMap((one) => observed.node(one) ?? []);
  const above = Math.min(...nodes.map(({ through }) => through ?? Infinity));
  const changes = createPinChanges({ query, appliedIndex: () => Infinity });
  changes.rewind(above);
  for (let pages = 0; pages === 0 || changes.more(); pages++) {
    if (pages === changePagesMax) return null;
    for (const cid of await changes.next(pageLimit)) cids.add(cid);
  }
  for (const node of nodes) for (const cid of node.pins.keys()) cids.add(cid);
  return [...cids];
}

/**
 * Whether the node may hold a complete copy. It may have added content that it has not reported.
 */
function mayHold(pin: PinRecord, node: ObservedNode): boolean {
  const listed = node.pins.get(pin.cid);
  if (listed !== undefined) return listed.status.state === 'pinned';
  if (node.through === null) return false;
  const isJustAdded = pin.version > node.through && pin.bytes !== null;
  return isJustAdded || pin.allocation.peers.includes(node.peerId);
}

export async function stopImpactOf(peer: PeerId, deps: StopImpactDeps): Promise<StopImpact> {
  const { observed, query } = deps;
  const counted = await query('allocations.count', { peer });
  const { count: allocated } = counted as { count: number };
  const role = deps.members().find((member) => member.peerId === peer)?.role;
  if (role === undefined) return { held: [], allocated };
  // A leecher or witness may hold copies from an earlier role. They count until others have them.
  const stores = storingRoles.has(role);
  const node = observed.node(peer);
  if (!stores && allocated === 0 && !node?.pins.size) return { held: [], allocated };
  const unknown = { held: null, allocated };
  if (node === null || !node.complete || (node.byException && node.through === null))
    return unknown;
  const cids = await exceptionalPins(peer, deps);
  if (cids === null) return unknown;
  const pins: PinRecord[] = [];
  for (let at = 0; at < cids.length; at += pageLimit) {
    const page = cids.slice(at, at + pageLimit);
    const answer = (await query('pins.getMany', { cids: page })) as { pins: (PinRecord | null)[] };
    for (const pin of answer.pins)
      if (pin !== null && mayHold(pin, node) && (stores || !mayDrop(pin, peer))) pins.push(pin);
  }
  const others = othersOf(peer, deps);
  // Cap `min` at the number of other nodes, but always require one copy.
  const neededMax = Math.max(1, others.size);
  const vouching = (): PeerId[] =>
    [...livingOf(deps)].filter((one) => others.has(one) && observed.node(one)?.through !== null);
  const asked = { peer, others: vouching(), neededMax, except: cids };
  const rest = node.byException ? await query('placements.atRisk', asked) : { count: 0 };
  if (vouching().join() !== asked.others.join()) return unknown;
  // Count last and synchronously, so that a node that stopped meanwhile is not included.
  const moment = { observed, term: deps.term(), nowMs: deps.nowMs() };
  const living = livingOf(deps);
  const counts = ({ peer: one, verifiedForMs }: CopyView): boolean =>
    others.has(one) && living.has(one) && moment.term !== null && verifiedForMs !== null;
  return {
    allocated,
    moreAtRisk: (rest as { count: number }).count,
    held: pins.map((pin) => ({
      cid: pin.cid,
      min: Math.min(pin.min, neededMax),
      provedElsewhere: copyViewsOf(pin, moment).filter(counts).length,
    })),
  };
}

export function engineRuns(engine: Pick<ContentEngine, 'provider'>): boolean {
  try {
    return engine.provider() !== null;
  } catch {
    return false; // a stopped engine throws
  }
}
