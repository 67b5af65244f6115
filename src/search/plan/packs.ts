/**
 * Divides rows into packs, and describes a pack for the catalog. Each pack has one row there,
 * `$bw/pack/SOURCE/CID`, and a pin with the name `$bw/pack/SOURCE`.
 */
import type { CidText } from '#base/brand.ts';
import { type PackedKind, packedKinds, prefixOf } from '#base/wire/reserved-keys.ts';
import { cidIn, keyOf, type Row, type Values } from './rows.ts';

export interface PackedRow {
  readonly key: string;
  readonly value: Readonly<Record<string, unknown>>;
}

/** A migration removes a pack's rows from the log in one batch, which takes 1,000 commands. */
export const packRowsMax = 900;
export const packCharactersMax = 1_000_000;
/** A smaller result stays in the log, where the pin of a pack would take more room. */
export const packCharactersMin = 1024;

export const packNameOf = (source: CidText): string => keyOf('pack', source);

/** The CID of the pack in the key of its row. */
export const packIn = (key: string): CidText => key.split('/')[3] ?? '';

export const packedKindOf = (key: string): PackedKind | null =>
  packedKinds.find((kind) => key.startsWith(prefixOf(kind))) ?? null;

export const byKey = (a: { readonly key: string }, b: { readonly key: string }): number =>
  Number(a.key > b.key) - Number(a.key < b.key);

/** About the length of the row as JSON. Its values are flat. */
export function charactersOf({ key, value }: PackedRow): number {
  let characters = key.length;
  for (const [name, field] of Object.entries(value))
    characters += name.length + String(field).length;
  return characters;
}

/** A row joins a pack unless that is full, so a pack exceeds the characters by one row at most. */
export function divide<T extends PackedRow>(rows: readonly T[]): T[][] {
  const packs: T[][] = [];
  let characters = Infinity;
  for (const row of rows) {
    if (characters >= packCharactersMax || packs.at(-1)?.length === packRowsMax) {
      packs.push([]);
      characters = 0;
    }
    packs.at(-1)?.push(row);
    characters += charactersOf(row);
  }
  return packs;
}

export function summaryOf(rows: readonly PackedRow[]): Values['pack'] {
  const byKind = Object.groupBy(rows.toSorted(byKey), ({ key }) => packedKindOf(key) ?? 'other');
  const numbers = (row: PackedRow | undefined): string =>
    row?.key.split('/').slice(3).join('/') ?? '';
  const ranges = packedKinds.flatMap((kind) => {
    const own = byKind[kind];
    if (own === undefined) return [];
    return [[kind, { first: numbers(own[0]), last: numbers(own.at(-1)), count: own.length }]];
  });
  const root = byKind.file?.find(({ value }) => value.path === '');
  const [vector] = byKind.vector ?? [];
  return {
    ...Object.fromEntries(ranges),
    ...(root && { mediaType: root.value.mediaType }),
    ...(vector && { collection: vector.value.collection }),
  };
}

/** The lowest and highest key of a kind in a pack; null if it has none. */
export function keysIn(
  { key, value }: Row<'pack'>,
  kind: PackedKind,
): { readonly first: string; readonly last: string } | null {
  const range = value[kind];
  if (range === undefined) return null;
  const prefix = keyOf(kind, `${cidIn(key)}/`);
  return { first: prefix + range.first, last: prefix + range.last };
}
