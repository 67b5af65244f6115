/**
 * Decides which CA keys are valid on this node, and their order. The data folder decides until the
 * log has caught up with it; then the log does. A key that a peer proves to succeed a valid key is
 * accepted until it appears in the log, so that a node that was down can verify the others. Such a
 * key becomes invalid with its predecessor.
 */
import type { Refusal } from '#base/wire/trust/certificate.ts';
import type { AuthorityKey } from './authority-log.ts';

/** A CA key that a peer offered. */
export interface OfferedKey {
  /** The key that it follows. */
  readonly from: string;
  /** The signed statement that proves this key. */
  readonly text: string;
}

export interface KnownKeys {
  /** The cluster's first one. */
  readonly root: string;
  /** The keys in the log, as far as it has been read. */
  readonly logged: readonly AuthorityKey[];
  /** What the folder holds; the last one signs. */
  readonly trusted: readonly string[];
  readonly offered: ReadonlyMap<string, OfferedKey>;
}

/** Whether the log has caught up. While it is being replayed, it knows less than the folder. */
export const logDecides = ({ logged, trusted }: KnownKeys): boolean =>
  logged.some(({ x }) => x === trusted.at(-1));

/** All CA keys that this node has known, oldest first. */
export const allKeys = ({ root, logged, trusted, offered }: KnownKeys): string[] => [
  ...new Set([root, ...logged.map(({ x }) => x), ...trusted, ...offered.keys()]),
];

/** The newest by the log: a master signs with it. */
const signerOf = ({ trusted, root }: KnownKeys): string => trusted.at(-1) ?? root;

/** Whether the key has a successor. */
function isFormer(known: KnownKeys, x: string): boolean {
  const signer = signerOf(known);
  // This runs for every message, and usually for the signing key.
  if (x === signer) return false;
  const all = allKeys(known);
  return all.indexOf(x) < all.indexOf(signer);
}

export function keyCounts(known: KnownKeys, x: string): boolean {
  const logged = logDecides(known) ? known.logged.find((key) => key.x === x) : undefined;
  if (logged !== undefined) return logged.endIndex === null;
  if (known.trusted.includes(x)) return true;
  const offer = known.offered.get(x);
  // A former key's successor is already known, so any other is forged.
  return offer !== undefined && !isFormer(known, offer.from) && keyCounts(known, offer.from);
}

export const acceptedKeys = (known: KnownKeys): string[] =>
  allKeys(known).filter((x) => keyCounts(known, x));

/** Updates the known keys from the log. */
export function withLogged(before: KnownKeys, logged: readonly AuthorityKey[]): KnownKeys {
  const known = { ...before, logged };
  if (!logDecides(known)) return known;
  const trusted = logged.flatMap(({ x, endIndex }) => (endIndex === null ? x : []));
  const next = { ...known, trusted };
  // Drop offers that succeed a retired key: if they were genuine, the log would have them.
  const open = [...known.offered].filter(
    ([x]) => keyCounts(next, x) && !logged.some((key) => key.x === x),
  );
  return { ...next, offered: new Map(open) };
}

/** The queries about CA keys that certificate checks need. */
export interface KeyOrder {
  signer(): string;
  /** The newest valid key, including keys that peers offered. */
  newest(): string;
  /** The order of a key among all that were ever known; -1: none of them. */
  place(x: string): number;
  logged(): readonly AuthorityKey[];
  /** Why what this key signed gives no rights now; null: it does. */
  refusal(x: string): Refusal | null;
  /** Why this key cannot admit a non-member, or null. A key with a successor cannot. */
  entryRefusal(x: string): Refusal | null;
}

/** `nameOf` gives a key's display name. */
export function keyOrder(known: () => KnownKeys, nameOf: (x: string) => string): KeyOrder {
  const refused = (x: string, why: string): Refusal => ({
    code: 'authority-retired',
    detail: `it is signed by the authority ${nameOf(x)}, which ${why}`,
  });
  const refusal = (x: string): Refusal | null =>
    keyCounts(known(), x) ? null : refused(x, 'is retired');
  return {
    refusal,
    signer: () => signerOf(known()),
    newest: () => acceptedKeys(known()).at(-1) ?? known().root,
    place: (x) => allKeys(known()).indexOf(x),
    logged: () => known().logged,
    entryRefusal: (x) =>
      refusal(x) ??
      (isFormer(known(), x) ? refused(x, 'has a successor and admits no new members') : null),
  };
}
