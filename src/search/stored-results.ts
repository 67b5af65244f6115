/** Reads the pins and what indexing has stored for them, for an engine that keeps its own copy. */
import { DatabaseSync } from 'node:sqlite';
import type { CidText, LogIndex } from '#base/brand.ts';
import { asAgentError, errorText } from '#base/error.ts';
import { pagesOf } from '#base/system/pages.ts';
import { above, type IndexingKind, indexingKinds } from '#base/wire/reserved-keys.ts';
import { indexGet } from '#cluster/catalog/index/query-index.ts';
import {
  type PinRecord,
  pinsChanged,
  pinsGet,
  pinsList,
} from '#cluster/catalog/pins/query-pins.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { allPages, statement } from '#cluster/catalog/query.ts';
import { packsOf } from './jobs/pin-packs.ts';
import { createRowReader } from './jobs/row-reader.ts';
import { createPackLoader, createPackReader, listDerived } from './packs/pack-reader.ts';
import type { ReadPack } from './packs/pack-store.ts';
import { cidIn, idOf, keyOf, type ResultKind, type Row } from './plan/rows.ts';

export type ResultRow<Kind extends ResultKind> = Row<Kind> & {
  /** The pack that holds the row, if the row is not in the catalog. */
  readonly pack?: CidText;
};

export interface StoredResults {
  /** null for the pin of a pack. */
  pin(cid: CidText): PinRecord | null;
  /** The next pins, in the order of their CIDs. */
  pinsAfter(after: CidText | null, limit: number): { cids: CidText[]; next: CidText | null };
  /** Pins that were put or removed above this log index. */
  pinsChanged(index: LogIndex): Iterable<CidText[]>;
  /** Pins whose results may have changed above this log index. It reads a row of every pin. */
  resultsChanged(index: LogIndex): Iterable<CidText[]>;
  packs(cid: CidText): Promise<Row<'pack'>[]>;
  /** In the order of their keys, without the rows of the `skipped` packs and of unreadable ones. */
  list<Kind extends ResultKind>(
    kind: Kind,
    cid: CidText,
    skipped: ReadonlySet<CidText>,
  ): AsyncIterable<ResultRow<Kind>>;
  /** The media type of a pin that is one file, or null. */
  mediaTypeOf(cid: CidText, packs: readonly Row<'pack'>[]): string | null;
  /** The pins with a pack that `list` could not read, with the cause. */
  readonly unread: ReadonlyMap<CidText, string>;
  close(): void;
}

const limit = 500;
/** A job changes one of these with every commit of results. */
const jobKinds = ['pin', 'job', 'queue', 'embed'] as const;

export function openStoredResults(catalogPath: string, readPack: ReadPack): StoredResults {
  const db = new DatabaseSync(catalogPath, { readOnly: true, timeout: 10_000 });
  const reader = createRowReader({
    query: async (name, args) => ({ value: queries[name](db, args), appliedIndex: 0 }),
    appliedIndex: () => 0,
  });
  const load = createPackLoader(readPack);
  const unread = new Map<CidText, string>();
  const unreadPacks = new Set<CidText>();

  /** Each page is its own read, since a long one would keep the catalog's WAL from being cut. */
  function* versionsOf(kind: IndexingKind) {
    const page = statement(
      db,
      `SELECT key, version FROM index_rows WHERE type = ? AND key > ? AND key < ?
       ORDER BY key LIMIT ${limit}`,
    );
    const prefix = keyOf(kind, '');
    for (let after: string | undefined = prefix; after !== undefined;) {
      const rows = page.all(indexingKinds[kind], after, above(prefix)) as {
        key: string;
        version: LogIndex;
      }[];
      yield rows;
      after = rows[limit - 1]?.key;
    }
  }

  const pin = (cid: CidText): PinRecord | null => pinsGet(db, { cid, ofUsers: true });

  return {
    pin,
    pinsAfter: (after, count) => {
      const { pins, next } = pinsList(db, { after, limit: count });
      return { cids: pins.map(({ cid }) => cid), next };
    },
    *pinsChanged(index) {
      // A new allocation changes nothing that is searched.
      for (const page of allPages((after) => pinsChanged(db, { above: index, after, limit })))
        yield page.changes
          .map(({ cid }) => cid)
          .filter((cid) => (pin(cid)?.version ?? Infinity) > index);
    },
    *resultsChanged(index) {
      for (const kind of jobKinds)
        for (const rows of versionsOf(kind))
          yield rows.filter(({ version }) => version > index).map(({ key }) => cidIn(key));
    },
    packs: (cid) => packsOf(reader, cid),
    async *list<Kind extends ResultKind>(kind: Kind, cid: CidText, skipped: ReadonlySet<CidText>) {
      const packs = createPackReader(reader, async (pack) => {
        if (skipped.has(pack) || unreadPacks.has(pack)) return [];
        return load(pack).catch((thrown: unknown) => {
          if (asAgentError(thrown).code === 'stopped') throw thrown;
          unreadPacks.add(pack);
          unread.set(cid, errorText(thrown));
          return [];
        });
      });
      const read = (after: string | null) =>
        listDerived({ reader, packs }, kind, { below: `${cid}/`, after, limit });
      for await (const { entries } of pagesOf(read)) yield* entries;
    },
    mediaTypeOf: (cid, packs) => {
      const first = indexGet(db, { index: indexingKinds.file, key: keyOf('file', idOf(cid, 0)) });
      if (first?.value.path === '') return String(first.value.mediaType);
      return packs.find(({ value }) => value.mediaType)?.value.mediaType ?? null;
    },
    unread,
    close: () => db.close(),
  };
}
