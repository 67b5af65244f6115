/**
 * The first stage of indexing a pin: delete its old derived rows, then write a row for each file,
 * each section of text and each edge. A layer does that only for its own paths. A pin that an
 * earlier release indexed keeps its rows, and only those that differ are replaced.
 */
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import type { Semaphore } from '#base/system/semaphore.ts';
import type { Listing, Span } from '#content/api.ts';
import type { Extractor, FileText } from '../extract/extractor.ts';
import type { PackReader } from '../packs/pack-reader.ts';
import { linkTarget, nodeOf } from '../plan/links.ts';
import { begunMarker, idOf, indexerVersion, putRow, type Values } from '../plan/rows.ts';
import { beginLayer, type LayerDeps } from './begin-layer.ts';
import { writeEntry } from './file-rows.ts';
import type { JobLog } from './job-log.ts';
import { layerOf } from './layer-rows.ts';
import { isReadAlike, versionUpTo } from './outdated-pins.ts';
import { createPackingLog, type WritePack } from './packing-log.ts';
import { packRequest, packsOf, removePacks } from './pin-packs.ts';
import { deleteRows } from './removal-job.ts';
import { type ContentSource, entriesAt } from './version-trees.ts';

export interface TextJobDeps extends LayerDeps {
  readonly packs: PackReader;
  readonly extractor: Extractor;
  /** Whether every member can search a layer. */
  readonly mayLayer: boolean;
  readonly writePack: WritePack;
  /** Jobs with a long listing wait for each other, because each keeps its listing in memory. */
  readonly largeJobs: Semaphore;
}

const entriesMax = 200_000;
const smallEntriesMax = 10_000;
/** A small DAG may repeat the same large file in every entry. */
const charactersMax = 1024 ** 3;
const jobMsMax: Ms = 24 * 3_600_000;
const readAhead = 8;

function edgesOf(cid: CidText, path: string, links: readonly string[], paths: ReadonlySet<string>) {
  const node = nodeOf(cid, path);
  const folder = nodeOf(cid, path.slice(0, Math.max(0, path.lastIndexOf('/'))));
  const targets = new Set(links.flatMap((link) => linkTarget(link, { cid, path }, paths) ?? []));
  targets.delete(node);
  return [
    ...(path === '' ? [] : [{ from: folder, to: node, type: 'contains' } as const]),
    ...[...targets].map((to): Values['edge'] => ({ from: node, to, type: 'links_to' })),
  ];
}

/** Content that is not UnixFS has no files. It can still be found by its pin's name. */
async function listingOf(content: ContentSource, cid: CidText): Promise<readonly Listing[]> {
  const all = await content.ls(cid, '').catch((thrown: unknown): Listing[] => {
    if (asAgentError(thrown).code === 'bad-request') return [];
    throw thrown;
  });
  // A folder with attributes lists itself.
  return all[0]?.path === '' && all[0].type === 'directory' ? all.slice(1) : all;
}

/** What an attempt has written. */
interface Written {
  hasSections: boolean;
  /** The number of the first entry that is not written. */
  next: number;
}

interface Work {
  readonly name: string;
  readonly all: readonly Listing[];
  /** False for a layer, whose files may link to entries that are not listed. */
  readonly isComplete: boolean;
  readonly written: Written;
  readonly keepsRows: boolean;
}

