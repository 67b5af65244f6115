/**
 * Says which pins show the rows of a version. `layers` has the base of each layer, and `replaced`
 * its paths. `views` has a row for each layer and base with itself, and with every version below.
 */
import type { DatabaseSync, SQLInputValue } from 'node:sqlite';
import type { CidText } from '#base/brand.ts';
import { statement } from '#cluster/catalog/query.ts';
import { type Layer, layerDepthMax } from '../plan/layers.ts';

/** Whether no layer between the source of a view and its pin has replaced this path. */
const isShown = (path: string): string => `NOT EXISTS (SELECT 1 FROM views AS upper
  CROSS JOIN replaced ON replaced.cid = upper.source AND replaced.path = ${path}
  WHERE upper.pin = views.pin AND upper.depth < views.depth)`;

/** Joins each part with every pin that shows it. */
export const partsWithPins = `parts LEFT JOIN views ON views.source = parts.cid
  CROSS JOIN pins ON pins.cid = coalesce(views.pin, parts.cid)
    AND (coalesce(views.depth, 0) = 0 OR ${isShown('parts.path')})`;

const column = (db: DatabaseSync, sql: string, ...args: SQLInputValue[]): string[] =>
  statement(db, sql)
    .all(...args)
    .map((row) => String(Object.values(row)[0]));

const baseOf = (db: DatabaseSync, cid: CidText): CidText | undefined =>
  column(db, 'SELECT base FROM layers WHERE cid = ?', cid)[0];

/** Must be called in a transaction. null removes the layer. */
export function setLocalLayer(db: DatabaseSync, cid: CidText, layer: Layer | null): void {
  const run = (sql: string, ...args: SQLInputValue[]): unknown => statement(db, sql).get(...args);
  const above = column(db, 'SELECT pin FROM views WHERE source = ?', cid);
  const affected = new Set([cid, ...above, baseOf(db, cid) ?? cid, layer?.base ?? cid]);
  run('DELETE FROM layers WHERE cid = ?', cid);
  run('DELETE FROM replaced WHERE cid = ?', cid);
  if (layer !== null) {
    run('INSERT INTO layers VALUES (?, ?)', cid, layer.base);
    // The empty path has the name and the labels of the base's own pin.
    for (const path of ['', ...layer.paths]) run('REPLACE INTO replaced VALUES (?, ?)', cid, path);
  }
  for (const pin of affected) {
    run('DELETE FROM views WHERE pin = ?', pin);
    if (run('SELECT 1 FROM layers WHERE cid = ?1 OR base = ?1', pin) === undefined) continue;
    let source: CidText | undefined = pin;
    for (let depth = 0; source !== undefined && depth <= layerDepthMax; depth++) {
      run('INSERT OR IGNORE INTO views VALUES (?, ?, ?)', source, pin, depth);
      source = baseOf(db, source);
    }
  }
}

/** The versions below this one. */
export const sourcesBelow = (db: DatabaseSync, cid: CidText): CidText[] =>
  column(db, 'SELECT source FROM views WHERE pin = ? AND depth > 0', cid);

/** The version whose rows hold this path of a pin. */
export function localLayerSourceOf(db: DatabaseSync, cid: CidText, path: string): CidText {
  const sql = `SELECT source FROM views WHERE pin = ?1 AND ${isShown('?2')}
    ORDER BY depth DESC LIMIT 1`;
  return column(db, sql, cid, path)[0] ?? cid;
}

/** The pins that show a version's rows of this path; null if it is neither a layer nor a base. */
export function localPinsShowing(
  db: DatabaseSync,
  source: CidText,
  path: string,
): CidText[] | null {
  if (column(db, 'SELECT 1 FROM views WHERE source = ?1 AND pin = ?1', source).length === 0)
    return null;
  const sql = `SELECT pin FROM views CROSS JOIN pins ON pins.cid = pin
    WHERE source = ?1 AND ${isShown('?2')}`;
  return column(db, sql, source, path);
}
