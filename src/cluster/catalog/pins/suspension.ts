/**
 * What a restore of a whole cluster suspends: public names and pins, shares, API tokens and S3
 * keys. Each may have been withdrawn after the backup, so it opens nothing until it is resumed.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import { shareRows } from '#base/wire/files/share.ts';
import type { RowKind } from '#base/wire/row.ts';
import { tokenRows } from '#base/wire/trust/api-token.ts';
import { indexList } from '../index/query-index.ts';
import { allNames, type NameValue, nameRows } from '../names/names.ts';
import { allPages, defineQuery } from '../query.ts';
import { markRows, publicList } from './public.ts';

export interface Suspended {
  /** `@NAME`, a pin's CID, `share:ID` or `token:ID`. */
  readonly id: string;
  readonly kind: 'name' | 'pin' | 'share' | 'token';
  /** What a person knows it by. It may be empty. */
  readonly title: string;
}

interface Suspendable {
  readonly range: RowKind<object>['range'];
  /** The suspended value, or null if this one opens nothing. */
  suspend(value: object): object | null;
}

function suspendable<Value extends object>(
  { range }: RowKind<Value>,
  suspend: (value: Value) => Value | null,
): Suspendable {
  return { range, suspend: (value) => suspend(value as Value) };
}

function suspendName({ versions, settings }: NameValue): NameValue | null {
  const suspendedCid = versions[0]?.cid;
  if (!settings.public || suspendedCid === undefined) return null;
  return { versions, settings: { ...settings, public: false, suspendedCid } };
}

/** An admin token counts only with the signature of the old cluster's CA, so it is void anyway. */
export const suspendables: readonly Suspendable[] = [
  suspendable(nameRows, suspendName),
  suspendable(markRows, (mark) => ({ ...mark, isSuspended: true })),
  suspendable(shareRows, (share) => (share.isRemoved ? null : { ...share, isSuspended: true })),
  suspendable(tokenRows, (token) =>
    token.revokedAtMs === null && token.scope !== 'admin' ? { ...token, isSuspended: true } : null,
  ),
];

function* rowsIn<Value>(db: DatabaseSync, rows: RowKind<Value>) {
  for (const { entries } of allPages((after) => indexList(db, { ...rows.range, after })))
    for (const entry of entries) yield* [rows.read(entry) ?? []].flat();
}

/** Leaves out what has ended by `wallMs`. */
export const suspendedList = defineQuery(z.object({ wallMs: z.number() }), (db, { wallMs }) => {
  const all: Suspended[] = [];
  for (const { name, settings } of allNames(db))
    if (settings.suspendedCid !== undefined) {
      const title = settings.bucketPolicy ? 'with a bucket policy' : (settings.domain ?? '');
      all.push({ id: `@${name}`, kind: 'name', title });
    }
  for (const { cid, name } of publicList(db, {}).suspended)
    all.push({ id: cid, kind: 'pin', title: name });
  for (const { id, value: share } of rowsIn(db, shareRows))
    if (share.isSuspended && !share.isRemoved && share.expiresAtMs > wallMs)
      all.push({ id: `share:${id}`, kind: 'share', title: share.path });
  for (const { id, value: token } of rowsIn(db, tokenRows)) {
    const { isSuspended, revokedAtMs, expiresAtMs, name, scope, only, s3Seed } = token;
    const title = [name, scope, only && `only @${only}`, s3Seed && 'S3'].filter(Boolean).join(', ');
    if (isSuspended && revokedAtMs === null && (expiresAtMs ?? Infinity) > wallMs)
      all.push({ id: `token:${id}`, kind: 'token', title });
  }
  return all;
});
