/** How long a name's IPNS record lasts, and when it is signed anew. */
import type { Ms } from '../../base/brand.ts';
import { currentRecordOf, type NameRecord, wantsRecord } from '../../catalog/names.ts';

const dayMs: Ms = 86_400_000;
export const lifetimeMs: Ms = 7 * dayMs;
/** How long a client may use a record without asking again. */
export const ttlMs: Ms = 60_000;

/** A record is renewed after a day, which leaves six to mend whatever stops that. */
export function isDue(name: NameRecord, wallMs: Ms): boolean {
  const record = currentRecordOf(name, wallMs + lifetimeMs - dayMs);
  return wantsRecord(name) && record === null;
}
