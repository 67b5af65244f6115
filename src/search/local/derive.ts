/** Brings what the search index derives from one row, pack or pin in line with the catalog. */
import type { DatabaseSync, SQLInputValue } from 'node:sqlite';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { above, indexingKinds, kindOf } from '#base/wire/reserved-keys.ts';
import { statement } from '#cluster/catalog/query.ts';
import { pinWordsOf } from '../pin-words.ts';
import type { Layer } from '../plan/layers.ts';
import { type PackedRow, packedKindOf } from '../plan/packs.ts';
import { cidIn, keyOf } from '../plan/rows.ts';
import { defaultCollection, dot, floatsOf, vectorIn } from '../plan/vectors.ts';
import { indexedTermsOf } from '../plan/words.ts';
import { setLocalLayer } from './layers.ts';
import type { VectorSpaces } from './vector-spaces.ts';

type Value = Readonly<Record<string, unknown>>;

/** The `type` of a source that is a pin. */
export const pinType = 'pins';

/** The tables that a source of each type has rows in, besides those of vectors and words. */
const tablesOf: Readonly<Record<string, readonly string[]>> = {
  [pinType]: ['parts'],
  content_metadata: ['parts'],
  embeddings: ['parts', 'unusable'],
  knowledge_graph: ['edges'],
};

const isName = (field: unknown): field is string => typeof field === 'string' && field !== '';

/** Each function must be called in a transaction. */
export interface Derive {
  /** A row of the catalog or a pin. The rows of a new pack follow by `unpack`. */
  follow(type: string, key: string): void;
  /** Adds the rows of the pack whose row has this key, unless it has been read or removed. */
  unpack(key: string, rows: readonly PackedRow[]): void;
  /** Removes the rows that have left the log and turned out to be in no pack. */
  settle(): void;
}

