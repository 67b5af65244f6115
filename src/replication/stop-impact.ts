/**
 * Computes what the cluster would lack if a node stopped: the pins that it holds, each with the
 * number of copies that others have proved to this leader. Only the leader's observations count,
 * and an incomplete report gives no answer.
 */
import type { Ms, PeerId, Term } from '../base/brand.ts';
import { mayDrop, type PinRecord } from '../catalog/query-pins.ts';
import type { ContentEngine } from '../content/api.ts';
import type { MeshLink } from '../mesh/api.ts';
import type { Certificate, Role } from '../wire/member.ts';
import type { StopImpact } from './api.ts';
import { nodeViews } from './leader/node-views.ts';
import type { Observed } from './leader/observed.ts';
import type { HeldPin } from './plan/safety.ts';

const pageLimit = 500;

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
  if (node === null || !node.complete) return { held: null, allocated };
  const cids = [...node.pins].flatMap(([cid, { status }]) =>
    status.state === 'pinned' ? [cid] : [],
  );
  const held: HeldPin[] = [];
  for (let at = 0; at < cids.length; at += pageLimit) {
    const page = cids.slice(at, at + pageLimit);
    const answer = (await query('pins.getMany', { cids: page })) as { pins: (PinRecord | null)[] };
    for (const pin of answer.pins)
      if (pin !== null && (stores || !mayDrop(pin, peer)))
        held.push({ cid: pin.cid, min: pin.min, provedElsewhere: 0 });
  }
  // Count last and synchronously, so that a node that stopped meanwhile is not included.
  const term = deps.term();
  const living = livingOf(deps);
  const others = othersOf(peer, deps);
  const proves = (one: ReturnType<Observed['copiesOf']>[number]): boolean =>
    others.has(one.peer) &&
    living.has(one.peer) &&
    one.copy.status.state === 'pinned' &&
    term !== null &&
    one.copy.verifiedTerm === term;
  return {
    allocated,
    held: held.map((pin) => ({
      ...pin,
      // Cap `min` at the number of other nodes, but always require one copy.
      min: Math.min(pin.min, Math.max(1, others.size)),
      provedElsewhere: observed.copiesOf(pin.cid).filter(proves).length,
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
