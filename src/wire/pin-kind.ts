/** What a pin is for. Most kinds follow from its name and expiry, and the others are stored. */
import { isPackPin, temporaryName } from './reserved-keys.ts';

/** A user's pin has its kind stored only if it would pass for an upload. */
export const storedKinds = ['state', 'user'] as const;
export type StoredKind = (typeof storedKinds)[number];

/**
 * - `user`: a user, a sync, a share or a pinning request has asked for it.
 * - `state`: an edit has made it. Its holders have it on a lease, so it leaves no tombstone.
 * - `pack`: it has search results.
 * - `upload`: it expires, and nobody has asked to keep it.
 */
export type PinKind = StoredKind | 'pack' | 'upload';

interface Kinded {
  readonly name: string;
  readonly kind?: StoredKind | undefined;
  readonly expiresAtMs: number | null;
}

export function pinKindOf(pin: Kinded): PinKind {
  if (pin.kind !== undefined) return pin.kind;
  if (isPackPin(pin)) return 'pack';
  return pin.name === temporaryName && pin.expiresAtMs !== null ? 'upload' : 'user';
}
