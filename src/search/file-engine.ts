/** What queries need of an engine that indexes files: the embedded one, or OpenSearch. */
import type { LogIndex, Ms } from '#base/brand.ts';
import type { FileHits, FileQuery, TextPart, TextQuery, VectorHit, VectorQuery } from './api.ts';
import type { Meaning } from './find-files.ts';

export interface FileQueries {
  files(query: FileQuery, meaning: Meaning | null): Promise<FileHits>;
  text(query: TextQuery): Promise<TextPart>;
  vectors(query: VectorQuery): Promise<VectorHit[]>;
}

export interface EngineAnswer<T> {
  readonly value: T;
  readonly appliedIndex: LogIndex;
  /** How long ago the index was as new as the catalog: 0 if it is now, and null if it never was. */
  readonly behindMs: Ms | null;
  /** Says why the index lacks stored results that waiting will not bring, or is null. */
  readonly missing: string | null;
}

export interface Engine<Queries> {
  /** Names the engine in error messages. */
  readonly name: string;
  /** Waits at most `waitMs` for the index to have all that is applied here, then asks it. */
  ask<T>(
    how: { readonly waitMs: Ms; readonly signal: AbortSignal },
    query: (queries: Queries) => Promise<T>,
  ): Promise<EngineAnswer<T>>;
}

export type FileEngine = Engine<FileQueries>;
