/**
 * Checks that replication has come to rest after the faults: every pin whose content still exists
 * has its maximum of whole copies as far as its rule has nodes for them, no needless copy is left,
 * and the leader's counts are exactly true. A state that has survived its name's current one has a
 * pin, and so its copies too.
 */
import type { CidText } from '#base/brand.ts';
import { matches } from '#base/wire/files/pin-rule.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { isStoring } from '#replication/plan/observed.ts';
import type { SimNode } from '../sim-node-api.ts';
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

const isRecoverable = (fleet: Fleet, cid: CidText): boolean =>
  workingNodes(fleet).some((node) => fleet.diskOf(node).isWhole(cid));

const suits = (fleet: Fleet, { on }: PinRecord, { id }: SimNode): boolean =>
  matches(on, { name: id, tags: fleet.tagsOf(id) });

/** Whether the pin can never be completed: its content is lost, or its rule has too few nodes. */
export function isStuck(fleet: Fleet, pin: PinRecord): boolean {
  const matching = workingNodes(fleet).filter((node) => suits(fleet, pin, node));
  return !isRecoverable(fleet, pin.cid) || (pin.on !== undefined && matching.length < pin.min);
}

/** Why replication is not at rest, or null. Copies of `unsettled` content may stay. */
export function explainUnsettledCopies(
  fleet: Fleet,
  unsettled: ReadonlySet<CidText>,
): string | null {
  const nodes = workingNodes(fleet);
  const pins = fleet.pins.all();
  const holdersOf = ({ cid, allocation }: PinRecord): SimNode[] =>
    nodes.filter((node) => allocation.peers.includes(node.id) && fleet.diskOf(node).isWhole(cid));
  /** A node keeps its last state of such a name. */
  const isNameShort = (name: string): boolean =>
    fleet
      .query('names.heads', { names: [name] })
      .some(({ pin }) => holdersOf(pin).length < pin.min);
  const isNameLost = (name: string): boolean =>
    fleet.query('names.heads', { names: [name] }).some(({ pin }) => !isRecoverable(fleet, pin.cid));
  let short = 0;
  for (const pin of pins.values()) {
    const { cid, min, max, on, allocation } = pin;
    const isWithin = (node: SimNode): boolean => suits(fleet, pin, node);
    const holders = holdersOf(pin);
    const within = holders.filter(isWithin).length;
    const where = JSON.stringify({ on, allocation });
    if (holders.length < min) short += 1;
    if (within < Math.min(max, nodes.filter(isWithin).length) && isRecoverable(fleet, cid))
      return `${cid} has ${within} of ${max} copies: ${where}`;
    if (within >= min && (allocation.peers.length > max || within < holders.length))
      return `${cid} is not trimmed: ${where}`;
  }
  for (const node of nodes) {
    const disk = fleet.diskOf(node);
    for (const [cid, { state }] of disk.rows) {
      const pin = pins.get(cid);
      if (state === 'pinned' && !disk.isWhole(cid)) return `${node.id} has not scrubbed ${cid}`;
      if (unsettled.has(cid) || pin?.allocation.peers.includes(node.id)) continue;
      const name = disk.leases.get(cid)?.name ?? '';
      if (pin === undefined && state === 'pinned' && isNameLost(name))
        return `${node.id} has ${cid}, a surviving state of ${name} without a pin`;
      if (pin === undefined && isNameShort(name)) continue;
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
