/**
 * Checks that a cluster without faults has converged: one leader of the highest rank that may lead,
 * the same log applied on every running member, no pause, and catalogs that match the oracle.
 */
import type { PeerId } from '#base/brand.ts';
import type { Status } from '#cluster/consensus/api.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

interface Running {
  readonly node: SimNode;
  readonly status: Status;
}

/** Why the newest epoch is not at rest, or null. `members` must be among its members, if given. */
export function explainUnrest(world: World, members: readonly PeerId[] | null): string | null {
  const running: Running[] = [];
  for (const node of world.nodes) {
    const core = node.core();
    if (core !== null && node.state() === 'running' && node.epoch === world.epoch())
      running.push({ node, status: core.status(node.now()) });
  }
  const acting = running.filter(({ node }) => node.core()?.mayAct(node.now()) != null);
  const leader = acting[0];
  if (leader === undefined) return nobodyMayLead(running) ? null : 'nobody acts as a leader';
  const { configuration, commitIndex, term } = leader.status;
  const ids = new Set(configuration.members.map((member) => member.peerId));
  const missing = members?.find((id) => !ids.has(id));
  if (missing !== undefined) return `${missing} is not a member`;
  if (configuration.outgoing !== null) return 'a joint change is under way';
  const alive = running.filter(({ node }) => ids.has(node.id));
  // By the records, as the nodes do: of two changes of a rank the certificate may show the other.
  const recordOf = (id: PeerId) => configuration.members.find((member) => member.peerId === id);
  const leaderRank = recordOf(leader.node.id)?.rank ?? 0;
  for (const { node, status } of alive) {
    if (status.appliedIndex !== commitIndex) return `${node.id} has applied ${status.appliedIndex}`;
    if (status.term !== term) return `${node.id} is in term ${status.term}`;
    const record = recordOf(node.id);
    if (node.certificate.leads && record?.leads && record.rank > leaderRank)
      return `${leader.node.id} leads, although ${node.id} has a higher rank`;
  }
  world.log.catalogs.settle();
  return world.log.oracle.maintenance().pausedUntilMs === null
    ? null
    : 'the cluster is still paused';
}

/** No live voter may lead, or no majority of voters lives: then nobody can be expected to. */
function nobodyMayLead(running: readonly Running[]): boolean {
  const newest = running.reduce<Running | null>(
    (best, next) => (best === null || next.status.lastIndex > best.status.lastIndex ? next : best),
    null,
  );
  if (newest === null) return true;
  const { members } = newest.status.configuration;
  return !running.some(
    ({ node }) => node.certificate.leads && members.some((member) => member.peerId === node.id),
  );
}
