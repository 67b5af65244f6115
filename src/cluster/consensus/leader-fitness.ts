/** The conditions under which a node leads only if no better node can (docs/decisions/0013). */
import type { RaftState } from './state.ts';

export const healthyFrom = 60;
/** A leader refuses writes while this many entries wait for its catalog. */
export const unappliedMax = 32_768;

/** Whether large entries could not pass between this node and a majority. */
function lacksWideLinks({ local, log }: RaftState): boolean {
  if (local.narrowPeers.length === 0) return false;
  const { voters } = log.configuration;
  return 2 * voters.filter((voter) => local.narrowPeers.includes(voter)).length >= voters.length;
}

/** Why this node should lead only as a last resort, or null if it is fit. */
export function unfitReason(core: RaftState): string | null {
  const { draining, trouble, health } = core.local;
  if (draining) return 'draining';
  if (lacksWideLinks(core)) return 'packets-lost';
  if (trouble !== null && trouble !== 'flapping') return trouble;
  // As leader it would soon refuse writes. A current leader is exempt: its followers lag too.
  if (!core.lead && core.log.lastIndex - core.applied >= unappliedMax / 2) return 'behind';
  // Null: nothing measures it.
  if (health !== null && health < healthyFrom) return 'unhealthy';
  // Checked last: a node that only flaps may still lead for a while (see campaignDelayReason).
  return trouble;
}

/**
 * Why this node lets others campaign first when the leader is lost. A flapping node does not wait:
 * if all nodes flap, every failover would be delayed for nothing. It transfers leadership to a
 * stable node later.
 */
export function campaignDelayReason(core: RaftState): string | null {
  const why = unfitReason(core);
  return why === 'flapping' ? null : why;
}
