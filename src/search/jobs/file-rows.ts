/**
 * Writes the rows of one entry of a pin. Present rows stay as long as they are right, so
 * a file that is indexed again can be found throughout, and is embedded again only if it changed.
 */
import { isDeepStrictEqual } from 'node:util';
import { pagesOf } from '#base/system/pages.ts';
import type { IndexingKind } from '#base/wire/reserved-keys.ts';
import type { FileText } from '../extract/extractor.ts';
import {
  idOf,
  indexerVersion,
  keyOf,
  putRow,
  type Row,
  removeRow,
  type Values,
} from '../plan/rows.ts';
import type { JobLog } from './job-log.ts';
import type { RowReader } from './row-reader.ts';

export interface Entry {
  readonly number: number;
  readonly path: string;
  readonly bytes: number;
  /** null for a folder or a symbolic link. */
  readonly text: FileText | null;
  readonly edges: readonly Values['edge'][];
}

/** All rows whose id begins with `below`. */
export async function rowsBelow<Kind extends IndexingKind>(
  reader: RowReader,
  kind: Kind,
  below: string,
): Promise<Row<Kind>[]> {
  const rows: Row<Kind>[] = [];
  for await (const page of pagesOf((after) => reader.list(kind, { below, after, limit: 1000 })))
    rows.push(...page.entries);
  return rows;
}

const spaced = (sections: readonly string[]): string => sections.join(' ').split(/\s+/).join(' ');

/** `earlier` reads the entry's present rows; it is null if there are none. */
export async function writeEntry(
  log: JobLog,
  earlier: RowReader | null,
  entry: Entry,
): Promise<void> {
  const { number, path, bytes, text } = entry;
  const id = idOf(log.cid, number);
  const present = async <Kind extends IndexingKind>(kind: Kind): Promise<Row<Kind>[]> =>
    earlier === null ? [] : rowsBelow(earlier, kind, id);

  async function replace<Kind extends IndexingKind>(kind: Kind, values: readonly Values[Kind][]) {
    const rows = new Map((await present(kind)).map(({ key, value }) => [key, value]));
    for (const [at, value] of values.entries()) {
      const rowId = kind === 'text' || kind === 'edge' ? idOf(log.cid, number, at) : id;
      const key = keyOf(kind, rowId);
      if (!isDeepStrictEqual(rows.get(key), value)) await log.add(putRow(kind, rowId, value));
      rows.delete(key);
    }
    for (const key of rows.keys()) await log.add(removeRow(kind, key));
  }

  if (text === null) return replace('edge', entry.edges);
  const { mediaType, isPlain, sections, error, whyNoText, unread } = text;
  const stored = (await present('text')).map(({ value }) => value);
  // Text that an earlier release could read is better than none.
  if (error !== null && stored.length > 0) return;
  await replace('edge', entry.edges);
  const isSame =
    stored.length > 0 &&
    stored.every((value) => value.path === path && value.mediaType === mediaType) &&
    spaced(stored.map(({ body }) => body)) === spaced(sections);
  if (!isSame) {
    await replace('vector', []);
    await replace(
      'text',
      sections.map((body) => ({ path, mediaType, body })),
    );
  }
  await replace('file', [{ path, mediaType, bytes, isPlain, indexer: indexerVersion }]);
  await replace('failed', error === null ? [] : [{ path, error }]);
  await replace('textless', whyNoText === null ? [] : [{ path, reason: whyNoText }]);
  await replace('partial', unread ? [{ path, reason: unread }] : []);
}
