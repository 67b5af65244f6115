/**
 * The named queries of the catalog, which run on any connection and validate their arguments. Lists
 * are paged: `after` is the last key of the previous page, and `next` is the value for the
 * following request, or null at the end. Every list has an index, so the cost of a page does not
 * depend on the table's size. The exceptions are `pins.sorted` and `tree.sorted`.
 */

import { clusterPinsChanged, clusterPinsGet, clusterPinsList } from './fleet/cluster-pins.ts';
import { federationGet } from './fleet/query-federation.ts';
import {
  allocationsCounts,
  nodesTags,
  pinsByLabel,
  pinsPredecessors,
} from './fleet/query-fleet.ts';
import { monitoringChanged, pinsGrouped } from './fleet/query-monitoring.ts';
import { operationRecords } from './fleet/query-operations.ts';
import {
  indexCounts,
  indexGet,
  indexGetMany,
  indexingCounts,
  indexKeys,
  indexList,
} from './index/query-index.ts';
import {
  certificatesList,
  networkKeysList,
  revocationsList,
  statementsList,
  tokensList,
  tokensRefusal,
} from './members/query-identity.ts';
import { ballotsGet, ballotsWinners, idempotencyHas, stats } from './members/query-records.ts';
import { namesDue } from './names/name-undo.ts';
import {
  namesCount,
  namesDomainRows,
  namesFind,
  namesGet,
  namesIndexing,
  namesList,
  namesSearched,
  namesWithIpns,
} from './names/names.ts';
import { editsBase, editsOldestTicket, editsRows, leasesFacts } from './names/query-edits.ts';
import { namesHeldBack } from './names/query-held-back.ts';
import { namesBusy, namesHeads, namesSuccessions } from './names/query-name-heads.ts';
import { namesStranded } from './names/query-stranded.ts';
import { uploadsEnded, uploadsPartBytes } from './names/upload-rows.ts';
import { addedNamesOrphaned, addedNamesOthers } from './pins/added-names.ts';
import { backupsHeld } from './pins/backup-holds.ts';
import { pinsFetchPermit } from './pins/fetch-permit.ts';
import { holdsGet } from './pins/holds.ts';
import { sizesMissing, sizesUnused } from './pins/pin-sizes.ts';
import {
  publicAmong,
  publicByCid,
  publicHas,
  publicList,
  publicSiteByCid,
  publicUnmarks,
} from './pins/public.ts';
import { pinsSorted, treeSorted } from './pins/query-files.ts';
import {
  allocationsForPeer,
  allocationsPick,
  pinsChanged,
  pinsChangedCount,
  pinsChangedHeads,
  pinsChangedWhole,
  pinsExpired,
  pinsGet,
  pinsGetMany,
  pinsList,
  pinsPacks,
  tombstonesGet,
  tombstonesList,
} from './pins/query-pins.ts';
import { suspendedList } from './pins/suspension.ts';
import { pinsUnindexed, treeSearched } from './pins/tree.ts';
import type { Query } from './query.ts';
import { drainSeals } from './replication/drain-seals.ts';
import { placementsMovable } from './replication/query-movable.ts';
import {
  allocationsCount,
  placementsAbsent,
  placementsBound,
  placementsOfPeer,
  placementsOutlook,
  placementsSurvey,
  placementsUnsettled,
} from './replication/query-placements.ts';

const table = {
  'backups.held': backupsHeld,
  'nodes.tags': nodesTags,
  'pins.list': pinsList,
  'pins.packs': pinsPacks,
  'pins.sorted': pinsSorted,
  'pins.grouped': pinsGrouped,
  'pins.byLabel': pinsByLabel,
  'pins.predecessors': pinsPredecessors,
  'pins.fetchPermit': pinsFetchPermit,
  'pins.get': pinsGet,
  'pins.getMany': pinsGetMany,
  'pins.unindexed': pinsUnindexed,
  'pins.expired': pinsExpired,
  'pins.changed': pinsChanged,
  'pins.changedWhole': pinsChangedWhole,
  'pins.changedCount': pinsChangedCount,
  'pins.changedHeads': pinsChangedHeads,
  'sizes.missing': sizesMissing,
  'sizes.unused': sizesUnused,
  'allocations.count': allocationsCount,
  'allocations.counts': allocationsCounts,
  'allocations.forPeer': allocationsForPeer,
  'allocations.pick': allocationsPick,
  'placements.survey': placementsSurvey,
  'placements.unsettled': placementsUnsettled,
  'placements.movable': placementsMovable,
  'placements.outlook': placementsOutlook,
  'placements.absent': placementsAbsent,
  'placements.bound': placementsBound,
  'placements.ofPeer': placementsOfPeer,
  'clusterPins.changed': clusterPinsChanged,
  'clusterPins.get': clusterPinsGet,
  'clusterPins.list': clusterPinsList,
  'tombstones.get': tombstonesGet,
  'tombstones.list': tombstonesList,
  'holds.get': holdsGet,
  'index.get': indexGet,
  'index.list': indexList,
  'index.counts': indexCounts,
  'index.getMany': indexGetMany,
  'index.keys': indexKeys,
  'indexing.counts': indexingCounts,
  'names.get': namesGet,
  'names.find': namesFind,
  'names.domainRows': namesDomainRows,
  'names.list': namesList,
  'names.count': namesCount,
  'names.withIpns': namesWithIpns,
  'names.due': namesDue,
  'names.indexing': namesIndexing,
  'names.searched': namesSearched,
  'names.heldBack': namesHeldBack,
  'names.heads': namesHeads,
  'names.busy': namesBusy,
  'names.successions': namesSuccessions,
  'names.stranded': namesStranded,
  'drains.seals': drainSeals,
  'uploads.partBytes': uploadsPartBytes,
  'uploads.ended': uploadsEnded,
  'edits.base': editsBase,
  'edits.rows': editsRows,
  'edits.oldestTicket': editsOldestTicket,
  'leases.facts': leasesFacts,
  'addedNames.orphaned': addedNamesOrphaned,
  'addedNames.others': addedNamesOthers,
  'tree.sorted': treeSorted,
  'tree.searched': treeSearched,
  'public.has': publicHas,
  'public.byCid': publicByCid,
  'public.siteByCid': publicSiteByCid,
  'public.among': publicAmong,
  'public.list': publicList,
  'public.unmarks': publicUnmarks,
  'suspended.list': suspendedList,
  'monitoring.changed': monitoringChanged,
  'ballots.get': ballotsGet,
  'ballots.winners': ballotsWinners,
  operations: operationRecords,
  'tokens.list': tokensList,
  'tokens.refusal': tokensRefusal,
  'revocations.list': revocationsList,
  'certificates.list': certificatesList,
  'network-keys.list': networkKeysList,
  'statements.list': statementsList,
  'federation.get': federationGet,
  'idempotency.has': idempotencyHas,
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
