/**
 * The reserved rows of multipart uploads. `$bw/upload/NAME/ID` exists while an upload is open.
 * `$bw/upload-part/NAME/ID/NUMBER` names the pin of one part. An id begins with the time at which
 * its upload began.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import {
  checksumAlgorithms,
  checksumSchema,
  storedHeadersSchema,
} from '#base/wire/files/object-info.ts';
import { above, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow, type Row, type RowKind } from '#base/wire/row.ts';
import { indexGet, indexKeys, indexList } from '../index/query-index.ts';
import { allPages, defineQuery } from '../query.ts';
import { namesGet } from './names.ts';

/** An upload that is not completed by then is aborted. */
export const uploadsLastMs: Ms = 7 * 86_400_000;
const timeDigits = 12;
const endedMax = 100;

const uploadSchema = z.object({
  key: z.string(),
  headers: storedHeadersSchema,
  /** Every part gets this checksum. `isComposite`: the object gets a checksum of theirs. */
  checksum: z
    .object({ algorithm: z.enum(checksumAlgorithms), isComposite: z.boolean() })
    .nullable(),
});
export type UploadRow = z.infer<typeof uploadSchema>;

const partSchema = z.object({
  number: z.int(),
  /** A folder whose only file is the part. That file's name is unique, so no part shares a pin. */
  cid: z.string(),
  bytes: z.int(),
  /** The MD5 in hex. */
  etag: z.string(),
  checksum: checksumSchema.nullable(),
  storedAtMs: z.number(),
});
export type PartRow = z.infer<typeof partSchema>;

export const uploadRows = defineRow(`${reservedPrefix}upload/`, uploadSchema);
export const partRows = defineRow(`${reservedPrefix}upload-part/`, partSchema);

export interface UploadPlace {
  readonly bucket: string;
  readonly id: string;
}

export const uploadRowId = ({ bucket, id }: UploadPlace): string => `${bucket}/${id}`;

export const partRowId = (upload: UploadPlace, number: number): string =>
  `${uploadRowId(upload)}/${String(number).padStart(5, '0')}`;

export const uploadIdOf = (begunAtMs: Ms, randomHex: string): string =>
  Math.floor(begunAtMs).toString(16).padStart(timeDigits, '0') + randomHex;

export const begunAtMsOf = (id: string): Ms => Number.parseInt(id.slice(0, timeDigits), 16);

export function placeOfRow(rowId: string): UploadPlace {
  const [bucket = '', id = ''] = rowId.split('/');
  return { bucket, id };
}

/** The arguments of `index.list` for the rows whose ids begin with this text. */
export const rangeBelow = (kind: RowKind<object>, start: string): RowKind<object>['range'] => ({
  ...kind.range,
  prefix: kind.at(`${start}/`).key,
});

function* partsOfName(db: DatabaseSync, name: string): Generator<Row<PartRow>> {
  const range = rangeBelow(partRows, name);
  for (const { entries } of allPages((after) => indexList(db, { ...range, after })))
    for (const entry of entries) {
      const row = partRows.read(entry);
      if (row !== null) yield row;
    }
}

/** The bytes of a name's parts, apart from those of the uploads with these ids. */
export const uploadsPartBytes = defineQuery(
  z.object({ name: z.string(), without: z.array(z.string()).default([]) }),
  (db, { name, without }): number => {
    let bytes = 0;
    for (const { id, value } of partsOfName(db, name))
      if (!without.includes(placeOfRow(id).id)) bytes += value.bytes;
    return bytes;
  },
);

/** Each upload that has rows of this kind, once. It reads one key for each. */
function* placesIn(db: DatabaseSync, kind: RowKind<object>): Generator<UploadPlace> {
  for (let after: string | null = null; ;) {
    const [key]: string[] = indexKeys(db, { ...kind.range, after, limit: 1 }).keys;
    if (key === undefined) return;
    const place = placeOfRow(kind.idOf(key));
    yield place;
    after = above(kind.at(uploadRowId(place)).key);
  }
}

/** The first uploads that began before the time, have lost their name, or have only parts left. */
export const uploadsEnded = defineQuery(
  z.object({ beforeMs: z.number() }),
  (db, { beforeMs }): UploadPlace[] => {
    const isOver = ({ bucket, id }: UploadPlace): boolean =>
      begunAtMsOf(id) < beforeMs || namesGet(db, { name: bucket }) === null;
    const isClosed = (place: UploadPlace): boolean =>
      indexGet(db, uploadRows.at(uploadRowId(place))) === null;
    const over = [...placesIn(db, uploadRows)].filter(isOver);
    return [...over, ...[...placesIn(db, partRows)].filter(isClosed)].slice(0, endedMax);
  },
);
