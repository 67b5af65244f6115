/** Brings what the search index derives from one row, or one pin, in line with the catalog. */
import type { DatabaseSync, SQLInputValue } from 'node:sqlite';
import { statement } from '../../catalog/query.ts';
import { decode as decodeCbor } from '../../wire/cbor.ts';
import { kindOf } from '../../wire/reserved-keys.ts';
import { pinWordsOf } from '../pin-words.ts';
import { cidIn } from '../plan/rows.ts';
import { defaultCollection, vectorIn } from '../plan/vectors.ts';
import { indexedTermsOf } from '../plan/words.ts';
import type { VectorSpaces } from './vector-spaces.ts';

type Value = Readonly<Record<string, unknown>>;

/** The `type` of a source that is a pin. */
export const pinType = 'pins';

/** The tables that a source of each type has rows in, besides `vectors`. */
const tablesOf: Readonly<Record<string, readonly string[]>> = {
  [pinType]: ['parts', 'bodies', 'names'],
  content_metadata: ['parts', 'bodies', 'names', 'texts'],
  embeddings: ['parts', 'unusable'],
  knowledge_graph: ['edges'],
};

const isName = (field: unknown): field is string => typeof field === 'string' && field !== '';

/** Returns a function that is called in a transaction with the type and key of a source. */
export function createDerive(db: DatabaseSync, spaces: VectorSpaces) {
  // Not `run`: it returns the last rowid, which after a deletion from FTS5 is no safe integer.
  const get = (sql: string, ...args: SQLInputValue[]) => statement(db, sql).get(...args);

  function addPart(id: number, cid: string, { path = '', mediaType = null }: Value): void {
    const type = mediaType === null ? null : String(mediaType);
    get('INSERT INTO parts VALUES (?, ?, ?, ?)', id, cid, String(path), type);
  }

  function addWords(table: 'names' | 'texts', id: number, text: string): void {
    if (text === '') return;
    const { words, parts } = indexedTermsOf(text);
    get('INSERT INTO bodies VALUES (?, ?)', id, text);
    get(`INSERT INTO ${table} (rowid, words, word_parts) VALUES (?, ?, ?)`, id, words, parts);
  }

  function addPin(id: number, cid: string, { name, labels }: Value): void {
    const pin = { cid, name: String(name), labels: JSON.parse(String(labels)) };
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

  function addRow(id: number, type: string, key: string, value: Value): void {
    const kind = kindOf(type, key);
    if (kind === 'file' || kind === 'text' || kind === 'vector') addPart(id, cidIn(key), value);
    if (kind === 'file') addWords('names', id, String(value.path));
    if (kind === 'text') addWords('texts', id, String(value.body));
    if (type === 'embeddings') addVector(id, value);
    const { from, to, type: edgeType } = value;
    if (type === 'knowledge_graph' && isName(from) && isName(to) && isName(edgeType))
      get('INSERT INTO edges VALUES (?, ?, ?, ?)', id, from, to, edgeType);
  }

  return (type: string, key: string): void => {
    const now =
      type === pinType
        ? get('SELECT version, name, labels FROM pins WHERE cid = ?', key)
        : get('SELECT version, value FROM index_rows WHERE type = ? AND key = ?', type, key);
    const known = get('SELECT id, version FROM sources WHERE type = ? AND key = ?', type, key);
    if (now?.version === known?.version) return;
    if (known !== undefined) {
      const id = Number(known.id);
      if (type === 'embeddings') spaces.remove(id);
      for (const table of ['sources', ...(tablesOf[type] ?? [])])
        get(`DELETE FROM ${table} WHERE rowid = ?`, id);
    }
    if (now === undefined) return;
    const insert = 'INSERT INTO sources (type, key, version) VALUES (?, ?, ?)';
    const id = Number(statement(db, insert).run(type, key, Number(now.version)).lastInsertRowid);
    if (type === pinType) addPin(id, key, now);
    else addRow(id, type, key, decodeCbor(now.value as Uint8Array) as Value);
  };
}
