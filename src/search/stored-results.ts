/** Reads the pins and what indexing has stored for them, for an engine that keeps its own copy. */
import { DatabaseSync } from 'node:sqlite';
import type { CidText, LogIndex } from '../base/brand.ts';
import { statement } from '../catalog/query.ts';
import { indexGet } from '../catalog/query-index.ts';
import { type PinRecord, pinsChanged, pinsGet, pinsList } from '../catalog/query-pins.ts';
import { type IndexingKind, indexingKinds, prefixOf } from '../wire/reserved-keys.ts';
import { above, cidIn, keyOf, type ResultKind, type Values } from './plan/rows.ts';

export interface ResultName {
  /** See `idOf`. */
  readonly id: string;
  /** It differs whenever the value does. */
  readonly version: LogIndex;
}

export interface StoredResults {
  pin(cid: CidText): PinRecord | null;
  /** The next pins, in the order of their CIDs. */
  pinsAfter(after: CidText | null, limit: number): { cids: CidText[]; next: CidText | null };
  /** Pins that were put or removed above this log index. */
  pinsChanged(index: LogIndex): Iterable<CidText[]>;
  /** Pins whose results may have changed above this log index. It reads a row of every pin. */
  resultsChanged(index: LogIndex): Iterable<CidText[]>;
  /** In the order of their ids. */
  list(kind: ResultKind, cid: CidText): AsyncIterable<ResultName>;
  read<Kind extends ResultKind>(kind: Kind, id: string): Promise<Values[Kind] | null>;
  close(): void;
}

const limit = 500;
/** A job changes one of these with every commit of results. */
const jobKinds = ['pin', 'job', 'queue', 'embed'] as const;

export function openStoredResults(catalogPath: string): StoredResults {
  const db = new DatabaseSync(catalogPath, { readOnly: true, timeout: 10_000 });

  /** Each page is its own read, since a long one would keep the catalog's WAL from being cut. */
  function* pagesOf(kind: IndexingKind, below: string) {
    const page = statement(
      db,
      `SELECT key, version FROM index_rows WHERE type = ? AND key > ? AND key < ?
       ORDER BY key LIMIT ${limit}`,
    );
    const prefix = keyOf(kind, below);
    for (let after: string | undefined = prefix; after !== undefined; ) {
      const rows = page.all(indexingKinds[kind], after, above(prefix)) as {
        key: string;
        version: LogIndex;
      }[];
      yield rows;
      after = rows[limit - 1]?.key;
    }
  }

  const pin = (cid: CidText): PinRecord | null => pinsGet(db, { cid });

  return {
    pin,
    pinsAfter: (after, count) => {
      const { pins, next } = pinsList(db, { after, limit: count });
      return { cids: pins.map(({ cid }) => cid), next };
    },
    *pinsChanged(index) {
      let after: string | null = null;
      do {
        const page: ReturnType<typeof pinsChanged> = pinsChanged(db, {
          above: index,
          after,
          limit,
        });
        // A new allocation changes nothing that is searched.
        yield page.changes
          .map(({ cid }) => cid)
          .filter((cid) => (pin(cid)?.version ?? Infinity) > index);
        after = page.next;
      } while (after !== null);
    },
    *resultsChanged(index) {
      for (const kind of jobKinds)
        for (const rows of pagesOf(kind, ''))
          yield rows.filter(({ version }) => version > index).map(({ key }) => cidIn(key));
    },
    async *list(kind, cid) {
      for (const rows of pagesOf(kind, `${cid}/`))
        for (const { key, version } of rows)
          yield { id: key.slice(prefixOf(kind).length), version };
    },
    read: async <Kind extends ResultKind>(kind: Kind, id: string) => {
      const row = indexGet(db, { index: indexingKinds[kind], key: keyOf(kind, id) });
      return (row?.value ?? null) as Values[Kind] | null;
    },
    close: () => db.close(),
  };
}
