/**
 * The one tree that people see. Its top level has the names and the loose pins. A pin is folded
 * away if it is a version of a name, if only shares want it, or if it is temporary. But a version
 * that is public as a pin has a link of its own, and is shown.
 */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText } from '#base/brand.ts';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import { shareRows } from '#base/wire/files/share.ts';
import { indexGet, indexList } from '../index/query-index.ts';
import { allNames, indexingOf, namesGet, searchedOf } from '../names/names.ts';
import { allPages, defineQuery } from '../query.ts';
import { belongsToHolders, holdsGet, isHeldByNameSql, namesHolding } from './holds.ts';
import { hasKindSql } from './pin-labels.ts';
import { isMarkedSql } from './public.ts';

/** Whether a row of `pins` is loose. `:shared` is the result of `pinsOfShares` as JSON. */
export const isLooseSql = `(NOT (${isHeldByNameSql}) OR ${isMarkedSql})
  AND NOT (name = '${temporaryName}' AND expires_at_ms IS NOT NULL AND NOT ${hasKindSql})
  AND cid NOT IN (SELECT value FROM json_each(:shared))`;

/** The pins that go with their last share. A pin that a user made and then shared is not one. */
export function pinsOfShares(db: DatabaseSync): CidText[] {
  const cids = new Set<CidText>();
  for (const { entries } of allPages((after) => indexList(db, { ...shareRows.range, after })))
    for (const entry of entries) {
      const share = shareRows.read(entry)?.value;
      for (const cid of [share?.cid, share?.sourceCid]) if (cid) cids.add(cid);
    }
  return [...cids].filter((cid) =>
    holdsGet(db, { cids: [cid] }).every(
      (holds) => holds.count === holds.shares && belongsToHolders(holds),
    ),
  );
}

export interface SearchedTree {
  /** The name that a pin is searched as, by its CID. Of several names it is the first. */
  readonly names: Record<CidText, string>;
  /** The earlier versions that are the current one of no name, and the pins of shares. */
  readonly folded: CidText[];
  /** The number of names that are searched as an earlier state until their edits are indexed. */
  readonly behind: number;
}

export const treeSearched = defineQuery(z.object({}), (db): SearchedTree => {
  const names: SearchedTree['names'] = {};
  const held = new Set(pinsOfShares(db));
  let behind = 0;
  for (const { name, versions } of allNames(db)) {
    const [newest] = versions;
    const searched = searchedOf(db, versions);
    const isComing = newest.awaitsIndexing === true || indexingOf(db, newest.cid) === 'waiting';
    if (searched !== newest && isComing) behind += 1;
    names[searched.cid] ??= name;
    for (const { cid } of versions) held.add(cid);
  }
  return { names, folded: [...held].filter((cid) => names[cid] === undefined), behind };
});

/** The pins that were added or synced with the wish not to be indexed, and are not. */
export const pinsUnindexed = defineQuery(z.object({ cids: z.array(z.string()) }), (db, { cids }) =>
  cids.filter((cid) => {
    const isWished =
      indexGet(db, { index: 'content_metadata', key: cid })?.value.noIndex === true ||
      namesHolding(db, cid).some((name) => namesGet(db, { name })?.settings.noIndex);
    return isWished && indexingOf(db, cid) === 'none';
  }),
);
