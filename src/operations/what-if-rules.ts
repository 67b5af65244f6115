/**
 * Applies the election's and the planner's own rules to a cluster in which some members are gone.
 * It does no I/O.
 */
import type { PeerId } from '../base/brand.ts';
import { createPrng } from '../base/prng.ts';
import type { PinGroup } from '../catalog/query-monitoring.ts';
import type { Configuration } from '../consensus/api.ts';
import { healthyFrom } from '../consensus/leader-fitness.ts';
import { isVoter, verdict } from '../consensus/quorum.ts';
import { precedes } from '../consensus/state.ts';
import { failureTolerance } from '../health/failure-tolerance.ts';
import type { NodeView } from '../replication/plan/observed.ts';
import { planReplication } from '../replication/plan/replication.ts';
import type { Certificate } from '../wire/member.ts';

export interface AssumedMember extends Certificate {
  /** It is assumed lost, or it is down already. */
  readonly isGone: boolean;
  /** It takes part in decisions if it is a voter. */
  readonly canVote: boolean;
  readonly draining: boolean;
  readonly flapping: boolean;
  readonly score: number | null;
  /** Room for content; null if unknown. */
  readonly bytesFree: number | null;
}

export interface ElectionOutcome {
  readonly quorum: boolean;
  readonly leader: AssumedMember | null;
  readonly failureTolerance: number;
}

const isFit = ({ draining, flapping, score }: AssumedMember): boolean =>
  !draining && !flapping && (score ?? healthyFrom) >= healthyFrom;

/** A leader that keeps its majority stays. Otherwise the best fit voter wins, or the best unfit. */
export function electionAfter(
  halves: Pick<Configuration, 'voters' | 'outgoing'>,
  members: readonly AssumedMember[],
  leader: PeerId | null,
): ElectionOutcome {
  const left = members.filter(({ isGone, canVote }) => !isGone && canVote);
  const votes = (peer: PeerId): boolean => left.some(({ peerId }) => peerId === peer);
  if (verdict(halves, votes) !== 'won') return { quorum: false, leader: null, failureTolerance: 0 };
  const candidates = left
    .filter(({ leads, peerId }) => leads && isVoter(halves, peerId))
    .sort((a, b) => (precedes(a, b) ? -1 : 1));
  const winner =
    candidates.find(({ peerId }) => peerId === leader) ?? candidates.find(isFit) ?? candidates[0];
  return {
    quorum: true,
    leader: winner ?? null,
    failureTolerance: failureTolerance(halves, votes),
  };
}

export interface GroupOutcome {
  /** The allocated copies that remain. */
  readonly copies: number;
  /** The copies that the planner adds to each pin once the repair grace time is over. */
  readonly added: number;
}

const nodeViewOf = (member: AssumedMember): NodeView => ({
  peer: member.peerId,
  role: member.role,
  zone: member.zone,
  state: member.isGone ? 'failed' : 'alive',
  goneForMs: member.isGone ? Number.POSITIVE_INFINITY : null,
  steadyForMs: 0,
  draining: member.draining,
  flapping: member.flapping,
  health: 'unknown',
  bytesFree: member.bytesFree,
  bytesQueued: 0,
});

/** Returns a function that runs the planner on one pin of average size from a group. */
export function createGroupPlanner(
  members: readonly AssumedMember[],
): (group: PinGroup) => GroupOutcome {
  const nodes = members.map(nodeViewOf);
  const present = new Set(members.flatMap(({ peerId, isGone }) => (isGone ? [] : [peerId])));
  const round = { nodes, term: 0, wallMs: 0, repairBytes: Infinity, prng: createPrng(1) };
  const unversioned = { version: 0, createdIndex: 0, createdAtMs: 0 };
  return ({ cid, peers, min, max, pins, bytes }) => {
    const copies = peers.filter((peer) => present.has(peer)).length;
    // Nothing is lost, or there is nothing left to copy from.
    if (copies === peers.length || copies === 0) return { copies, added: 0 };
    const allocation = { peers, version: 0, reliesOn: [], term: 0, reason: '' };
    const policy = { name: '', min, max, labels: {}, expiresAtMs: null };
    const pin = { cid, bytes: bytes / pins, blocks: null, allocation, ...policy, ...unversioned };
    const { actions } = planReplication({ ...round, pins: [pin], copiesOf: () => [] });
    const repair = actions.find((action) => action.type === 'reallocate');
    return { copies, added: repair?.added.length ?? 0 };
  };
}
