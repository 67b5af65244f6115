/** What a pin is for. Most kinds follow from its name and expiry, and the others are stored. */
import { prefixOf } from '../reserved-keys.ts';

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

/** The pin of a pack is replicated like any other, but users neither see nor count it. */
export const isPackPin = ({ name }: { readonly name: string }): boolean =>
  name.startsWith(prefixOf('pack'));

/** The name of the expiring pin that content has while nobody has asked to keep it. */
export const temporaryName = 'unpinned upload';

interface KindFields {
  readonly name: string;
  readonly kind?: StoredKind | undefined;
  readonly expiresAtMs: number | null;
}

export function pinKindOf(pin: KindFields): PinKind {
  if (pin.kind !== undefined) return pin.kind;
  if (isPackPin(pin)) return 'pack';
  return pin.name === temporaryName && pin.expiresAtMs !== null ? 'upload' : 'user';
}
