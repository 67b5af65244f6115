/**
 * Builds the planner's view of the members from the leader's observations. A node is alive while
 * its reports arrive. Its downtime counts from its last report to this leader, or from the start of
 * this leadership, so a new leader never considers a node long gone. With frequent leader changes
 * no node ever would be, so after a minute the leader also uses the failure detector's downtime.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { MemberHealth } from '../../health/api.ts';
import type { Certificate } from '../../wire/member.ts';
import type { NodeView } from '../plan/observed.ts';
import type { Observed, ObservedNode } from './observed.ts';

const reportMsUsual: Ms = 2000;
/** Up to this many members report at the usual rate. More members share the same total rate. */
const membersUsual = 10;
/** Two lost reports make a node suspect, three failed. */
const [suspectReports, failedReports] = [2.25, 3.25];

/** The pause between two reports of a node, so that the leader's work does not grow with them. */
export const reportPeriodMs = (members: number): Ms =>
  reportMsUsual * Math.max(1, members / membersUsual);

/**
 * After this long without a report, a node counts as failed and the leader's last answer expires.
 */
export const reportLastsMs = (members: number): Ms => failedReports * reportPeriodMs(members);

/**
 * The delay of the first report to a new leader, with `chance` from 0 to 1. Most nodes have no link
 * to it, and all their handshakes at once would overload it while it settles.
 */
export const firstReportMs = (members: number, chance: number): Ms =>
  (chance * (reportPeriodMs(members) - reportMsUsual)) / 2;

/** What of a member's health bears on its copies. */
export type HealthOf = (
  peer: PeerId,
) => Pick<MemberHealth, 'health' | 'flapsForMs' | 'state' | 'lastSeenMs'>;

/** A leader that is younger than this may not have received every node's report yet. */
const youngMs: Ms = 60_000;

export function nodeViews(input: {
  readonly members: readonly Certificate[];
  readonly observed: Observed;
  readonly nowMs: Ms;
  readonly leadsSinceMs: Ms;
  readonly healthOf: HealthOf;
  readonly isDraining: (peer: PeerId) => boolean;
}): NodeView[] {
  const periodMs = reportPeriodMs(input.members.length);
  return input.members.map((member) => {
    const node = input.observed.node(member.peerId);
    // A node whose disk hangs still reports, but its copies are as good as gone.
    const silentMs = input.nowMs - (node?.muteSinceMs ?? node?.reportedMs ?? input.leadsSinceMs);
    const state = stateOf(node, silentMs / periodMs);
    const { health, flapsForMs, state: told, lastSeenMs } = input.healthOf(member.peerId);
    const isKnown = told === 'failed' && input.nowMs - input.leadsSinceMs >= youngMs;
    const goneForMs = Math.max(silentMs, isKnown ? (lastSeenMs ?? 0) : 0);
    return {
      peer: member.peerId,
      role: member.role,
      zone: member.zone,
      state,
      goneForMs: state === 'alive' ? null : goneForMs,
      steadyForMs: node === null ? 0 : input.nowMs - node.steadySinceMs,
      draining: input.isDraining(member.peerId),
      flapping: flapsForMs > 0,
      health,
      bytesFree: node === null || !node.holdsContent ? 0 : node.usage.bytesFree,
      bytesQueued: node?.totals.bytesQueued ?? 0,
    };
  });
}

/** `missed`: the number of periods without a report. */
function stateOf(node: ObservedNode | null, missed: number): NodeView['state'] {
  if (missed >= failedReports) return 'failed';
  return node?.complete !== true || missed >= suspectReports ? 'suspect' : 'alive';
}

/** Peers whose copies can be counted on now. */
export function alivePeers(nodes: readonly NodeView[]): Set<PeerId> {
  return new Set(nodes.filter((node) => node.state === 'alive').map((node) => node.peer));
}
