/**
 * Classifies each allocated copy of a pin for the planner:
 * - `verified`: its node is alive and vouches for it. A trim may rely on it after a fresh proof.
 * - `promised`: counted but not proved. It is queued or fetching, or its node has been gone for
 *   less than the grace period.
 * - `lost`: not counted, and replaced by a repair. It stays in the allocation until others are
 *   verified, so a node that returns finds its copies still wanted.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { ReplicationState } from '../../catalog/placements.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { LostCode, LostCopy } from './action.ts';
import type { CopyView, NodeView, PlanRules } from './observed.ts';

export interface CopyStates {
  readonly pin: PinRecord;
  /** The reports about the pin's copies, allocated or not. */
  readonly reports: readonly CopyView[];
  readonly copies: readonly {
    readonly peer: PeerId;
    readonly node: NodeView | null;
    readonly report: CopyView | null;
    readonly worth: 'verified' | 'promised' | 'lost';
  }[];
  readonly verified: readonly PeerId[];
  /** Promised copies that this leader has yet to get a report from, or to challenge. */
  readonly unasked: readonly PeerId[];
  /** Verified and promised ones. */
  readonly counted: readonly PeerId[];
  readonly lost: readonly LostCopy[];
  /** Storing members that report the pin whole without being allocated. */
  readonly strays: readonly PeerId[];
}

export function replicationStateOf({ pin, verified, unasked }: CopyStates): ReplicationState {
  if (verified.length >= pin.min) return 'placed';
  return verified.length + unasked.length >= pin.min ? 'checking' : 'short';
}

interface Seen {
  readonly nodes: ReadonlyMap<PeerId, NodeView>;
  readonly reports: readonly CopyView[];
  readonly rules: PlanRules;
}

export const isFailing = (report: CopyView | null): boolean =>
  report?.state === 'failed' || report?.state === 'unavailable';

/** Whether this leader currently accepts any node's proof. */
const isAnyProved = ({ nodes, reports }: Seen): boolean =>
  reports.some(
    ({ peer, verifiedForMs }) => verifiedForMs !== null && nodes.get(peer)?.state === 'alive',
  );

/**
 * Whether a verified copy has been available for the whole grace period. A node that still cannot
 * fetch is then cut off from it, and another node may not be. After a partition heals, every node
 * gets a full grace period to fetch.
 */
function wasToBeHad({ nodes, reports, rules }: Seen): boolean {
  return reports.some(({ peer, state, verifiedForMs }) => {
    const node = nodes.get(peer);
    const isHeard = node?.state === 'alive' && node.steadyForMs >= rules.repairGraceMs;
    return isHeard && state === 'pinned' && verifiedForMs !== null;
  });
}

/** Whether the slot of such a copy is refilled immediately. */
export const freesSlot = (code: LostCode): boolean => code !== 'gone' && code !== 'copy-failed';

/** Why none of this node's copies counts, or null. */
export function nodeLostCode(node: NodeView | null, repairGraceMs: Ms): LostCode | null {
  if (node === null) return 'not-a-member';
  if (node.role === 'leecher' || node.role === 'witness') return 'role';
  if (node.draining) return 'draining';
  return node.state === 'failed' && (node.goneForMs ?? 0) >= repairGraceMs ? 'gone' : null;
}

function lostCode(node: NodeView | null, report: CopyView | null, seen: Seen): LostCode | null {
  const { repairGraceMs } = seen.rules;
  const ofNode = nodeLostCode(node, repairGraceMs);
  if (ofNode !== null || report === null) return ofNode;
  // If no node's proof is accepted, the fault may be the leader's.
  if ((report.doubtedForMs ?? 0) >= repairGraceMs && isAnyProved(seen)) return 'copy-failed';
  if (!isFailing(report) || report.stateForMs < repairGraceMs) return null;
  // If no node has the content, another node would not find it either.
  return report.state === 'failed' || wasToBeHad(seen) ? 'copy-failed' : null;
}

/** A new leader has no report of a copy yet, which is no evidence against it. */
function isUnasked(node: NodeView | null, report: CopyView | null): boolean {
  if (report === null) return node?.state === 'suspect';
  return node?.state === 'alive' && report.state === 'pinned' && report.doubtedForMs === null;
}

export function copyStatesOf(pin: PinRecord, input: Seen): CopyStates {
  const lost: LostCopy[] = [];
  const copies = pin.allocation.peers.map((peer) => {
    const node = input.nodes.get(peer) ?? null;
    const report = input.reports.find((one) => one.peer === peer) ?? null;
    const code = lostCode(node, report, input);
    if (code !== null) lost.push({ peer, code, goneForMs: node?.goneForMs ?? null });
    const proved =
      node?.state === 'alive' && report?.state === 'pinned' && report.verifiedForMs !== null;
    const worth = code !== null ? 'lost' : proved ? 'verified' : 'promised';
    return { peer, node, report, worth } as const;
  });
  const strays = input.reports
    .filter(({ peer, state }) => {
      const role = input.nodes.get(peer)?.role;
      const stores = role === 'master' || role === 'worker';
      return state === 'pinned' && stores && !pin.allocation.peers.includes(peer);
    })
    .map(({ peer }) => peer)
    .sort();
  return {
    pin,
    reports: input.reports,
    copies,
    strays,
    lost,
    unasked: copies
      .filter(({ worth, node, report }) => worth === 'promised' && isUnasked(node, report))
      .map(({ peer }) => peer),
    verified: copies.filter(({ worth }) => worth === 'verified').map(({ peer }) => peer),
    counted: copies.filter(({ worth }) => worth !== 'lost').map(({ peer }) => peer),
  };
}
