/** The entry point of the process that keeps this node's search index and answers its queries. */
import { AgentError } from '#base/error.ts';
import { parentInput, serveParent } from '#base/system/child-server.ts';
import { isSqliteDamage, isSqliteMisfit, sqliteFault } from '#base/system/sqlite.ts';
import type { FileQuery, NeighborsQuery, PathQuery, TextQuery, VectorQuery } from '../api.ts';
import { findFiles, type Meaning } from '../find-files.ts';
import { loadUsearch } from '../native/load.ts';
import { decodePack } from '../packs/format.ts';
import { type Changes, catchUp, readPack, unreadPacks } from './catch-up.ts';
import { discard, type IndexLocation, isDeleted, openIndexDatabase } from './database.ts';
import { createDerive } from './derive.ts';
import { createFileLists } from './file-lists.ts';
import { findNeighbors, findPath } from './graph-query.ts';
import { readText } from './text-query.ts';
import { createTotals, currentFiles } from './totals.ts';
import { findVectors } from './vector-query.ts';
import { createVectorSpaces } from './vector-spaces.ts';

const location = parentInput<IndexLocation>();
const usearch = await loadUsearch().catch(() => null);
const notice = "usearch does not load, so every vector search scans all vectors; see 'doctor'";

function openIndex(catalogPath: string) {
  const db = openIndexDatabase(location, catalogPath);
  const spaces = createVectorSpaces(db, usearch, location.dir);
  const totals = createTotals(db, spaces, location.dir);
  const derive = createDerive(db, spaces, location.hasFiles);
  return { catalogPath, db, spaces, totals, derive, isBuilding: false };
}
type Index = ReturnType<typeof openIndex>;

/** The next catch-up builds a discarded index anew. */
function openOrDiscard(catalogPath: string): Index {
  try {
    return openIndex(catalogPath);
  } catch (thrown) {
    if (isSqliteMisfit(thrown)) discard(location);
    throw thrown;
  }
}

const burstRows = 100;
const pauseMs = 2000;

let index: Index | null = null;
let building: NodeJS.Timeout | null = null;

function close(): void {
  index?.db.close();
  index = null;
}

/**
 * After an unexpected failure, memory may not match the file. The next catch-up opens it anew. On a
 * full disk no catch-up succeeds, so it is opened at once and queries go on.
 */
async function using<T>(work: (open: Index) => T | Promise<T>): Promise<T> {
  const open = index;
  if (open === null) throw new AgentError('unavailable', 'the search index is being opened');
  try {
    return await work(open);
  } catch (thrown) {
    if (thrown instanceof AgentError) throw thrown;
    if (index === open) close();
    if (isSqliteDamage(thrown)) discard(location);
    const { message } = thrown as Error;
    // What was committed before a failed write can still be read.
    if (sqliteFault(thrown) !== 'full' && sqliteFault(thrown) !== 'io')
      throw new AgentError('unavailable', `the search index failed: ${message}`);
    index ??= openIndex(open.catalogPath);
    throw new AgentError('disk-full', `the search index cannot be written: ${message}`);
  }
}

async function buildGraphs(open: Index): Promise<void> {
  if (open.isBuilding) return;
  open.isBuilding = true;
  await open.spaces.buildGraphs();
  open.isBuilding = false;
}

/** The graphs wait for a pause in a burst of writes, which would otherwise be slower. */
function buildGraphsSoon(changedRows: number): void {
  if (changedRows >= burstRows) building?.refresh();
  building ??= setTimeout(() => {
    building = null;
    // Queries are exact for as long as this fails.
    using(buildGraphs).catch(() => undefined);
  }, pauseMs);
}

const functions = {
  started: () => true,
  catchUp: async (changes: Changes) => {
    if (index?.catalogPath !== changes.catalogPath || isDeleted(location)) close();
    index ??= openOrDiscard(changes.catalogPath);
    await using(({ db, derive }) => catchUp(db, derive, changes, location.hasFiles));
    buildGraphsSoon(changes.rows?.length ?? 0);
  },
  unread: (after: string) => using(({ db }) => unreadPacks(db, after)),
  unpack: async (key: string, bytes: Uint8Array) => {
    const rows = await decodePack(bytes);
    await using(({ db, derive }) => readPack(db, derive, key, rows));
    buildGraphsSoon(rows.length);
  },
  files: (query: FileQuery, meaning: Meaning | null) =>
    using(({ db, spaces }) =>
      findFiles((...asked) => createFileLists(db, spaces, ...asked), query, meaning),
    ),
  text: (query: TextQuery) => using(({ db }) => readText(db, query)),
  vectors: (query: VectorQuery) => using(({ db, spaces }) => findVectors(db, spaces, query)),
  neighbors: (query: NeighborsQuery) => using(({ db }) => findNeighbors(db, query)),
  path: (query: PathQuery) => using(({ db }) => findPath(db, query)),
  countFiles: () => using(({ db }) => currentFiles(db)),
  totals: () => using(({ totals }) => ({ ...totals(), ...(usearch === null && { notice }) })),
};
export type IndexFunctions = typeof functions;

serveParent(functions, () => {
  index?.spaces.save();
  close();
});
