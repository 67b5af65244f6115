/** The shared index, search, and the progress of indexing. */
import { z } from 'zod';
import { searchModes } from '../enums.ts';
import { flag, foreignJson, freshness, int, next, number, text, texts } from './parts.ts';

export const IndexEntry = z.object({
  key: text,
  value: foreignJson,
  version: int,
  updatedAtMs: number,
});
export const FreshIndexEntry = IndexEntry.extend(freshness);
export const IndexPage = z.object({ entries: z.array(IndexEntry), next, ...freshness });
export const IndexWritten = z.object({ key: text, version: int.nullable(), index: int });
export const IndexBatchResult = z.object({
  operations: int,
  index: int,
  results: z.object({
    versions: z.array(int.nullable()).describe('One for each operation; null for a removal'),
  }),
});

const noted = { ...freshness, notice: text.nullable() };

export const FileHit = z.object({
  cid: text,
  /** Empty for the pin itself. */
  path: text,
  name: text,
  pinName: text,
  inName: text.optional().describe('The name whose current version the pin is'),
  /** null for a pin whose content is not indexed. */
  mediaType: text.nullable(),
  score: number,
  snippet: text,
  marks: z
    .array(z.object({ start: int, end: int }))
    .describe('The matches in the snippet, in UTF-16 code units'),
});
/** `mode` is the one that was used: `text` when the one that was asked for is not possible. */
export const FileHits = z.object({
  mode: z.enum(searchModes),
  hits: z.array(FileHit),
  incomplete: flag
    .optional()
    .describe('Set while indexing or loading that may add hits is under way; `notice` says which'),
  ...noted,
});
export const ExtractedText = z.object({
  mediaType: text,
  isPlain: flag.describe('The file itself is UTF-8 text'),
  characters: int.describe('The length of the whole text'),
  text,
  nextOffset: int.nullable(),
  unread: text.optional().describe('Why a part of the file was not read'),
  ...noted,
});
export const VectorHit = z.object({ key: text, score: number, value: foreignJson });
export const VectorHits = z.object({ hits: z.array(VectorHit), ...noted });

export const GraphEdge = z.object({ from: text, to: text, type: text });
export const GraphNeighbors = z.object({
  nodes: z.array(z.object({ id: text, depth: int })),
  edges: z.array(GraphEdge),
  truncated: flag,
  ...noted,
});
/** `truncated`: the search gave up at a limit, so there may be a path although none was found. */
export const GraphPath = z.object({ path: texts.nullable(), truncated: flag, ...noted });

export const IndexingProgress = z.object({
  pending: int.describe('Pins whose text or embeddings are not done'),
  indexed: int.describe('Files that can be found'),
  files: int
    .optional()
    .describe(
      "`indexed` without the earlier versions of names, once this node's index has counted",
    ),
  /** Files that could not be read or embedded. */
  failed: int,
  withoutText: int.describe('Indexed files that gave no text, and are found only by their path'),
  partlyRead: int.describe('Indexed files of which a part was not read'),
  waiting: text.nullable().describe('Why the pending pins are not being indexed'),
  embedder: z.object({
    name: text.nullable(),
    /** `idle`: not loaded now, and not known to fail. */
    state: z.enum(['off', 'idle', 'loading', 'ready', 'unavailable']),
    detail: text.nullable(),
  }),
});
const place = {
  cid: text,
  inName: text.optional().describe('The name whose current version `cid` is'),
  path: text,
};
export const IndexingProblem = z.object({ ...place, error: text });
export const IndexingReport = IndexingProgress.extend({
  failures: z.array(IndexingProblem),
  /** Pins whose last attempt failed and that will be tried again. */
  retrying: z.array(IndexingProblem),
  filesWithoutText: z.array(z.object({ ...place, reason: text })),
  filesPartlyRead: z.array(z.object({ ...place, reason: text })),
  totals: z
    .object({
      /** Queries are exact until the approximate index has taken the vectors of `backlog`. */
      collections: z.array(z.object({ name: text, dimensions: int, vectors: int, backlog: int })),
      /** Rows with a vector that cannot be searched, and the first of them. */
      unusable: z.object({ count: int, rows: z.array(z.object({ key: text, error: text })) }),
      files: int
        .optional()
        .describe('`indexed` without the earlier versions of names; not with OpenSearch'),
      graph: z.object({ nodes: int, edges: int }),
      bytes: int,
      notice: text.optional().describe("What this node's index lacks"),
    })
    .nullable(),
  ...freshness,
});
export const IndexingQueued = z.object({ queued: int, next });