export function createDerive(db: DatabaseSync, spaces: VectorSpaces, hasFiles: boolean): Derive {
  // Not `run`: it returns the last rowid, which after a write to FTS5 may be no safe integer.
  const get = (sql: string, ...args: SQLInputValue[]) => statement(db, sql).get(...args);

  function addPart(id: number, cid: string, { path = '', mediaType = null, isPlain }: Value): void {
    const type = mediaType === null ? null : String(mediaType);
    const plain = typeof isPlain === 'boolean' ? Number(isPlain) : null;
    get('INSERT INTO parts VALUES (?, ?, ?, ?, ?)', id, cid, String(path), type, plain);
  }

  function addWords(table: 'names' | 'texts', id: number, text: string): void {
    if (text === '') return;
    // The terms are those of the text as stored, which is what their deletion reads.
    const stored = get('INSERT INTO bodies VALUES (?, ?, ?) RETURNING body', id, table, text);
    const { words, parts } = indexedTermsOf(String(stored?.body));
    get(`INSERT INTO ${table} (rowid, words, word_parts) VALUES (?, ?, ?)`, id, words, parts);
  }

  function removeWords(id: number): void {
    const stored = get('DELETE FROM bodies WHERE id = ? RETURNING terms_in, body', id);
    if (stored === undefined) return;
    const table = String(stored.terms_in);
    const { words, parts } = indexedTermsOf(String(stored.body));
    const sql = `INSERT INTO ${table} (${table}, rowid, words, word_parts)
      VALUES ('delete', ?, ?, ?)`;
    get(sql, id, words, parts);
  }

  function addPin(id: number, cid: string, { name, labels }: Value): void {
    const pin = { cid, name: String(name), labels: JSON.parse(String(labels)) };
    if (isPackPin(pin)) return;
    addPart(id, cid, {});
    addWords('names', id, pinWordsOf(pin));
  }

  function addVector(id: number, value: Value): void {
    const vector = vectorIn(value);
    const { vector: _, vectorBase64: __, ...fields } = value;
    if (typeof vector === 'string') get('INSERT INTO unusable VALUES (?, ?)', id, vector);
    else if (vector !== null)
      spaces.add(id, String(value.collection ?? defaultCollection), vector, fields);
  }

  /** A hit shows the row, which the catalog may lack, so its numbers are kept as given. */
  function addChunk(id: number, { vectorBase64, ...fields }: Value): void {
    const unit = vectorIn({ vectorBase64 });
    if (unit === null || typeof unit === 'string') return;
    const given = floatsOf(Buffer.from(String(vectorBase64), 'base64'));
    const isUnit = Math.abs(dot(given, given) - 1) < 1e-5;
    const kept = isUnit ? fields : { ...fields, vectorBase64 };
    spaces.add(id, String(fields.collection), isUnit ? given : unit, kept);
  }

  function addRow(id: number, type: string, key: string, value: Value): void {
    const kind = kindOf(type, key);
    if (kind === 'file' || kind === 'text' || kind === 'vector') addPart(id, cidIn(key), value);
    if (kind === 'pack' && (hasFiles || value.edge)) get('INSERT INTO unread VALUES (?)', key);
    if (kind === 'layer') setLocalLayer(db, cidIn(key), value as Layer);
    if (kind === 'file') addWords('names', id, String(value.path));
    if (kind === 'text') addWords('texts', id, String(value.body));
    if (kind === 'vector') addChunk(id, value);
    else if (type === 'embeddings') addVector(id, value);
    const { from, to, type: edgeType } = value;
    if (type === 'knowledge_graph' && isName(from) && isName(to) && isName(edgeType))
      get('INSERT INTO edges VALUES (?, ?, ?, ?)', id, from, to, edgeType);
  }

  const sourceOf = (type: string, key: string) =>
    get('SELECT id, version, pack FROM sources WHERE type = ? AND key = ?', type, key);

  function addSource(type: string, key: string, version: number, pack: string | null): number {
    const insert = 'INSERT INTO sources (type, key, version, pack) VALUES (?, ?, ?, ?)';
    return Number(statement(db, insert).run(type, key, version, pack).lastInsertRowid);
  }

  function remove(type: string, id: number): void {
    if (type === 'embeddings') spaces.remove(id);
    removeWords(id);
    for (const table of ['sources', ...(tablesOf[type] ?? [])])
      get(`DELETE FROM ${table} WHERE rowid = ?`, id);
  }

  function removeRowsOf(pack: string): void {
    const rows = statement(db, 'SELECT type, id FROM sources WHERE pack = ?').all(pack);
    for (const { type, id } of rows) remove(String(type), Number(id));
  }

  /** Whether the catalog has a pack of this pin whose rows are not here yet. */
  function awaitsPack(cid: string): boolean {
    const prefix = keyOf('pack', `${cid}/`);
    const sql = `SELECT 1 FROM index_rows AS pack WHERE type = ?1 AND key > ?2 AND key < ?3
      AND (pack.key IN unread
        OR NOT EXISTS (SELECT 1 FROM sources WHERE type = ?1 AND key = pack.key))`;
    return get(sql, indexingKinds.pack, prefix, above(prefix)) !== undefined;
  }

  function followNewPacks(cid: string): void {
    const prefix = keyOf('pack', `${cid}/`);
    const sql = `SELECT key FROM index_rows AS pack WHERE type = ?1 AND key > ?2 AND key < ?3
      AND NOT EXISTS (SELECT 1 FROM sources WHERE type = ?1 AND key = pack.key)`;
    for (const { key } of statement(db, sql).all(indexingKinds.pack, prefix, above(prefix)))
      follow(indexingKinds.pack, String(key));
  }

  function follow(type: string, key: string): void {
    const now =
      type === pinType
        ? get('SELECT version, name, labels FROM pins WHERE cid = ?', key)
        : get('SELECT version, value FROM index_rows WHERE type = ? AND key = ?', type, key);
    const known = sourceOf(type, key);
    // The catalog may be ahead of the list of changes, and have moved the row into a pack.
    if (now === undefined && known === undefined && packedKindOf(key) !== null)
      followNewPacks(cidIn(key));
    const isFromPack = typeof known?.pack === 'string';
    if (isFromPack ? now === undefined : now?.version === known?.version) return;
    if (now === undefined && packedKindOf(key) !== null && awaitsPack(cidIn(key))) {
      // The pin stays searchable until its pack has been fetched.
      get('UPDATE sources SET pack = ? WHERE id = ?', cidIn(key), Number(known?.id));
      get('INSERT OR IGNORE INTO moving VALUES (?)', cidIn(key));
      return;
    }
    if (known !== undefined) remove(type, Number(known.id));
    if (kindOf(type, key) === 'pack') {
      get('DELETE FROM unread WHERE key = ?', key);
      removeRowsOf(key);
    }
    if (now === undefined && kindOf(type, key) === 'layer') setLocalLayer(db, cidIn(key), null);
    if (now === undefined) return;
    const id = addSource(type, key, Number(now.version), null);
    if (type === pinType) addPin(id, key, now);
    else addRow(id, type, key, decodeCbor(now.value as Uint8Array) as Value);
  }

  function unpack(pack: string, rows: readonly PackedRow[]): void {
    if (get('DELETE FROM unread WHERE key = ? RETURNING 1', pack) === undefined) return;
    const sql = 'SELECT version FROM index_rows WHERE type = ? AND key = ?';
    const version = get(sql, indexingKinds.pack, pack)?.version;
    // The rows of a replaced pack must not displace the newer ones.
    if (version === undefined) return;
    for (const { key, value } of rows) {
      const kind = packedKindOf(key);
      if (kind === null || cidIn(key) !== cidIn(pack) || !(hasFiles || kind === 'edge')) continue;
      const type = indexingKinds[kind];
      const known = sourceOf(type, key);
      if (known !== undefined) remove(type, Number(known.id));
      addRow(addSource(type, key, Number(version), pack), type, key, value);
    }
  }

  function settle(): void {
    for (const row of statement(db, 'SELECT cid FROM moving').all()) {
      const cid = String(row.cid);
      if (awaitsPack(cid)) continue;
      removeRowsOf(cid);
      get('DELETE FROM moving WHERE cid = ?', cid);
    }
  }

  return { follow, unpack, settle };
}
