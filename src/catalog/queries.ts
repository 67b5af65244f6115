/**
 * The named queries of the catalog, which run on any connection and validate their arguments. Lists
 * are paged: `after` is the last key of the previous page, and `next` is the value for the
 * following request, or null at the end. Every list has an index, so the cost of a page does not
 * depend on the table's size. The exception is `pins.sorted`.
 */

import type { Query } from './query.ts';
import { federationGet } from './query-federation.ts';
import { pinsSorted } from './query-files.ts';
import {
  certificatesList,
  networkKeysList,
  revocationsList,
  statementsList,
  tokensList,
  tokensRefusal,
} from './query-identity.ts';
import {
  indexCounts,
  indexGet,
  indexGetMany,
  indexingCounts,
  indexKeys,
  indexList,
} from './query-index.ts';
import { monitoringChanged, pinsGrouped } from './query-monitoring.ts';
import { operations } from './query-operations.ts';
import {
  allocationsForPeer,
  allocationsPick,
  pinsChanged,
  pinsChangedCount,
  pinsExpired,
  pinsGet,
  pinsGetMany,
  pinsList,
  pinsPacks,
  tombstonesGet,
  tombstonesList,
} from './query-pins.ts';
import {
  allocationsCount,
  placementsAtRisk,
  placementsOutlook,
  placementsSurvey,
  placementsUnsettled,
} from './query-placements.ts';
import { ballotsGet, ballotsList, membersList, stats, takeoversList } from './query-records.ts';

const table = {
  'members.list': membersList,
  'pins.list': pinsList,
  'pins.packs': pinsPacks,
  'pins.sorted': pinsSorted,
  'pins.grouped': pinsGrouped,
  'pins.get': pinsGet,
  'pins.getMany': pinsGetMany,
  'pins.expired': pinsExpired,
  'pins.changed': pinsChanged,
  'pins.changedCount': pinsChangedCount,
  'allocations.count': allocationsCount,
  'allocations.forPeer': allocationsForPeer,
  'allocations.pick': allocationsPick,
  'placements.survey': placementsSurvey,
  'placements.unsettled': placementsUnsettled,
  'placements.outlook': placementsOutlook,
  'placements.atRisk': placementsAtRisk,
  'tombstones.get': tombstonesGet,
  'tombstones.list': tombstonesList,
  'index.get': indexGet,
  'index.list': indexList,
  'index.counts': indexCounts,
  'index.getMany': indexGetMany,
  'index.keys': indexKeys,
  'indexing.counts': indexingCounts,
  'monitoring.changed': monitoringChanged,
  'ballots.list': ballotsList,
  'ballots.get': ballotsGet,
  'takeovers.list': takeoversList,
  operations,
  'tokens.list': tokensList,
  'tokens.refusal': tokensRefusal,
  'revocations.list': revocationsList,
  'certificates.list': certificatesList,
  'network-keys.list': networkKeysList,
  'statements.list': statementsList,
  'federation.get': federationGet,
  stats,
};

export type QueryName = keyof typeof table;
export type QueryArgs<Name extends QueryName> = Parameters<(typeof table)[Name]>[1];
export type QueryResult<Name extends QueryName> = ReturnType<(typeof table)[Name]>;

/** The mapped type ties a query's arguments to its result, even where the name is generic. */
export const queries: { readonly [Name in QueryName]: Query<QueryArgs<Name>, QueryResult<Name>> } =
  table;

/** A query as data, to be run elsewhere. */
export interface QueryRequest<Name extends QueryName = QueryName> {
  readonly name: Name;
  readonly args: QueryArgs<Name>;
}
