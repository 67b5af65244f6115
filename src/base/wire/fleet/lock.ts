/** The rows of the users' locks, and their limits. */
import { z } from 'zod';
import type { Ms } from '../../brand.ts';
import { reservedPrefix } from '../reserved-keys.ts';
import { defineRow } from '../row.ts';

export const locksMax = 256;
export const lockTtlMsMin: Ms = 5000;
export const lockTtlMsDefault: Ms = 15_000;
export const lockTtlMsMax: Ms = 300_000;
export const lockHoldMsMax: Ms = 7 * 86_400_000;

export const lockNamePattern = /^[A-Za-z0-9][\w.-]{0,63}$/;
export const takesLockName =
  'It takes 1 to 64 letters, digits, dots, hyphens and underscores, with a letter or digit first';

export const lockSchema = z.object({
  /** Identifies one request for the lock, with its repeats. */
  holder: z.string(),
  /** The name of the member through which the lock was taken. */
  node: z.string(),
  sinceMs: z.number(),
  ttlMs: z.int(),
  /** The number of the epoch that has granted it. */
  epoch: z.int(),
  /** null until the first change, because the row's version is still the index of the grant. */
  grantIndex: z.int().nullable(),
  /** Set once the job has ended. The lock then stays until this wall time, without renewals. */
  heldUntilMs: z.number().nullable(),
  /** The hold that came with the grant. It becomes `heldUntilMs` however the job ends. */
  holdEndMs: z.number().optional(),
  /** Its row in `lockSlotRows`. */
  slot: z.int().optional(),
});
export type LockValue = z.infer<typeof lockSchema>;

/** By the lock's name. A row's version is the index of its last renewal. */
export const lockRows = defineRow(`${reservedPrefix}lock/`, lockSchema);

/** A lock comes and goes together with one of `locksMax` slots, so the log keeps the limit. */
export const lockSlotRows = defineRow(`${reservedPrefix}lock-slot/`, z.object({}));

/** The epoch that has lasted long enough for the locks of earlier epochs to have run out. */
export const lockEpochRow = defineRow(`${reservedPrefix}lock-epoch`, z.object({ id: z.string() }));
