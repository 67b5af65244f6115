/**
 * Records the members, and the election history: ballots and take-overs. The history's tables are
 * bounded and keep the newest rows. Each term has one ballot; a second one is a conflict, whoever
 * proposes it.
 */

import type { CommandOf, CommandResult } from '#base/wire/cluster/command.ts';
import type { Configuration } from '#base/wire/cluster/configuration.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import { type ApplyContext, done, refused, versionConflict } from '../apply-context.ts';
import { stopScope } from '../fleet/apply-operations.ts';
import type { BallotRow, MemberRow, TakeoverRow } from '../storage/schema.ts';
import type { Tables } from '../storage/tables.ts';

export function applyBallot(
  context: ApplyContext,
  command: CommandOf<'ballot.put'>,
): CommandResult {
  const { tables, limits, index, atMs } = context;
  const term: unknown = command.ballot.term;
  if (!Number.isSafeInteger(term) || Number(term) < 0)
    return refused(context, 'bad-request', 'a ballot needs a term, a whole number');
  const known = tables.ballots.get(Number(term));
  if (known !== null) return versionConflict(context, `the ballot of term ${term}`, known.at_index);
  const ballot = encodeCbor(command.ballot);
  tables.ballots.put({ term: Number(term), at_index: index, at_ms: atMs, ballot }, null);
  tables.counters.add('ballots', 1);
  if (tables.counters.get('ballots') > limits.ballotsMax) {
    tables.ballots.remove(tables.ballots.select('ORDER BY term LIMIT 1').get() as BallotRow);
    tables.counters.add('ballots', -1);
  }
  return done(context, index);
}

export function applyTakeover(
  context: ApplyContext,
  command: CommandOf<'takeover.put'>,
): CommandResult {
  const { tables, limits, index, atMs } = context;
  const { type: _, ...record } = command;
  const old = tables.takeovers.get(index); // a batch may hold several; the last one stays
  tables.takeovers.put({ at_index: index, at_ms: atMs, record: encodeCbor(record) }, old);
  if (old === null) tables.counters.add('takeovers', 1);
  if (tables.counters.get('takeovers') > limits.takeoversMax) {
    const oldest = tables.takeovers.select('ORDER BY at_index LIMIT 1').get() as TakeoverRow;
    tables.takeovers.remove(oldest);
    tables.counters.add('takeovers', -1);
  }
  return done(context, index);
}

const isSameMember = (a: MemberRow, b: MemberRow): boolean =>
  a.voter === b.voter &&
  a.outgoing === b.outgoing &&
  Buffer.compare(a.certificate, b.certificate) === 0;

/**
 * Copies the members of the committed configuration into the catalog, for queries and for the rule
 * that a leecher holds no copies. Consensus keeps its own configuration and does not use this copy,
 * which travels with the rest of the catalog.
 */
export function applyConfiguration(tables: Tables, configuration: Configuration): void {
  const wanted = new Map<string, MemberRow>();
  for (const certificate of configuration.members) {
    wanted.set(certificate.peerId, {
      peer: certificate.peerId,
      certificate: encodeCbor(certificate),
      voter: configuration.voters.includes(certificate.peerId) ? 1 : 0,
      outgoing: configuration.outgoing?.includes(certificate.peerId) ? 1 : 0,
    });
  }
  const before = [...tables.members.rows()];
  for (const row of before) {
    if (wanted.has(row.peer)) continue;
    tables.members.remove(row);
    const drain = tables.drains.get(row.peer);
    if (drain !== null) tables.drains.remove(drain);
    const reservation = tables.pauses.get(stopScope);
    if (reservation?.owner === row.peer) tables.pauses.remove(reservation);
    const daemon = tables.federationPeers.get(row.peer);
    if (daemon !== null) tables.federationPeers.remove(daemon);
    const certificate = tables.certificates.get(row.peer);
    if (certificate !== null)
      tables.certificates.put({ ...certificate, certificate: '' }, certificate);
  }
  const known = new Map(before.map((row) => [row.peer, row]));
  for (const row of wanted.values()) {
    const old = known.get(row.peer) ?? null;
    if (old === null || !isSameMember(old, row)) tables.members.put(row, old);
  }
  tables.roles.reset();
  tables.counters.add('members', wanted.size - before.length);
}
