/**
 * Builds the planner's view of the members from the leader's observations. A node is alive while
 * its reports arrive. Its downtime counts from its last report to this leader, or from the start of
 * this leadership, so a new leader never considers a node long gone. With frequent leader changes
 * no node ever would be, so after a minute the leader also uses the failure detector's downtime.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Tags } from '#base/wire/files/pin-rule.ts';
import { failedReports, reportPeriodMs, suspectReports } from '../machine/report-timing.ts';
import type { Claim, NodeView } from '../plan/observed.ts';
import type { LeaderView } from './api.ts';
import type { Observed, ObservedNode } from './observed.ts';

/** A leader that is younger than this may not have received every node's report yet. */
const youngMs: Ms = 60_000;
const nothing = new Map<never, never>();

export interface NodeViewsInput
  extends Pick<LeaderView, 'members' | 'healthOf' | 'isDraining' | 'rebalances'> {
  readonly observed: Observed;
  readonly tags: Readonly<Record<PeerId, Tags>>;
  readonly nowMs: Ms;
  readonly leadsSinceMs: Ms;
  /** When this leader first saw each member. A newcomer was not silent before that. */
  readonly metMs?: ReadonlyMap<PeerId, Ms>;
}

export function nodeViews(input: NodeViewsInput): NodeView[] {
  const { nowMs, leadsSinceMs } = input;
  const members = input.members();
  const periodMs = reportPeriodMs(members.length);
  return members.map((member) => {
    const node = input.observed.node(member.peerId);
    const metMs = input.metMs?.get(member.peerId) ?? leadsSinceMs;
    // A node whose disk hangs still reports, but its copies are as good as gone.
    const silentMs = nowMs - (node?.muteSinceMs ?? node?.reportedMs ?? metMs);
    const state = stateOf(node, silentMs / periodMs);
    const { health, flapsForMs, state: detected, lastSeenMs } = input.healthOf(member.peerId);
    const isKnown = detected === 'failed' && nowMs - leadsSinceMs >= youngMs;
    const goneForMs = Math.max(silentMs, isKnown ? (lastSeenMs ?? 0) : 0);
    return {
      peer: member.peerId,
      name: member.name,
      tags: input.tags[member.peerId] ?? {},
      role: member.role,
      zone: member.zone,
      state,
      claim: currentClaim(node, state, nowMs - (state === 'failed' ? goneForMs : silentMs)),
      listed: node?.listed ?? nothing,
      checks: node?.checks ?? nothing,
      goneForMs: state === 'alive' ? null : goneForMs,
      steadyForMs: node === null ? 0 : nowMs - node.steadySinceMs,
      steadySinceIndex: node?.steadySinceIndex ?? 0,
      returnedAtIndex: input.rebalances() ? (node?.steadySinceIndex ?? 0) : 0,
      draining: input.isDraining(member.peerId),
      flapping: flapsForMs > 0,
      health,
      bytesStored: node?.usage.bytesStored ?? 0,
      bytesFree: node === null || !node.holdsContent ? 0 : node.usage.bytesFree,
      bytesQueued: node?.totals.bytesQueued ?? 0,
    };
  });
}

/** `missed`: the number of periods without a report. */
function stateOf(node: ObservedNode | null, missed: number): NodeView['state'] {
  if (missed >= failedReports) return 'failed';
  return node?.isComplete !== true || missed >= suspectReports ? 'suspect' : 'alive';
}

/** A claim holds only while its node is alive. */
function currentClaim(node: ObservedNode | null, state: NodeView['state'], heardMs: Ms): Claim {
  if (node !== null && state === 'alive') return node.claim;
  const cause = state === 'suspect' && !node?.isComplete ? 'not-reported' : 'silent';
  const earlier = node?.claim.type === 'none' ? node.claim : null;
  const sinceMs = Math.min(earlier?.sinceMs ?? heardMs, heardMs);
  return { type: 'none', cause, sinceMs, advancedMs: earlier?.advancedMs };
}
