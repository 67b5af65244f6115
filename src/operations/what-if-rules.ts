/**
 * Applies the election's and the planner's own rules to a cluster in which some members are gone.
 * It does no I/O.
 */
import type { CidText, PeerId } from '../base/brand.ts';
import { createPrng } from '../base/prng.ts';
import type { PinGroup } from '../catalog/query-monitoring.ts';
import type { Configuration } from '../consensus/api.ts';
import { healthyFrom } from '../consensus/leader-fitness.ts';
import { precedes } from '../consensus/state.ts';
import { failureTolerance, possibleLeaders } from '../health/failure-tolerance.ts';
import type { Cut } from '../health/rules/voter-links.ts';
import { isVerified } from '../replication/plan/copy-state.ts';
import type { Claim, NodeView } from '../replication/plan/observed.ts';
import { clusterOf, pinCopiesOf } from '../replication/plan/pin-copies.ts';
import { planReplication } from '../replication/plan/replication.ts';
import type { Certificate } from '../wire/member.ts';
import type { Tags } from '../wire/pin-rule.ts';

export interface AssumedMember extends Certificate {
  readonly tags: Tags;
  /** The member is assumed lost, or it is down already. */
  readonly isGone: boolean;
  /** The member takes part in decisions if it is a voter. */
  readonly canVote: boolean;
  /** The leader knows nothing about its copies, so they do not count. */
  readonly isUnknown?: boolean;
  readonly draining: boolean;
  readonly flapping: boolean;
  readonly score: number | null;
  readonly bytesStored: number;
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
  cuts: readonly Cut[] = [],
): ElectionOutcome {
  const left = members.filter(({ isGone, canVote }) => !isGone && canVote);
  const votes = (peer: PeerId): boolean => left.some(({ peerId }) => peerId === peer);
  const { voters, outgoing } = halves;
  if (possibleLeaders({ voters, outgoing }, votes, cuts).length === 0)
    return { quorum: false, leader: null, failureTolerance: 0 };
  const electorate = { voters, outgoing, members };
  const possible = possibleLeaders(electorate, votes, cuts);
  const candidates = left
    .filter(({ peerId }) => possible.includes(peerId))
    .sort((a, b) => (precedes(a, b) ? -1 : 1));
  const winner =
    candidates.find(({ peerId }) => peerId === leader) ?? candidates.find(isFit) ?? candidates[0];
  return {
    quorum: true,
    leader: winner ?? null,
    failureTolerance: failureTolerance(electorate, votes, cuts),
  };
}

export interface GroupOutcome {
  /** The verified copies that remain. */
  readonly copies: number;
  /** The copies that the planner adds to each pin once the repair grace time is over. */
  readonly added: number;
  /** The incomplete copies that their remaining nodes can still fetch. */
  readonly refetched: number;
}

/** Everything that is unknown now has been so for the whole grace time. */
const moment = { nowMs: 1, graceMs: 1 };
const vouching: Claim = { type: 'vouching', through: Infinity, behindSinceMs: null };
const silent: Claim = { type: 'none', cause: 'silent', sinceMs: 0 };

const nodeViewOf = (member: AssumedMember): NodeView => ({
  peer: member.peerId,
  name: member.name,
  tags: member.tags,
  role: member.role,
  zone: member.zone,
  state: member.isGone ? 'failed' : 'alive',
  claim: member.isGone || member.isUnknown ? silent : vouching,
  listed: new Map(),
  checks: new Map(),
  goneForMs: member.isGone ? Number.POSITIVE_INFINITY : null,
  steadyForMs: 0,
  returnedAtIndex: 0,
  draining: member.draining,
  flapping: member.flapping,
  health: 'unknown',
  bytesStored: member.bytesStored,
  bytesFree: member.bytesFree,
  bytesQueued: 0,
});

/** `gaps`: the allocated peers whose copies are incomplete or in doubt. */
export type GroupPlanner = (group: PinGroup, gaps?: readonly PeerId[]) => GroupOutcome;

/** Returns a function that runs the planner on one pin of average size from a group. */
export function createGroupPlanner(members: readonly AssumedMember[]): GroupPlanner {
  const resting = clusterOf(members.map(nodeViewOf), moment);
  const round = { ...moment, term: 0, wallMs: 0, repairBytes: Infinity, actionsMax: 1 };
  const unversioned = { version: 0, createdIndex: 0, createdAtMs: 0 };
  const prng = createPrng(1);

  function withGaps(cid: CidText, gaps: readonly PeerId[]): NodeView[] {
    const checks = new Map([[cid, { type: 'doubted', sinceMs: moment.nowMs } as const]]);
    return [...resting.nodes.values()].map((node) => {
      return gaps.includes(node.peer) ? { ...node, checks } : node;
    });
  }

  return ({ cid, peers, min, max, on, pins, bytes }, gaps = []) => {
    const allocation = { peers, version: 0, reliesOn: [], term: 0, reason: '' };
    const policy = { name: '', min, max, labels: {}, expiresAtMs: null, ...(on && { on }) };
    const pin = { cid, bytes: bytes / pins, blocks: null, allocation, ...policy, ...unversioned };
    const cluster = gaps.length === 0 ? resting : clusterOf(withGaps(cid, gaps), moment);
    const copies = pinCopiesOf(pin, cluster).copies.filter(({ state }) => isVerified(state)).length;
    // Nothing is lost, or there is nothing left to copy from.
    if (copies === peers.length || copies === 0) return { copies, added: 0, refetched: 0 };
    const nodes = [...cluster.nodes.values()];
    const addedTo = (allocated: readonly PeerId[]): readonly PeerId[] => {
      const pins = [{ ...pin, allocation: { ...allocation, peers: allocated } }];
      const { actions } = planReplication({ ...round, prng, nodes, pins });
      const repair = actions.find((action) => action.type === 'reallocate');
      return repair?.reason.code.startsWith('below-') ? repair.added : [];
    };
    // The planner first restores the minimum, and then the maximum.
    const first = addedTo(peers);
    const added = first.length + (first.length > 0 ? addedTo([...peers, ...first]).length : 0);
    const refetched = gaps.filter((peer) => cluster.nodes.get(peer)?.claim === vouching).length;
    return { copies, added, refetched };
  };
}
