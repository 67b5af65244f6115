/**
 * The catalog queries that the writer thread may answer between batches. They are fast for any
 * catalog size, because they read single rows or tables that grow only with the number of members.
 */
import type { QueryArgs, QueryName } from './queries.ts';

export const inlineQueries: ReadonlySet<QueryName> = new Set([
  'nodes.tags',
  'pins.get',
  'tombstones.get',
  'pins.expired',
  'allocations.pick',
  'index.get',
  'index.counts',
  'indexing.counts',
  'names.get',
  'names.find',
  'edits.base',
  'edits.rows',
  'edits.oldestTicket',
  'public.has',
  'public.byCid',
  'public.siteByCid',
  'monitoring.changed',
  'ballots.get',
  'operations',
  'drains.seals',
  'tokens.refusal',
  'revocations.list',
  'certificates.list',
  'network-keys.list',
  'statements.list',
  'federation.get',
  'stats',
]);

/** Inline only on a small catalog: 1000 scattered rows can take a second on a slow disk. */
export const inlineIfSmall: ReadonlySet<QueryName> = new Set([
  'pins.getMany',
  'pins.changed',
  'pins.changedHeads',
  'pins.changedWhole',
  'pins.packs',
  'sizes.missing',
  'sizes.unused',
  'holds.get',
  'leases.facts',
  'pins.predecessors',
  'index.list',
  'public.among',
  'names.heldBack',
  'names.heads',
  'names.busy',
  'names.stranded',
  'names.withIpns',
  'names.due',
  'uploads.ended',
  'addedNames.orphaned',
  'allocations.forPeer',
  'allocations.count',
  'placements.survey',
  'placements.outlook',
  'placements.absent',
  'placements.unsettled',
  'placements.movable',
]);

const lookups: ReadonlySet<QueryName> = new Set(['pins.get', 'tombstones.get', 'index.get']);

/** Whether the query reads only the rows of one key. */
export function isLookup(name: QueryName, args: unknown): boolean {
  if (name !== 'holds.get') return lookups.has(name);
  return (args as QueryArgs<'holds.get'>).cids.length === 1;
}
