/** The interface of search: queries on this node's copy, and the state of indexing. */

import type { CidText, LogIndex, Ms } from '../base/brand.ts';
import type { SearchMode } from '../wire/enums.ts';
import type { PageRange, RowPage } from './packs/pack-reader.ts';

export const directions = ['out', 'in', 'both'] as const;
export type Direction = (typeof directions)[number];

/** A pin, or a file or folder in it. */
export interface Place {
  readonly cid: CidText;
  readonly path: string;
}

export interface FileFilter {
  /** `text/html`, or `text/*`. */
  readonly mediaType?: string | undefined;
  /** Each is `KEY=VALUE` or `KEY`. */
  readonly labels: readonly string[];
  readonly within?: Place | undefined;
  /** Pins whose files are left out. */
  readonly without?: readonly CidText[];
}

export interface FileQuery extends FileFilter {
  readonly words: string;
  readonly mode: SearchMode;
  readonly limit: number;
  /** `"a phrase"`, `-word` and `prefix*` filter. @default false */
  readonly operators?: boolean;
  /** Also finds the earlier versions of names, as `within` does. @default false */
  readonly allVersions?: boolean;
}

export interface Hit {
  readonly cid: CidText;
  /** Empty for the pin itself. */
  readonly path: string;
  readonly name: string;
  readonly pinName: string;
  /** null for a pin whose content is not indexed. */
  readonly mediaType: string | null;
  readonly score: number;
  readonly snippet: string;
  /** The matches in the snippet, in UTF-16 code units. */
  readonly marks: readonly { readonly start: number; readonly end: number }[];
}

export interface FileHits {
  /** The mode that was used: `text` when the one that was asked for is not possible. */
  readonly mode: SearchMode;
  readonly hits: readonly Hit[];
}

/** `offset` and `length` count UTF-16 code units. */
export interface TextQuery {
  readonly cid: CidText;
  readonly path: string;
  readonly offset: number;
  readonly length: number;
}

export interface TextPart {
  readonly mediaType: string;
  /** The file itself is UTF-8 text. */
  readonly isPlain: boolean;
  /** The length of the whole text, of which `text` may be a part. */
  readonly characters: number;
  readonly text: string;
  readonly nextOffset: number | null;
}

export interface VectorQuery {
  readonly vector: readonly number[];
  readonly collection?: string | undefined;
  readonly limit: number;
  readonly exact: boolean;
  /** Fields of the value, dotted if nested, with what they must equal. */
  readonly filter: Readonly<Record<string, string | number | boolean | null>>;
}

export interface VectorHit {
  readonly key: string;
  readonly score: number;
  readonly value: Readonly<Record<string, unknown>>;
}

export interface Edge {
  readonly from: string;
  readonly to: string;
  readonly type: string;
}

export interface Walk {
  readonly direction: Direction;
  /** Follows only edges of this type. */
  readonly type?: string | undefined;
  readonly depth: number;
}

export interface NeighborsQuery extends Walk {
  readonly node: string;
  readonly limit: number;
}

export interface Neighbors {
  readonly nodes: readonly { readonly id: string; readonly depth: number }[];
  readonly edges: readonly Edge[];
  readonly truncated: boolean;
}

export interface PathQuery extends Walk {
  readonly from: string;
  readonly to: string;
}

export interface Path {
  readonly path: readonly string[] | null;
  /** The search gave up at a limit, so there may be a path although none was found. */
  readonly truncated: boolean;
}

export interface IndexTotals {
  /** What this node's index lacks, if anything. */
  readonly notice?: string;
  readonly collections: readonly {
    readonly name: string;
    readonly dimensions: number;
    readonly vectors: number;
    /** Vectors that the approximate index has yet to take. Until then queries are exact. */
    readonly backlog: number;
  }[];
  /** Rows with a vector that cannot be searched, and the first of them. */
  readonly unusable: {
    readonly count: number;
    readonly rows: readonly { readonly key: string; readonly error: string }[];
  };
  readonly graph: { readonly nodes: number; readonly edges: number };
  readonly bytes: number;
}

export interface EmbedderStatus {
  readonly name: string | null;
  /** `idle`: not loaded now, and not known to fail. */
  readonly state: 'off' | 'idle' | 'loading' | 'ready' | 'unavailable';
  readonly detail: string | null;
}

export interface IndexingStatus {
  /** Pins whose text or embeddings are not done. */
  readonly pending: number;
  /** Files that can be found. */
  readonly indexed: number;
  /** Files that could not be read or embedded. */
  readonly failed: number;
  /** Those of the indexed files that gave no text, and can be found only by their path. */
  readonly withoutText: number;
  /** Why the pending pins are not being indexed, or null. */
  readonly waiting: string | null;
  readonly embedder: EmbedderStatus;
}

export interface Problem {
  readonly cid: CidText;
  readonly path: string;
  readonly error: string;
}

export interface IndexingProblems {
  readonly failures: readonly Problem[];
  /** Pins whose last attempt failed and that will be tried again. */
  readonly retrying: readonly Problem[];
  readonly filesWithoutText: readonly (Omit<Problem, 'error'> & { readonly reason: string })[];
}

export interface ReadOptions {
  readonly consistency: 'local' | 'linearizable';
  readonly timeoutMs: Ms;
}

export interface Answer<T> {
  readonly value: T;
  readonly appliedIndex: LogIndex;
  readonly staleMs: Ms | null;
  /** Why the answer may be incomplete, or null. */
  readonly notice: string | null;
}

export interface SearchApi {
  /** False if `index.enabled` is off. */
  readonly isEnabled: boolean;
  files(query: FileQuery, options: ReadOptions): Promise<Answer<FileHits>>;
  /** Throws `not-found` if no text has been extracted from the file. */
  text(query: TextQuery, options: ReadOptions): Promise<Answer<TextPart>>;
  vectors(query: VectorQuery, options: ReadOptions): Promise<Answer<VectorHit[]>>;
  neighbors(query: NeighborsQuery, options: ReadOptions): Promise<Answer<Neighbors>>;
  path(query: PathQuery, options: ReadOptions): Promise<Answer<Path>>;
  /** null on a node that keeps no search index. */
  totals(): Promise<IndexTotals | null>;
  /** Adds the rows in packs to a page of the catalog, if this node serves search. */
  withPacked(page: RowPage, range: PageRange): Promise<RowPage>;
  status(): Promise<IndexingStatus>;
  problems(limit: number): Promise<IndexingProblems>;
}
