/**
 * The first stage of indexing a pin: delete its old derived rows, then write a row for each file,
 * each section of text and each edge. For a removed pin, only the deletion remains.
 */
import type { CidText } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import type { Listing, Span } from '../../content/api.ts';
import type { Extractor, FileText } from '../extract/extractor.ts';
import { linkTarget, nodeOf } from '../plan/links.ts';
import { idOf, indexerVersion, keyOf, putRow, removeRow, type Values } from '../plan/rows.ts';
import type { JobLog } from './job-log.ts';
import type { RowReader } from './row-reader.ts';

export interface ContentSource {
  ls(cid: CidText, path: string): Promise<readonly Listing[]>;
  cat(cid: CidText, path: string, span?: Span): AsyncIterable<Uint8Array>;
}

export interface TextJobDeps {
  readonly reader: RowReader;
  readonly content: ContentSource;
  readonly extractor: Extractor;
  readonly embeds: boolean;
}

const entriesMax = 200_000;
const readAhead = 8;
const derivedKinds = ['file', 'text', 'failed', 'vector', 'edge'] as const;

async function deleteDerived(reader: RowReader, log: JobLog): Promise<void> {
  for (const kind of derivedKinds) {
    let after: string | null = null;
    do {
      const page = await reader.keys(kind, { below: `${log.cid}/`, after, limit: 1000 });
      for (const key of page.keys) await log.add(removeRow(kind, key));
      after = page.next as string | null;
    } while (after !== null);
  }
}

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
const listingOf = (content: ContentSource, cid: CidText): Promise<readonly Listing[]> =>
  content.ls(cid, '').catch((thrown: unknown) => {
    if (asAgentError(thrown).code === 'bad-request') return [];
    throw thrown;
  });

export async function runTextJob(
  deps: TextJobDeps,
  log: JobLog,
  name: string | null,
): Promise<void> {
  const { reader, content, extractor } = deps;
  const { cid, resumeAfter } = log;
  if (resumeAfter === null || name === null) await deleteDerived(reader, log);
  if (name === null) return log.finish(removeRow('pin', keyOf('pin', cid)));
  const all = await listingOf(content, cid);
  const entries = all.slice(0, entriesMax);
  const paths = new Set(['', ...entries.map(({ path }) => path)]);
  let hasSections = resumeAfter !== null;

  function read({ path, type, bytes, cid: own }: Listing): Promise<FileText> | null {
    if (type !== 'file') return null;
    const open = (span?: Span) => content.cat(own ?? cid, own === undefined ? path : '', span);
    return extractor.extract({ name: path || name || '', bytes, read: open });
  }

  async function write(number: number, { path, bytes }: Listing, text: FileText | null) {
    for (const [at, edge] of edgesOf(cid, path, text?.links ?? [], paths).entries())
      await log.add(putRow('edge', idOf(cid, number, at), edge));
    if (text === null) return;
    const { mediaType, sections, error } = text;
    for (const [at, body] of sections.entries())
      await log.add(putRow('text', idOf(cid, number, at), { path, mediaType, body }));
    hasSections ||= sections.length > 0;
    await log.add(putRow('file', idOf(cid, number), { path, mediaType, bytes }));
    if (error !== null) await log.add(putRow('failed', idOf(cid, number), { path, error }));
  }

  for (let first = Number(resumeAfter ?? -1) + 1; first < entries.length; first += readAhead) {
    const group = entries.slice(first, first + readAhead);
    const texts = await Promise.all(group.map(read));
    for (const [at, entry] of group.entries()) await write(first + at, entry, texts[at] ?? null);
    await log.reach(String(first + group.length - 1));
  }
  const error = `it has ${all.length} entries; only the first ${entriesMax} are indexed`;
  await log.finish(
    putRow('pin', cid, { indexer: indexerVersion, hasText: true, model: null }),
    ...(all.length > entriesMax
      ? [putRow('failed', idOf(cid, entriesMax), { path: '', error })]
      : []),
    ...(deps.embeds && hasSections ? [putRow('embed', cid, {})] : []),
  );
}
