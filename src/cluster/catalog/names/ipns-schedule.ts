/** How long a name's IPNS record lasts, and when it is signed anew. */
import type { Ms } from '#base/brand.ts';
import { currentRecordOf, type Ipns, type NameRecord, wantsRecord } from './names.ts';

const dayMs: Ms = 86_400_000;
export const lifetimeMs: Ms = 7 * dayMs;
/** How long a client may use a record without asking again. */
export const ttlMs: Ms = 60_000;

/** A record is renewed after a day, which leaves six to mend whatever stops that. */
export function isDue(name: NameRecord, wallMs: Ms): boolean {
  const record = currentRecordOf(name, wallMs + lifetimeMs - dayMs);
  return wantsRecord(name) && record === null;
}

/**
 * For a catalog that has lost its last entries. Records that those held may be in the DHT, so a new
 * one is due. The sequence moves on by the time since it was signed, which also passes records that
 * ran ahead of the clock. If the clock is now behind the signer's, a lifetime stands for that time.
 */
export function afterLoss(ipns: Ipns, wallMs: Ms): Ipns {
  const signedAtMs = ipns.record ? ipns.record.expiresAtMs - lifetimeMs : ipns.sequence;
  const lostMs = wallMs < signedAtMs ? lifetimeMs : wallMs - signedAtMs;
  const record = ipns.isKeyMissing ? ipns.record : null;
  return { ...ipns, sequence: ipns.sequence + lostMs, record };
}