/** Writes the rows of the entries. Throws `too-large` where it reaches a limit. */
async function writeEntries(
  { reader, content, extractor }: TextJobDeps,
  log: JobLog,
  { name, all, isComplete, written, keepsRows }: Work,
): Promise<void> {
  const { cid } = log;
  const entries = all.slice(0, entriesMax);
  const paths = new Set(['', ...entries.map(({ path }) => path)]);
  const endMs = performance.now() + jobMsMax;
  let characters = 0;
  const tooLarge = (why: string): AgentError =>
    new AgentError('too-large', `${why}; only the first ${written.next} entries are indexed`);

  function read({ path, type, bytes, cid: own }: Listing): Promise<FileText> | null {
    if (type !== 'file') return null;
    const open = (span?: Span) => content.cat(own ?? cid, own === undefined ? path : '', { span });
    return extractor.extract({ name: path || name, bytes, read: open });
  }

  async function addLinkedPaths(path: string, links: readonly string[]): Promise<void> {
    const asked = new Set<string>();
    const has = (target: string): boolean => asked.add(target).has(target);
    for (const link of links) linkTarget(link, { cid, path }, { has });
    const unknown = [...asked].filter((target) => !paths.has(target));
    for (const entry of await entriesAt(content, cid, unknown)) paths.add(entry.path);
  }

  async function write(number: number, { path, bytes }: Listing, text: FileText | null) {
    if (!isComplete) await addLinkedPaths(path, text?.links ?? []);
    const edges = edgesOf(cid, path, text?.links ?? [], paths);
    await writeEntry(log, keepsRows ? reader : null, { number, path, bytes, text, edges });
    for (const body of text?.sections ?? []) characters += body.length;
    written.hasSections ||= characters > 0;
  }

  while (written.next < entries.length) {
    if (characters > charactersMax)
      throw tooLarge(`it has over ${charactersMax} characters of text`);
    if (performance.now() > endMs) throw tooLarge('it takes more than a day to index');
    const first = written.next;
    const group = entries.slice(first, first + readAhead);
    const texts = await Promise.all(group.map(read));
    for (const [at, entry] of group.entries()) {
      await write(first + at, entry, texts[at] ?? null);
      written.next += 1;
      await log.reach(String(first + at));
    }
  }
  if (all.length > entriesMax) throw tooLarge(`it has ${all.length} entries`);
}

/** Resolves with null if the listing is too long to keep outside `largeJobs`. */
async function shortListingOf(content: ContentSource, cid: CidText) {
  const all = await listingOf(content, cid);
  return all.length > smallEntriesMax ? null : all;
}

/** A pin beyond a limit is finished like any other, with the reason, so it is not tried again. */
export async function runTextJob(deps: TextJobDeps, jobLog: JobLog, name: string): Promise<void> {
  const { reader, content, writePack } = deps;
  const { cid, resumeAfter } = jobLog;
  const [marker] = await reader.rows('pin', [cid]);
  if (resumeAfter === null && marker && (await isReadAlike(deps, marker))) {
    const { model, isPacked } = marker.value;
    return jobLog.finish(
      putRow('pin', cid, { ...marker.value, indexer: indexerVersion }),
      ...(isPacked ? [] : await packRequest(reader, cid)),
      ...(deps.model !== null && model === null ? [putRow('embed', cid, {})] : []),
    );
  }
  // Rows in packs cannot be replaced one by one.
  const keepsRows = marker?.value.hasText === true && (await packsOf(reader, cid)).length === 0;
  const packs = !keepsRows;
  const written = {
    hasSections: resumeAfter !== null || keepsRows,
    next: Number(resumeAfter ?? -1) + 1,
  };
  // From here on, a later attempt must not take what is left for the results of the pin.
  if (marker?.value.hasText === true && !keepsRows)
    await jobLog.commit([putRow('pin', cid, begunMarker)]);
  if (!keepsRows) {
    // An earlier attempt may have left rows beyond its cursor, which a pack would repeat.
    await deleteRows(reader, jobLog, written.next);
    await removePacks(reader, jobLog, () => written.next === 0);
  }
  const mayLayer = deps.mayLayer && packs && marker?.value.isWhole !== true;
  const layer =
    resumeAfter === null
      ? await beginLayer(deps, jobLog, mayLayer ? name : null)
      : await layerOf(reader, cid);
  const log = packs ? createPackingLog(jobLog, writePack) : jobLog;
  const write = (all: readonly Listing[]) =>
    writeEntries(deps, log, { name, all, isComplete: layer === null, written, keepsRows });
  let error: string | null = null;
  try {
    const short = await (layer
      ? entriesAt(content, cid, layer.paths)
      : shortListingOf(content, cid));
    if (short !== null) await write(short);
    else await deps.largeJobs.run(async () => write(await listingOf(content, cid)));
  } catch (thrown) {
    if (asAgentError(thrown).code !== 'too-large') throw thrown;
    error = asAgentError(thrown).message;
  }
  const indexer = resumeAfter === null ? indexerVersion : await versionUpTo(deps, cid, resumeAfter);
  const isPacked = packs && resumeAfter === null;
  await log.finish(
    putRow('pin', cid, { indexer, hasText: true, model: null, ...(isPacked && { isPacked }) }),
    ...(isPacked ? [] : await packRequest(reader, cid)),
    ...(error === null ? [] : [putRow('failed', idOf(cid, written.next), { path: '', error })]),
    ...(deps.model !== null && written.hasSections ? [putRow('embed', cid, {})] : []),
  );
}
