/** The interface of search: queries on this node's copy, and the state of indexing. */

import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { Answer as Shape } from '#base/wire/answers/answer.ts';
import type { DeepReadonly } from '#base/wire/answers/parts.ts';
import type { SearchMode } from '#base/wire/enums.ts';
import type { SearchQuestion } from '#base/wire/search/search-message.ts';
import type { PageRange, RowPage } from './packs/pack-reader.ts';

/** An answer without the fields that `Answer` adds. */
type Value<Whole> = Omit<Whole, keyof Answer<unknown>>;
type Query<Name> = DeepReadonly<Extract<SearchQuestion, { name: Name }>['query']>;
type Report = Shape<'IndexingReport'>;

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
  /** Also finds the pins that the one tree folds away, as `within` does. @default false */
  readonly allVersions?: boolean;
  /** The name that a pin is searched as, by its CID. */
  readonly names?: Readonly<Record<CidText, string>>;
}

export type TextQuery = Query<'text'>;
export type VectorQuery = Query<'vectors'>;
export type NeighborsQuery = Query<'neighbors'>;
export type PathQuery = Query<'path'>;

export type Hit = Shape<'FileHit'>;
export type FileHits = Value<Shape<'FileHits'>>;
export type TextPart = Value<Shape<'ExtractedText'>>;
export type VectorHit = Shape<'VectorHit'>;
export type Edge = Shape<'GraphEdge'>;
export type Neighbors = Value<Shape<'GraphNeighbors'>>;
export type Path = Value<Shape<'GraphPath'>>;

export type IndexTotals = NonNullable<Report['totals']>;
export type IndexingStatus = Shape<'IndexingProgress'>;
export type EmbedderStatus = IndexingStatus['embedder'];
export type Problem = Shape<'IndexingProblem'>;
export type IndexingProblems = Pick<
  Report,
  'failures' | 'retrying' | 'filesWithoutText' | 'filesPartlyRead'
>;

export interface ReadOptions {
  /** @default local */
  readonly consistency?: 'local' | 'linearizable' | undefined;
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
