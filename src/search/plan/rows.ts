/**
 * The rows that indexing keeps in the shared index, and the commands that write them. A key is
 * `$bw/KIND/CID`, followed by the numbers of the file and of its parts. The same content always
 * gives the same keys, so work that is repeated replaces its earlier rows.
 */
import type { CidText, LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import {
  above,
  type IndexingKind,
  indexingKinds,
  type PackedKind,
  prefixOf,
} from '#base/wire/reserved-keys.ts';
import type { RowKind } from '#base/wire/row.ts';
import { anyValue, defineRow } from '#base/wire/row.ts';

/** Raise it when extraction changes, so that the leader has older content indexed again. */
export const indexerVersion = 3;

export type IndexingStage = 'text' | 'vectors' | 'pack';

type Waiting = {
  /** Index it even if that has been done. */
  readonly rebuild?: boolean;
  readonly attempts?: number;
  readonly notBeforeMs?: Ms;
  /** Why the last attempt failed. */
  readonly error?: string;
};

type Job = {
  readonly stage: IndexingStage;
  readonly node: PeerId;
  /** The term of the leader that assigned it. */
  readonly term: Term;
  readonly attempts: number;
  /** The work before this key is committed; null before the first commit. */
  readonly cursor: string | null;
};

type File = { readonly path: string; readonly mediaType: string };

/** The rows of one kind in a pack. `first` and `last` are the numbers in their keys. */
type PackedRange = { readonly first: string; readonly last: string; readonly count: number };

/** The value of each kind of row. */
export interface Values {
  queue: Waiting;
  embed: Waiting;
  job: Job;
  pin: {
    readonly indexer: number;
    readonly hasText: boolean;
    /** null while the pin has no embeddings. */
    readonly model: string | null;
    /** The log has no rows of it that belong into a pack. */
    readonly isPacked?: boolean;
    /** The pin's index is being rebuilt, so it must not take the results of another version. */
    readonly isWhole?: boolean;
    /** The pin is gone, and layers still need its rows. This is the hash of the paths removed. */
    readonly kept?: string;
  };
  /** `paths` has all that was added, changed or removed, with every entry of such a folder. */
  layer: { readonly base: CidText; readonly paths: readonly string[] };
  /** The row's id is `BASE/LAYER`. */
  base: Record<string, never>;
  pack: { readonly [Kind in PackedKind]?: PackedRange } & {
    /** The pin's own media type, if it is a file whose row is in this pack. */
    readonly mediaType?: string;
    /** The collection of the pack's vectors. */
    readonly collection?: string;
  };
  /** Release 0.2.0 wrote neither `indexer` nor `isPlain`, which marks UTF-8 text. */
  file: File & { readonly bytes: number; readonly indexer?: number; readonly isPlain?: boolean };
  textless: { readonly path: string; readonly reason: string };
  partial: { readonly path: string; readonly reason: string };
  failed: { readonly path: string; readonly error: string };
  /** One section of a file's text. */
  text: File & { readonly body: string };
  /** One chunk of a section, from character `start`. */
  vector: File & {
    readonly collection: string;
    readonly vectorBase64: string;
    readonly start: number;
  };
  edge: { readonly from: string; readonly to: string; readonly type: 'contains' | 'links_to' };
}

/** The marker of a pin whose text is being extracted. */
export const begunMarker: Values['pin'] = { indexer: indexerVersion, hasText: false, model: null };

export interface Row<Kind extends IndexingKind> {
  readonly key: string;
  readonly value: Values[Kind];
  readonly version: LogIndex;
}

/** The keys of one index that are above `after` and up to `last`. */
type KeyRange = readonly [type: string, after: string, last: string];

/** The kinds of rows from which an engine finds files. */
export const resultKinds = ['file', 'text', 'vector'] as const;
export type ResultKind = (typeof resultKinds)[number];

const rangeOf = (kind: IndexingKind): KeyRange => [
  indexingKinds[kind],
  prefixOf(kind),
  above(prefixOf(kind)),
];

/** Packs come first, so that an index knows of them before it misses the rows that they replace. */
const resultRanges: readonly KeyRange[] = (['pack', ...resultKinds] as const).map(rangeOf);

const otherRanges: readonly KeyRange[] = [
  rangeOf('layer'),
  ['knowledge_graph', '', above('')],
  ['embeddings', '', prefixOf('vector')],
  ['embeddings', above(prefixOf('vector')), above('')],
];

/**
 * The rows from which a node derives its own search index. Packs come again at the end, since rows
 * may move into one while the ranges are read.
 */
export const searchedRanges = (hasFiles: boolean): readonly KeyRange[] => [
  ...(hasFiles ? resultRanges : [rangeOf('pack')]),
  ...otherRanges,
  rangeOf('pack'),
];

/** The key in a row's name, `TYPE KEY`, if it is a result or a pack; else null. */
export function resultKeyIn(name: string): string | null {
  const range = resultRanges.find(([type, prefix]) => name.startsWith(`${type} ${prefix}`));
  return range === undefined ? null : name.slice(range[0].length + 1);
}

/** The part of a key after its kind. Numbers are padded so that keys sort by them. */
export const idOf = (cid: CidText, ...numbers: readonly number[]): string =>
  [cid, ...numbers.map((number) => String(number).padStart(6, '0'))].join('/');

export const keyOf = (kind: IndexingKind, id: string): string => `${prefixOf(kind)}${id}`;

export const cidIn = (key: string): CidText => key.split('/', 3)[2] ?? '';

export const numbersIn = (key: string): number[] => key.split('/').slice(3).map(Number);

/** The collection of the vectors that a model made. */
export const collectionOf = (model: string): string => `$bw/${model}`;

const rowKinds = Object.fromEntries(
  (Object.keys(indexingKinds) as IndexingKind[]).map((kind) => [
    kind,
    defineRow(prefixOf(kind), anyValue(), indexingKinds[kind]),
  ]),
) as { readonly [Kind in IndexingKind]: RowKind<Values[Kind]> };

export function putRow<Kind extends IndexingKind>(
  kind: Kind,
  id: string,
  value: Values[Kind],
  expectedVersion: LogIndex | null = null,
): SimpleCommand {
  return rowKinds[kind].put(id, value, expectedVersion);
}

export function removeRow(
  kind: IndexingKind,
  key: string,
  expectedVersion: LogIndex | null = null,
): SimpleCommand {
  return rowKinds[kind].remove(rowKinds[kind].idOf(key), expectedVersion);
}

/** Asks for a pin to be indexed. */
export const requestIndexing = (cid: CidText, rebuild = false): SimpleCommand =>
  putRow('queue', cid, rebuild ? { rebuild } : {});
