/**
 * Counts the claims of adds on the roots that they pinned. A claim lasts until the main thread
 * knows of the add, so an unpin that was decided before that cannot remove the add's copy.
 */
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';

export interface AddedRoots {
  claim(cid: CidText): void;
  /** Gives back one claim for each CID. A CID without a claim is ignored. */
  unclaim(cids: readonly CidText[]): void;
  /** Throws `conflict` if an add claims the root. */
  assertUnclaimed(cid: CidText): void;
}

export function createAddedRoots(): AddedRoots {
  const claims = new Map<CidText, number>();
  return {
    claim: (cid) => void claims.set(cid, (claims.get(cid) ?? 0) + 1),
    unclaim: (cids) => {
      for (const cid of cids) {
        const left = (claims.get(cid) ?? 0) - 1;
        if (left > 0) claims.set(cid, left);
        else claims.delete(cid);
      }
    },
    assertUnclaimed: (cid) => {
      if (claims.has(cid)) throw new AgentError('conflict', `${cid} is being added`);
    },
  };
}
