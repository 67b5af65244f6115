/** Words the shortages of edits as a health reason, from which every member derives an incident. */
import { plural } from '#base/words.ts';
import type { Shortage } from './edit/api.ts';
import { notMade } from './edit/queue.ts';

export interface ShortageFinding {
  readonly code: 'writes-refused';
  readonly detail: string;
}

export function shortageFindings([first, ...others]: readonly Shortage[]): ShortageFinding[] {
  if (first === undefined) return [];
  const more = others.length === 0 ? '' : ` and ${plural(others.length, 'other name')}`;
  const { name, refusal } = first;
  const cause = refusal.message
    .replace(notMade('').message, '')
    .replaceAll(`name ${name}`, `@${name}`);
  return [{ code: 'writes-refused', detail: `a write to @${name}${more} fails: ${cause}` }];
}
