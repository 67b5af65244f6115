/**
 * The keys of the shared index that the agents write for themselves: `$bw/KIND/...`. They are
 * ordinary rows to the log, so every release replicates and backs them up. Users cannot write
 * them, and listings leave them out unless asked. Some kinds are shown only to the scope `admin`.
 */
import type { IndexType } from './fields.ts';

export const reservedPrefix = '$bw/';

/** The rows that only the scope `admin` may read. Their prefixes are in the order of the keys. */
export const privatePrefixes = {
  apiTokens: `${reservedPrefix}api-token/`,
  pinning: `${reservedPrefix}pinning/`,
} as const;

export const isPrivate = (key: string): boolean =>
  Object.values(privatePrefixes).some((prefix) => key.startsWith(prefix));

/** The kinds of rows that indexing writes, with the index that holds each. */
export const indexingKinds = {
  /** A pin that waits for its text to be extracted. */
  queue: 'content_metadata',
  /** A pin that waits for its embeddings. */
  embed: 'content_metadata',
  /** A pin that a node is working on. */
  job: 'content_metadata',
  /** A pin that has, or is getting, derived rows. */
  pin: 'content_metadata',
  /** Content that holds derived rows of a pin in place of the log. */
  pack: 'content_metadata',
  /** A version of a name that has rows only for the paths in which it differs from its base. */
  layer: 'content_metadata',
  /** The same relation, by the base. */
  base: 'content_metadata',
  file: 'content_metadata',
  failed: 'content_metadata',
  /** A file that has not failed, but gave no text. */
  textless: 'content_metadata',
  /** A file that gave text, but of which a part was not read. */
  partial: 'content_metadata',
  text: 'content_metadata',
  vector: 'embeddings',
  edge: 'knowledge_graph',
} as const satisfies Record<string, IndexType>;
export type IndexingKind = keyof typeof indexingKinds;

/** The kinds of rows that packs hold, in the order of their keys. */
export const packedKinds = ['edge', 'file', 'text', 'vector'] as const;
export type PackedKind = (typeof packedKinds)[number];

export const isReserved = (key: string): boolean => key.startsWith(reservedPrefix);

/** Sorts after every key with this prefix. */
export const above = (prefix: string): string => `${prefix}\u{10ffff}`;

export const prefixOf = (kind: IndexingKind): string => `${reservedPrefix}${kind}/`;

/** The kind of a row that indexing wrote; null for any other row. */
export function kindOf(type: string, key: string): IndexingKind | null {
  if (!isReserved(key)) return null;
  const end = key.indexOf('/', reservedPrefix.length);
  const kind = key.slice(reservedPrefix.length, Math.max(0, end)) as IndexingKind;
  return Object.hasOwn(indexingKinds, kind) && indexingKinds[kind] === type ? kind : null;
}
