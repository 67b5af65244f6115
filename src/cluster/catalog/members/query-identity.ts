/** Queries about join tokens, certificates, revocations and the private network's keys. */

import { z } from 'zod';
import type { PeerId } from '#base/brand.ts';
import type { Refusal } from '#base/wire/trust/certificate.ts';
import { revokedMark } from '#base/wire/trust/shared-token.ts';
import { defineQuery, rowsOf, statement } from '../query.ts';
import type { TokenRow } from '../storage/schema.ts';

export interface Revocation {
  readonly peer: PeerId;
  readonly name: string;
  /** Certificates below this generation don't count. */
  readonly floor: number;
  readonly reason: string;
  readonly atMs: number;
  /** The index of the entry that recorded it. */
  readonly atIndex: number;
}

/** A CA statement from the log. Its signature has not been verified. */
export interface LoggedStatement {
  readonly kind: 'succession' | 'retirement' | 'revocation';
  readonly statement: string;
  readonly atIndex: number;
}

export interface TokenRecord {
  readonly id: string;
  readonly grant: string;
  readonly expiresAtMs: number;
  readonly usedBy: PeerId | null;
  readonly madeIndex: number;
}

/** All of them: the limits of the catalog bound both lists. */
export const revocationsList = defineQuery(z.object({}), (db) => {
  const sql = `SELECT peer, name, floor, reason, at_ms AS atMs, at_index AS atIndex
    FROM revocations ORDER BY peer`;
  return { revocations: rowsOf<Revocation>(db, sql) };
});

/** In the order of the log. */
export const statementsList = defineQuery(z.object({}), (db) => {
  const sql = `SELECT kind, statement, at_index AS atIndex FROM statements
    ORDER BY at_index, statement`;
  return { statements: rowsOf<LoggedStatement>(db, sql) };
});

export interface CertificateRecord {
  readonly peer: PeerId;
  readonly generation: number;
  readonly certificate: string;
  /** The index of the entry that recorded it. */
  readonly atIndex: number;
}

/** The certificates issued to members after they joined; `highest` includes former members. */
export const certificatesList = defineQuery(z.object({}), (db) => {
  const sql = `SELECT peer, generation, certificate, at_index AS atIndex FROM certificates
    ORDER BY peer`;
  const all = rowsOf<CertificateRecord>(db, sql);
  return {
    certificates: all.filter(({ certificate }) => certificate !== ''),
    highest: all.reduce((most, { generation }) => Math.max(most, generation), 1),
  };
});

/** Newest first. */
export const tokensList = defineQuery(z.object({}), (db) => {
  const sql = `SELECT id, grant_text AS "grant", expires_at_ms AS expiresAtMs, used_by AS usedBy,
    made_index AS madeIndex FROM tokens ORDER BY made_index DESC`;
  return { tokens: rowsOf<TokenRecord>(db, sql) };
});

const tokenQuestion = z.object({
  id: z.string(),
  hash: z.string(),
  peer: z.string(),
  atMs: z.number(),
});
export type TokenQuestion = z.infer<typeof tokenQuestion>;

/** Why this peer may not use this token at that time; null: it may. */
export function tokenRefusal(token: TokenRow | null, asked: TokenQuestion): Refusal | null {
  if (token === null || token.hash !== asked.hash)
    return { code: 'token-wrong', detail: 'this cluster knows no such join token' };
  const { used_by: usedBy, expires_at_ms: expiresAtMs } = token;
  if (usedBy === asked.peer) return null;
  const another = 'make another with: token create --role ROLE';
  if (usedBy !== null)
    return { code: 'token-used', detail: `the join token was used by ${usedBy}; ${another}` };
  if (asked.atMs <= expiresAtMs) return null;
  const lateS = Math.round((asked.atMs - expiresAtMs) / 1000);
  return { code: 'token-expired', detail: `the join token expired ${lateS} s ago; ${another}` };
}

/** The refusal that using the token would get, according to the entries applied here. */
export const tokensRefusal = defineQuery(tokenQuestion, (db, asked) => {
  const row = statement(db, 'SELECT * FROM tokens WHERE id = ?').get(asked.id);
  const refusal = tokenRefusal((row as TokenRow | undefined) ?? null, asked);
  if (refusal?.code !== 'token-used' || row?.used_by !== revokedMark) return { refusal };
  // The text of the refusal at apply time is part of the digest, and can't change.
  return { refusal: { ...refusal, detail: refusal.detail.replace('used by ', '') } };
});

export interface NetworkKeyRecord {
  readonly fingerprint: string;
  /** 64 hex digits. Only the connection protector may see it; never put it in a response. */
  readonly key: string;
  readonly cluster: string;
  readonly state: 'added' | 'sending' | 'accepted';
  readonly atIndex: number;
  /** Since when it is in this state. */
  readonly sinceMs: number;
  /** The user who requested the key's state; empty for the first key. */
  readonly owner: string;
}

/** The keys of any cluster, newest change first; empty if the key was never rotated. */
export const networkKeysList = defineQuery(z.object({}), (db) => {
  const sql = `SELECT fingerprint, key, cluster, state, at_index AS atIndex, at_ms AS sinceMs, owner
    FROM network_keys ORDER BY fingerprint`;
  return { keys: rowsOf<NetworkKeyRecord>(db, sql).sort((a, b) => b.atIndex - a.atIndex) };
});
