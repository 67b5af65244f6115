/** Reads a part of the text that was extracted from a file. */
import type { DatabaseSync } from 'node:sqlite';
import { AgentError } from '../../base/error.ts';
import { statement } from '../../catalog/query.ts';
import { decode as decodeCbor } from '../../wire/cbor.ts';
import { prefixOf } from '../../wire/reserved-keys.ts';
import type { TextPart, TextQuery } from '../api.ts';
import { nodeOf } from '../plan/links.ts';
import type { Values } from '../plan/rows.ts';

const rowsOfFile = `FROM parts CROSS JOIN sources USING (id) CROSS JOIN pins USING (cid)`;
const ofKind = 'WHERE parts.cid = ? AND path = ? AND instr(sources.key, ?) = 1';

export function readText(db: DatabaseSync, { cid, path, offset, length }: TextQuery): TextPart {
  const row = statement(
    db,
    `SELECT value ${rowsOfFile} CROSS JOIN index_rows USING (type, key) ${ofKind}`,
  ).get(cid, path, prefixOf('file'));
  const sections = statement(
    db,
    `SELECT body ${rowsOfFile} CROSS JOIN bodies USING (id) ${ofKind} ORDER BY sources.key`,
  ).all(cid, path, prefixOf('text'));
  if (row === undefined || sections.length === 0)
    throw new AgentError('not-found', `no text has been extracted from ${nodeOf(cid, path)}`);
  const file = decodeCbor(row.value as Uint8Array) as Values['file'];
  const { mediaType, isPlain = mediaType !== 'application/pdf' } = file;
  const all = sections.map(({ body }) => body).join('');
  const splitsPair = (all.codePointAt(offset + length - 1) ?? 0) > 0xffff;
  const end = offset + length + Number(splitsPair);
  return {
    mediaType,
    isPlain,
    characters: all.length,
    text: all.slice(offset, end).toWellFormed(),
    nextOffset: end < all.length ? end : null,
  };
}
