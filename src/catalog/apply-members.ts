/**
 * Copies the members of the committed configuration into the catalog, for queries and for the rule
 * that a leecher holds no copies. Consensus keeps its own configuration and does not use this copy,
 * which travels with the rest of the catalog.
 */
import { encode as encodeCbor } from '../wire/cbor.ts';
import type { Configuration } from '../wire/configuration.ts';
import { stopScope } from './apply-operations.ts';
import type { MemberRow } from './schema.ts';
import type { Tables } from './tables.ts';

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
  for (const row of wanted.values()) tables.members.put(row, known.get(row.peer) ?? null);
  tables.roles.reset();
  tables.counters.add('members', wanted.size - before.length);
}
