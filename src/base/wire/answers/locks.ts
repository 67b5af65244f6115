/** The users' locks. */
import { z } from 'zod';
import { flag, freshness, int, text, time } from './parts.ts';

export const Lock = z.object({
  name: text,
  fence: int.describe('Higher with each grant: the epoch times 10^12, plus the index of the grant'),
  node: text.describe('The member through which it was taken'),
  since: time,
  ttlMs: int,
  heldUntil: time.nullable().describe('Set if its job has ended, and it is only kept until then'),
});
export const KnownLock = Lock.extend(freshness);
export const LockList = z.object({ locks: z.array(Lock), ...freshness });
export const LockRelease = z.object({
  released: flag.describe('False if the fence no longer had the lock'),
});
