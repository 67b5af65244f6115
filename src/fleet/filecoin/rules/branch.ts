/** Decides whether a snapshot is on the fleet's chain. Its hashes can't show that. */
import { nothingToCompare } from './renewal-plan.ts';
import type { SnapshotHead } from './snapshot-copy.ts';

export interface BranchAnswers {
  /** For each synced node, the blocks at the snapshot's height. null: it could not tell. */
  readonly synced: readonly { readonly name: string; readonly cids: readonly string[] | null }[];
  /** Some nodes have a fresh head, but disagree on the chain. */
  readonly isDisputed: boolean;
}

export interface BranchContext {
  /** A node was synced when the renewal was ordered. */
  readonly hadSyncedNode: boolean;
  /** A synced member has made the snapshot from its own chain. */
  readonly isExport: boolean;
}

export type Branch =
  | { readonly type: 'shared' }
  /** `unknown` may change at the next try. With `unchecked`, there is nothing to wait for. */
  | { readonly type: 'other' | 'unknown' | 'unchecked'; readonly why: string };

export const disputeText = 'the members dispute the chain, so no snapshot can be checked';

export function judgeBranch(
  head: SnapshotHead,
  { synced, isDisputed }: BranchAnswers,
  { hadSyncedNode, isExport }: BranchContext,
): Branch {
  // The tipset may have gained a block since the export.
  if (synced.some(({ cids }) => cids?.some((cid) => head.cids.includes(cid))))
    return { type: 'shared' };
  const differing = synced.find(({ cids }) => cids !== null);
  if (differing !== undefined) {
    const why = `${differing.name} is synced, and has other blocks at height ${head.height}`;
    return { type: 'other', why: `the snapshot is of another branch: ${why}` };
  }
  if (isDisputed) return { type: 'unknown', why: disputeText };
  // A member has exported it, so it is of that member's branch.
  if (isExport) return { type: 'shared' };
  if (synced.length === 0 && !hadSyncedNode) return { type: 'unchecked', why: nothingToCompare };
  const why = `no synced node has confirmed the snapshot's head at height ${head.height}`;
  return { type: 'unknown', why };
}
