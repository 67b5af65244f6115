/**
 * Checks that replication has come to rest after the faults: every pin whose content still exists
 * has its minimum of whole copies as far as there are nodes for them, no needless copy is left, and
 * the leader's counts are exactly true.
 */
import type { CidText } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { isStoring } from '../../replication/plan/observed.ts';
import type { SimNode } from '../sim-node.ts';
import type { Fleet } from './fleet.ts';

/** The storing members that run and whose store is up. */
export function workingNodes(fleet: Fleet): SimNode[] {
  const leader = fleet.world.nodes.find((node) => node.leads());
  const members = leader?.core()?.status(leader.now()).configuration.members ?? [];
  return members.flatMap(({ peerId, role }) => {
    const node = fleet.world.node(peerId);
    return node?.state() === 'running' && isStoring(role) && !fleet.diskOf(node).isDown ? node : [];
  });
}

export const isRecoverable = (fleet: Fleet, cid: CidText): boolean =>
  workingNodes(fleet).some((node) => fleet.diskOf(node).isWhole(cid));

/** Why replication is not at rest, or null. Copies of `unsettled` content may stay. */
export function explainCopies(fleet: Fleet, unsettled: ReadonlySet<CidText>): string | null {
  const nodes = workingNodes(fleet);
  const pins = fleet.pins.all();
  const holdersOf = ({ cid, allocation }: PinRecord): SimNode[] =>
    nodes.filter((node) => allocation.peers.includes(node.id) && fleet.diskOf(node).isWhole(cid));
  let short = 0;
  for (const pin of pins.values()) {
    const { cid, min, max, allocation } = pin;
    const copies = holdersOf(pin).length;
    if (copies < min) short += 1;
    if (copies < Math.min(min, nodes.length) && isRecoverable(fleet, cid))
      return `${cid} has ${copies} of ${min} copies: ${JSON.stringify(allocation)}`;
    if (copies >= min && allocation.peers.length > max) return `${cid} is not trimmed`;
  }
  for (const node of nodes) {
    const disk = fleet.diskOf(node);
    for (const [cid, { state }] of disk.rows) {
      const pin = pins.get(cid);
      if (state === 'pinned' && !disk.isWhole(cid)) return `${node.id} has not scrubbed ${cid}`;
      if (unsettled.has(cid) || pin?.allocation.peers.includes(node.id)) continue;
      const isNeedless =
        pin === undefined || (state === 'pinned' && holdersOf(pin).length >= pin.min);
      if (isNeedless) return `${node.id} keeps ${cid}: ${JSON.stringify(pin?.allocation)}`;
    }
  }
  const summary = fleet.acting()?.machine.summary();
  const isTrue = summary?.underReplicated === short && summary.checking === 0;
  if (isTrue && summary.pins === pins.size) return null;
  return `${short} of ${pins.size} pins are short; the leader: ${JSON.stringify(summary)}`;
}
