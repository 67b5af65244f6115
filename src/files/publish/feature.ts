/** The operations on public content and share links, and their rounds. */
import type { Ms } from '#base/brand.ts';
import { bound } from '../pins/bound.ts';
import { needing } from '../pins/rights.ts';
import { type Round, releaseEveryMs } from '../pins/rounds.ts';
import type { Announcer } from './announcer.ts';
import type { PublishDeps } from './api.ts';
import { isPublicRoot, publicRoots, setPublic, siteWarnings, withPublicMarks } from './marks.ts';
import { releaseShares } from './shares/releases.ts';
import { createShare, listShares, removeShare } from './shares/shares.ts';

const announceEveryMs: Ms = 1000;

export type PublishOperations = ReturnType<typeof createPublishing>['operations'];

/** `announcer` is null if this node announces nothing on the IPFS network. */
export function createPublishing(deps: PublishDeps, announcer: Announcer | null) {
  const rounds: Round[] = [
    {
      name: 'release-shares',
      run: () => releaseShares(deps),
      everyMs: releaseEveryMs,
      needsLead: true,
    },
  ];
  if (announcer !== null)
    rounds.push({
      name: 'announce-public-content',
      run: announcer.round,
      everyMs: announceEveryMs,
    });
  const operations = {
    published: {
      ...bound(deps, {
        has: isPublicRoot,
        roots: publicRoots,
        set: setPublic,
        check: siteWarnings,
      }),
      mark: <Item extends { readonly cid: string }>(items: readonly Item[]) =>
        withPublicMarks(deps, items),
      /** null if this node does not announce. */
      announcementOf: (what: Parameters<Announcer['stateOf']>[0]) =>
        announcer?.stateOf(what) ?? null,
    },
    shares: {
      ...bound(deps, { create: createShare, list: listShares }),
      remove: needing('write', removeShare.bind(null, deps)),
    },
  };
  return { operations, rounds };
}
