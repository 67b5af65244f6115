/** Reads the rows in packs in the order of their keys, together with those in the catalog. */

import { LRUCache } from 'lru-cache';
import type { CidText } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { IndexType } from '#base/wire/fields.ts';
import {
  above,
  indexingKinds,
  type PackedKind,
  packedKinds,
  prefixOf,
} from '#base/wire/reserved-keys.ts';
import type { IndexRecord } from '#cluster/catalog/index/query-index.ts';
import type { RowReader } from '../jobs/row-reader.ts';
import { byKey, charactersOf, keysIn, type PackedRow, packIn } from '../plan/packs.ts';
import { cidIn, keyOf, type Row } from '../plan/rows.ts';
import { decodePack } from './format.ts';
import type { ReadPack } from './pack-store.ts';

/** A packed row has the version and time of its pack's row. */
export interface UnpackedRow extends IndexRecord {
  readonly pack?: CidText;
}

export interface RowPage {
  readonly entries: readonly UnpackedRow[];
  readonly next: string | null;
}

export interface PageRange {
  readonly index: IndexType;
  readonly prefix: string;
  readonly after: string | null;
  readonly limit: number;
}

export type LoadPack = (cid: CidText) => Promise<readonly PackedRow[]>;

export interface PackReader {
  /**
   * Adds the packed rows to the catalog's page of the same range. Read that page first: a row that
   * is packed in between is then seen twice and not missed.
   */
  complete(page: RowPage, range: PageRange): Promise<RowPage>;
}

const pageCharactersMax = 4_000_000;
const cachedMax = 4;
const cachedMs = 10_000;

/** Keeps the last few packs for a moment, since pages are read one after another. */
export function createPackLoader(read: ReadPack): LoadPack {
  const cached = new LRUCache<CidText, readonly PackedRow[]>({ max: cachedMax });
  let expiry: NodeJS.Timeout | undefined;
  return async (cid) => {
    const rows = cached.get(cid) ?? (await decodePack(await read(cid)));
    cached.set(cid, rows);
    clearTimeout(expiry);
    expiry = setTimeout(() => cached.clear(), cachedMs).unref();
    return rows;
  };
}

export function createPackReader(reader: Pick<RowReader, 'list'>, load: LoadPack): PackReader {
  /** The rows of packs, grouped by source, that may hold keys with this prefix above `after`. */
  async function* packsOf(prefix: string, after: string): AsyncGenerator<Row<'pack'>[]> {
    const isOneSource = prefix.split('/').length > 3;
    const below = isOneSource ? `${cidIn(prefix)}/` : cidIn(prefix);
    const start = isOneSource || after <= prefix ? null : keyOf('pack', cidIn(after));
    let group: Row<'pack'>[] = [];
    const read = (cursor: string | null) =>
      reader.list('pack', { below, after: cursor ?? start, limit: 500 });
    for await (const page of pagesOf(read))
      for (const pack of page.entries) {
        if (group[0] !== undefined && cidIn(group[0].key) !== cidIn(pack.key)) {
          yield group;
          group = [];
        }
        group.push(pack);
      }
    yield group;
  }

  /** The ranges of a source's packs may overlap, so a row is held until no pack can precede it. */
  async function* rowsOf(kind: PackedKind, prefix: string, after: string, last: string) {
    const isWanted = ({ key }: PackedRow): boolean => key.startsWith(prefix) && key > after;
    for await (const group of packsOf(prefix, after)) {
      const packs = group.flatMap((pack) => {
        const keys = keysIn(pack, kind);
        if (keys === null || keys.last <= after || keys.last < prefix) return [];
        return keys.first > above(prefix) ? [] : [{ key: keys.first, pack }];
      });
      let held: UnpackedRow[] = [];
      for (const { key: first, pack } of packs.sort(byKey)) {
        yield* held.filter(({ key }) => key < first);
        held = held.filter(({ key }) => key >= first);
        if (first > last) return;
        const { version, updatedAtMs } = pack as Row<'pack'> & IndexRecord;
        const origin = { version, updatedAtMs, pack: packIn(pack.key) };
        const rows = (await load(origin.pack)).filter(isWanted);
        held = [...held, ...rows.map((row) => ({ ...row, ...origin }))].sort(byKey);
      }
      yield* held;
    }
  }

  async function* rowsIn({ index, prefix, after }: PageRange, last: string) {
    for (const kind of packedKinds.filter((each) => indexingKinds[each] === index)) {
      const own = prefixOf(kind);
      const narrowest = own.startsWith(prefix) ? own : prefix;
      if (narrowest.startsWith(own) && (after ?? '') < above(narrowest))
        yield* rowsOf(kind, narrowest, after ?? '', last);
    }
  }

  return {
    complete: async (page, range) => {
      const last = page.next ?? above('');
      const unmerged = page.entries.toReversed();
      const entries: UnpackedRow[] = [];
      let characters = 0;
      const cut = (): RowPage => {
        const taken = entries.slice(0, range.limit);
        return { entries: taken, next: taken.at(-1)?.key ?? null };
      };
      for await (const row of rowsIn(range, last)) {
        if (row.key > last) break;
        for (
          let own = unmerged.at(-1);
          own !== undefined && own.key <= row.key;
          own = unmerged.at(-1)
        ) {
          unmerged.pop();
          if (own.key < row.key) entries.push(own);
        }
        if (entries.length >= range.limit || characters > pageCharactersMax) return cut();
        if (entries.at(-1)?.key !== row.key) entries.push(row);
        characters += charactersOf(row);
      }
      entries.push(...unmerged.reverse());
      return entries.length > range.limit ? cut() : { entries, next: page.next };
    },
  };
}

export interface DerivedRows {
  readonly reader: Pick<RowReader, 'list'>;
  readonly packs: PackReader;
}

/** A page of one kind of rows, wherever they are stored. */
export async function listDerived<Kind extends PackedKind>(
  { reader, packs }: DerivedRows,
  kind: Kind,
  range: { readonly below: string; readonly after: string | null; readonly limit: number },
): Promise<{ entries: (Row<Kind> & Pick<UnpackedRow, 'pack'>)[]; next: string | null }> {
  const page = (await reader.list(kind, range)) as unknown as RowPage;
  const prefix = keyOf(kind, range.below);
  const whole = await packs.complete(page, { ...range, index: indexingKinds[kind], prefix });
  return { entries: whole.entries as unknown as Row<Kind>[], next: whole.next };
}

/** All rows of one kind whose id begins with `below`. */
export async function* allDerived<Kind extends PackedKind>(
  rows: DerivedRows,
  kind: Kind,
  below: string,
): AsyncGenerator<Row<Kind>> {
  const read = (after: string | null) => listDerived(rows, kind, { below, after, limit: 1000 });
  for await (const { entries } of pagesOf(read)) yield* entries;
}
