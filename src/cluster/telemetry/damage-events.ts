/** Tells which events report a new finding of damage, so that each finding is counted once. */
import type { AgentEvent } from './event-log.ts';

/** A block is reported when it is found and when it is repaired. All else is reported once. */
export function damageFoundIn({ type, data }: AgentEvent): { what: string; detail: string } | null {
  if (type === 'damage-found') return data;
  return type === 'damage-repaired' && data.what !== 'block' ? data : null;
}
