/**
 * Which keys of the authority count on one node, and in which order they came. The log decides as
 * soon as it has come as far as the data folder; before that it is what the folder holds. Keys that
 * a peer proved to follow from one that counts are taken until the log brings them, so that a node
 * that was away understands the others; they fall with what they follow from.
 */
import type { Refusal } from '../../../wire/certificate.ts';
import type { AuthorityKey } from './authority-log.ts';

/** A key by word of a peer. */
export interface OfferedKey {
  /** The key that it follows. */
  readonly from: string;
  /** What proves it. */
  readonly text: string;
}

export interface KnownKeys {
  /** The cluster's first one. */
  readonly root: string;
  /** What the log says, as far as it was read. */
  readonly logged: readonly AuthorityKey[];
  /** What the folder holds; the last one signs. */
  readonly trusted: readonly string[];
  readonly offered: ReadonlyMap<string, OfferedKey>;
}

/** A log that is still read from its beginning knows less than the folder. */
export const logDecides = ({ logged, trusted }: KnownKeys): boolean =>
  logged.some(({ x }) => x === trusted.at(-1));

/** All that were ever known, oldest first. */
export const allKeys = ({ root, logged, trusted, offered }: KnownKeys): string[] => [
  ...new Set([root, ...logged.map(({ x }) => x), ...trusted, ...offered.keys()]),
];

/** The newest by the log: a master signs with it. */
const signerOf = ({ trusted, root }: KnownKeys): string => trusted.at(-1) ?? root;

/** It has a successor. */
function isFormer(known: KnownKeys, x: string): boolean {
  const signer = signerOf(known);
  // Asked for each message, and mostly of the one that signs.
  if (x === signer) return false;
  const all = allKeys(known);
  return all.indexOf(x) < all.indexOf(signer);
}

export function keyCounts(known: KnownKeys, x: string): boolean {
  const logged = logDecides(known) ? known.logged.find((key) => key.x === x) : undefined;
  if (logged !== undefined) return logged.endIndex === null;
  if (known.trusted.includes(x)) return true;
  const offer = known.offered.get(x);
  // The successor of a former key is known: another one is false.
  return offer !== undefined && !isFormer(known, offer.from) && keyCounts(known, offer.from);
}

export const acceptedKeys = (known: KnownKeys): string[] =>
  allKeys(known).filter((x) => keyCounts(known, x));

/** With what the log says by now. */
export function withLogged(before: KnownKeys, logged: readonly AuthorityKey[]): KnownKeys {
  const known = { ...before, logged };
  if (!logDecides(known)) return known;
  const trusted = logged.flatMap(({ x, endIndex }) => (endIndex === null ? x : []));
  const next = { ...known, trusted };
  // What followed from a key that is retired by now was false: the log would have it.
  const open = [...known.offered].filter(
    ([x]) => keyCounts(next, x) && !logged.some((key) => key.x === x),
  );
  return { ...next, offered: new Map(open) };
}

/** What is asked of the keys where a certificate is judged. */
export interface KeyOrder {
  signer(): string;
  /** The newest that counts, by word of a peer too. */
  newest(): string;
  /** The order of a key among all that were ever known; -1: none of them. */
  place(x: string): number;
  logged(): readonly AuthorityKey[];
  /** Why what this key signed gives no rights now; null: it does. */
  refusal(x: string): Refusal | null;
  /** Why it lets nobody in who is no member yet: once a key has a successor, it doesn't. */
  entryRefusal(x: string): Refusal | null;
}

/** `nameOf`: what a key is called before people. */
export function keyOrder(known: () => KnownKeys, nameOf: (x: string) => string): KeyOrder {
  const refused = (x: string, why: string): Refusal => ({
    code: 'authority-retired',
    detail: `it is signed by the authority ${nameOf(x)}, which ${why}`,
  });
  const refusal = (x: string): Refusal | null =>
    keyCounts(known(), x) ? null : refused(x, 'counts no more');
  return {
    refusal,
    signer: () => signerOf(known()),
    newest: () => acceptedKeys(known()).at(-1) ?? known().root,
    place: (x) => allKeys(known()).indexOf(x),
    logged: () => known().logged,
    entryRefusal: (x) =>
      refusal(x) ??
      (isFormer(known(), x) ? refused(x, 'has a successor and lets nobody in any more') : null),
  };
}
