/** What makes a node lead only where nobody better can (docs/decisions/0013). */
import type { RaftState } from './state.ts';

const healthyFrom = 60;
/** A leader takes no more writes while so many entries wait for its catalog. */
export const unappliedMax = 32_768;

/** Why this node would lead only as the last resort; null: it may like others. */
export function unfitReason(core: RaftState): string | null {
  const { draining, trouble, health } = core.local;
  if (draining) return 'draining';
  if (trouble !== null && trouble !== 'flapping') return trouble;
  // As a leader it would soon refuse writes. One that leads is behind its own, as others are, too.
  if (!core.lead && core.log.lastIndex - core.applied >= unappliedMax / 2) return 'behind';
  // Null: nothing measures it.
  if (health !== null && health < healthyFrom) return 'unhealthy';
  // Last: with nothing worse it may still lead for a while (see hesitation).
  return trouble;
}

/**
 * Why this node lets others go first once the leader is lost. One that keeps coming and going does
 * not: where all do, each fail-over would wait for nobody. It hands over to a steady one later.
 */
export function campaignDelayReason(core: RaftState): string | null {
  const why = unfitReason(core);
  return why === 'flapping' ? null : why;
}
