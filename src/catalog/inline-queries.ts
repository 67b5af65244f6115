/**
 * Catalog queries that the thread that writes may answer in between: they take a moment however
 * large the catalog is, for they read single rows or tables that grow with the members alone.
 */
export const briefQueries: ReadonlySet<string> = new Set([
  'members.list',
  'pins.get',
  'tombstones.get',
  'index.counts',
  'ballots.get',
  'operations',
  'tokens.refusal',
  'revocations.list',
  'certificates.list',
  'network-keys.list',
  'statements.list',
  'federation.get',
  'stats',
]);

/** These read up to a thousand scattered rows, which a slow disk may take a second for. */
export const briefWhereSmall: ReadonlySet<string> = new Set([
  'pins.getMany',
  'pins.changed',
  'allocations.forPeer',
]);
