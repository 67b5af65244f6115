/** Applies the planner's own rules to a cluster in which some members are gone. It does no I/O. */
import type { CidText, PeerId } from '#base/brand.ts';
import { createPrng } from '#base/prng.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Tags } from '#base/wire/files/pin-rule.ts';
import type { PinGroup } from '#cluster/catalog/fleet/query-monitoring.ts';
import type { Claim, NodeView } from '#replication/plan/observed.ts';
import { clusterOf } from '#replication/plan/pin-copies.ts';
import { planReplication } from '#replication/plan/replication.ts';

export interface AssumedMember extends Certificate {
  readonly tags: Tags;
  /** The member is assumed lost, or it is down already. */
  readonly isGone: boolean;
  /** The leader knows nothing about its copies, so they do not count. */
  readonly isUnknown?: boolean;
  readonly draining: boolean;
  readonly flapping: boolean;
  readonly bytesStored: number;
  /** Room for content; null if unknown. */
  readonly bytesFree: number | null;
}

export interface Repair {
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

/** `gaps`: the allocated peers whose copies are incomplete or in doubt. Some copy must be left. */
export type GroupPlanner = (group: PinGroup, gaps?: readonly PeerId[]) => Repair;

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
    return { added, refetched };
  };
}
