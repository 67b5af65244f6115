/** Warns when the answering node's replica may lack recent changes. */
import type { Context } from './command.ts';
import { stalenessText } from './table.ts';

/** A replica older than this causes a warning; the node may have been cut off for days. */
const staleMsMax = 5000;

export const isStale = (ageMs: number | null): boolean => ageMs === null || ageMs > staleMsMax;

export function warnIfStale({ io }: Pick<Context, 'io'>, ages: readonly (number | null)[]): void {
  const oldestMs = Math.max(...ages.map((ms) => ms ?? Number.POSITIVE_INFINITY));
  if (!isStale(oldestMs)) return;
  const age = stalenessText(Number.isFinite(oldestMs) ? oldestMs : null);
  io.err(`bellwether: this node's copy, ${age}; newer changes may be missing\n`);
}
