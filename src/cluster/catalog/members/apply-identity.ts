/**
 * Applies commands for join tokens, certificates and revocations. A token can be used only once in
 * the whole cluster because its use is a log entry, and the time in that entry decides whether it
 * has expired. A revocation floor never decreases.
 */
import { present } from '#base/assert.ts';
import type { CommandOf, CommandResult } from '#base/wire/cluster/command.ts';
import { type ApplyContext, done, refused, versionConflict } from '../apply-context.ts';
import type { CertificateRow, TokenRow } from '../storage/schema.ts';
import { tokenRefusal } from './query-identity.ts';

export function applyTokenPut(
  context: ApplyContext,
  command: CommandOf<'token.put'>,
): CommandResult {
  const { tables, limits, index } = context;
  const { id, hash, grant, expiresAtMs } = command;
  const known = tables.tokens.get(id);
  if (known !== null) return versionConflict(context, `token ${id}`, known.made_index);
  const unused = { used_by: null, used_at_ms: null };
  tables.tokens.put(
    { id, hash, grant_text: grant, expires_at_ms: expiresAtMs, made_index: index, ...unused },
    null,
  );
  tables.counters.add('tokens', 1);
  if (tables.counters.get('tokens') > limits.tokensMax) {
    tables.tokens.remove(tables.tokens.select('ORDER BY made_index LIMIT 1').get() as TokenRow);
    tables.counters.add('tokens', -1);
  }
  return done(context, index);
}

export function applyTokenUse(
  context: ApplyContext,
  command: CommandOf<'token.use'>,
): CommandResult {
  const { tables, atMs, index } = context;
  const { id, hash, peer } = command;
  const token = tables.tokens.get(id);
  const refusal = tokenRefusal(token, { id, hash, peer, atMs });
  if (refusal !== null) return refused(context, refusal.code, refusal.detail);
  const found = present(token, 'the token that may be used');
  if (found.used_by === null)
    tables.tokens.put({ ...found, used_by: peer, used_at_ms: atMs }, found);
  return done(context, index, { grant: found.grant_text });
}

/** Stores a signed statement in log order. Its readers verify the signature. */
function keepStatement(
  context: ApplyContext,
  kind: 'revocation' | 'succession' | 'retirement',
  statement: string,
): CommandResult {
  const { tables, limits, index, atMs } = context;
  const known = tables.statements.get(statement);
  if (known !== null) return done(context, known.at_index);
  const [counter, most] =
    kind === 'revocation'
      ? (['statements.revocation', limits.revocationStatementsMax] as const)
      : (['statements.authority', limits.authorityStatementsMax] as const);
  if (tables.counters.get(counter) >= most)
    return refused(context, 'overloaded', `the log holds ${most} signed statements of this kind`);
  tables.statements.put({ statement, kind, at_index: index, at_ms: atMs }, null);
  tables.counters.add(counter, 1);
  return done(context, index);
}

export const applyAuthority = (
  context: ApplyContext,
  command: CommandOf<'authority.put'>,
): CommandResult => keepStatement(context, command.kind, command.statement);

export function applyRevocation(
  context: ApplyContext,
  command: CommandOf<'certificate.revoke'>,
): CommandResult {
  const { tables, limits, index, atMs } = context;
  const { peer, name, floor, reason, statement } = command;
  const known = tables.revocations.get(peer);
  if (known === null && tables.counters.get('revocations') >= limits.revocationsMax)
    return refused(
      context,
      'overloaded',
      `${limits.revocationsMax} certificates are revoked; rotate the authority instead`,
    );
  // Store it even if an unsigned revocation exists, since that one may not be honoured.
  const kept = statement === undefined ? null : keepStatement(context, 'revocation', statement);
  if (kept?.ok === false) return kept;
  if (known !== null && known.floor >= floor) return done(context, known.at_index);
  tables.revocations.put({ peer, name, floor, reason, at_index: index, at_ms: atMs }, known);
  if (known === null) tables.counters.add('revocations', 1);
  return done(context, index);
}

/**
 * Generations increase across the whole cluster, not per key. A key that returns after its row was
 * evicted therefore still gets a higher generation than it ever had.
 */
export function applyCertificate(
  context: ApplyContext,
  command: CommandOf<'certificate.put'>,
): CommandResult {
  const { tables, limits, index } = context;
  const { peer, generation, certificate } = command;
  const newest = tables.certificates.select('ORDER BY generation DESC, peer LIMIT 1').get();
  const highest = (newest as CertificateRow | undefined)?.generation ?? 1;
  if (generation <= highest) return versionConflict(context, 'the newest certificate', highest);
  const known = tables.certificates.get(peer);
  tables.certificates.put({ peer, generation, certificate, at_index: index }, known);
  if (known === null) tables.counters.add('certificates', 1);
  if (tables.counters.get('certificates') > limits.certificatesMax) {
    const unused = 'WHERE peer NOT IN (SELECT peer FROM members) ORDER BY generation, peer LIMIT 1';
    const oldest = tables.certificates.select(unused).get() as CertificateRow | undefined;
    if (oldest !== undefined && oldest.peer !== peer) {
      tables.certificates.remove(oldest);
      tables.counters.add('certificates', -1);
    }
  }
  return done(context, generation);
}
