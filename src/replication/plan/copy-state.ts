/**
 * What each allocated copy of a pin is worth to the planner:
 * - `verified`: it proved possession in this term and its node is alive; a trim may rely on it;
 * - `promised`: counted on, though not proved (queued, fetching, or its node is gone for less than
 *   the grace);
 * - `lost`: not counted; a repair replaces it. It stays in the allocation until others are
 *   verified, so a node that returns finds its copies still wanted.
 */
import type { PeerId } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { LostCode, LostCopy } from './action.ts';
import type { CopyView, NodeView, PlanRules } from './observed.ts';

export interface CopyStates {
  readonly pin: PinRecord;
  /** What is said of its copies, allocated or not. */
  readonly reports: readonly CopyView[];
  readonly copies: readonly {
    readonly peer: PeerId;
    readonly node: NodeView | null;
    readonly report: CopyView | null;
    readonly worth: 'verified' | 'promised' | 'lost';
  }[];
  readonly verified: readonly PeerId[];
  /** Promised ones that this leader has still to hear of, or to ask for their proof. */
  readonly unasked: readonly PeerId[];
  /** Verified and promised ones. */
  readonly counted: readonly PeerId[];
  readonly lost: readonly LostCopy[];
  /** Storing members that report the pin whole without being allocated. */
  readonly strays: readonly PeerId[];
}

/** `checking`: short, unless copies that are still to be asked have what they say. */
export type ReplicationState = 'placed' | 'checking' | 'short';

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

/** Whether this leader takes anybody's proof now. */
const isAnyProved = ({ nodes, reports }: Seen): boolean =>
  reports.some(
    ({ peer, verifiedForMs }) => verifiedForMs !== null && nodes.get(peer)?.state === 'alive',
  );

/**
 * Whether somebody could have fetched the pin all the time: who can't reach that copy is cut off
 * from it, and others may not be. After a cut has healed everybody gets the time to fetch.
 */
function wasToBeHad({ nodes, reports, rules }: Seen): boolean {
  return reports.some(({ peer, state, verifiedForMs }) => {
    const node = nodes.get(peer);
    const isHeard = node?.state === 'alive' && node.steadyForMs >= rules.repairGraceMs;
    return isHeard && state === 'pinned' && verifiedForMs !== null;
  });
}

function lostCode(node: NodeView | null, report: CopyView | null, seen: Seen): LostCode | null {
  const { repairGraceMs } = seen.rules;
  if (node === null) return 'not-a-member';
  if (node.role === 'leecher' || node.role === 'witness') return 'role';
  if (node.draining) return 'draining';
  if (node.state === 'failed' && (node.goneForMs ?? 0) >= repairGraceMs) return 'gone';
  if (report === null) return null;
  // Where nobody's proof is taken the fault may lie here.
  if ((report.doubtedForMs ?? 0) >= repairGraceMs && isAnyProved(seen)) return 'copy-failed';
  if (!isFailing(report) || report.stateForMs < repairGraceMs) return null;
  // Content that is nowhere is nobody's fault: another node would not find it either.
  return report.state === 'failed' || wasToBeHad(seen) ? 'copy-failed' : null;
}

/** A leader that has just begun knows nothing of a copy yet, which is no word against it. */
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
