/** The operations on pins, as the APIs receive them, and their rounds. */
import type { Ms } from '#base/brand.ts';
import { removeOrphanedNames } from './added-names.ts';
import { addContent } from './adds.ts';
import * as adoption from './adoption.ts';
import type { PinDeps } from './api.ts';
import { bound } from './bound.ts';
import { changePins, unpinReplaced } from './changes.ts';
import { writeEntries } from './index-entries.ts';
import { reindex } from './indexing.ts';
import { findPin, latestPin, listPins, pinNow, usersPins } from './listing.ts';
import {
  checkPutCondition,
  resolveBelow,
  resolveCid,
  resolveGraphNode,
  resolveInVersion,
  resolveName,
  resolveSearched,
} from './references.ts';
import { createProviderHints } from './requests/provider-hints.ts';
import { releaseReplacedPins } from './requests/releases.ts';
import { createPinningRequests } from './requests/requests.ts';
import { type Round, releaseEveryMs } from './rounds.ts';
import { listPinTree } from './tree.ts';
import { collectOnNodes, retryPins, scrubNode, usageOfStores, verifyPin } from './upkeep.ts';

const orphansEveryMs: Ms = 10_000;

export type PinOperations = ReturnType<typeof createPins>['operations'];

export function createPins(deps: PinDeps) {
  const hints = createProviderHints(deps);
  const rounds: Round[] = [
    {
      name: 'release-replaced-pins',
      run: () => releaseReplacedPins(deps),
      everyMs: releaseEveryMs,
      needsLead: true,
    },
    {
      name: 'remove-orphaned-names',
      run: () => removeOrphanedNames(deps),
      everyMs: orphansEveryMs,
      needsLead: true,
    },
  ];
  const operations = {
    pins: {
      ...bound(deps, {
        add: addContent,
        change: changePins,
        unpinReplaced,
        withCopies: pinNow,
        find: findPin,
        latest: latestPin,
        page: listPins,
        tree: listPinTree,
        ofUsers: usersPins,
        reindex,
      }),
      copiesDefault: () => deps.copiesDefault,
      waitForCopies: ((wanted) => deps.waitForCopies(wanted)) as PinDeps['waitForCopies'],
      /** Has this node's kubo dial the addresses that may have new content. */
      dialOrigins: hints.dial,
    },
    stores: bound(deps, {
      verifyPin,
      retryPins,
      scrubNode,
      collectGarbage: collectOnNodes,
      usage: usageOfStores,
    }),
    references: bound(deps, {
      resolveCid,
      resolveName,
      resolveSearched,
      resolveInVersion,
      resolveBelow,
      checkPutCondition,
      resolveGraphNode,
    }),
    requests: createPinningRequests(deps, hints),
    index: bound(deps, { write: writeEntries }),
    adoption: bound(deps, adoption),
  };
  return { operations, rounds };
}
