/** Reads a part of the text that was extracted from a file. */
import type { DatabaseSync } from 'node:sqlite';
import { prefixOf } from '#base/wire/reserved-keys.ts';
import { statement } from '#cluster/catalog/query.ts';
import type { TextPart, TextQuery } from '../api.ts';
import { textPartOf } from '../plan/text-part.ts';
import { localLayerSourceOf } from './layers.ts';

const rowsOfFile = `FROM parts CROSS JOIN sources USING (id) CROSS JOIN pins ON pins.cid = ?`;
const ofKind = 'WHERE parts.cid = ? AND path = ? AND instr(sources.key, ?) = 1';

export function readText(db: DatabaseSync, query: TextQuery): TextPart {
  const { cid, path } = query;
  const place = [cid, localLayerSourceOf(db, cid, path), path];
  const row = statement(db, `SELECT media_type, is_plain ${rowsOfFile} ${ofKind}`).get(
    ...place,
    prefixOf('file'),
  );
  const sections = statement(
    db,
    `SELECT body ${rowsOfFile} CROSS JOIN bodies USING (id) ${ofKind} ORDER BY sources.key`,
  ).all(...place, prefixOf('text'));
  const file = row && {
    mediaType: String(row.media_type),
    isPlain: row.is_plain === null ? undefined : row.is_plain === 1,
  };
  const bodies = sections.map(({ body }) => String(body));
  return textPartOf(query, file, bodies);
}
