/**
 * Everything that can be done with content, as the doors receive it, and the loops that release and
 * renew. The IPNS libraries are loaded by the first operation that needs them.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Logger } from 'pino';
import { endExpiredHolds, endHold, putHold } from '../backup/holds.ts';
import { pinsWithoutCopy, supplyContent } from '../backup/supply.ts';
import { present } from '../base/assert.ts';
import type { Ms } from '../base/brand.ts';
import { asAgentError } from '../base/error.ts';
import type { NetworkService } from '../content/transfer/network/network-service.ts';
import { addVersion, moveName, type NameChange, removeName, unfollow } from '../names/changes.ts';
import type { Edits } from '../names/edits.ts';
import { diffOf, historyAt, historyOf, ruleConflictOf } from '../names/history.ts';
import { moveKey, removeKey } from '../names/ipns/key-changes.ts';
import type { Publication } from '../names/ipns/publish.ts';
import { createIpnsSources } from '../names/ipns/sources.ts';
import { createNameUpkeep } from '../names/ipns/upkeep.ts';
import { releaseOldVersions, releaseReplacedPins } from '../names/releases.ts';
import { createTicketExpiry } from '../names/ticket-expiry.ts';
import type { Rights } from '../node/access/api.ts';
import { removeOrphanedNames } from '../pins/added-names.ts';
import { addContent } from '../pins/adds.ts';
import * as adoption from '../pins/adoption.ts';
import type { PinsetDeps } from '../pins/api.ts';
import { bound } from '../pins/bound.ts';
import { changePins, unpinReplaced } from '../pins/changes.ts';
import { writeEntries } from '../pins/index-entries.ts';
import { reindex } from '../pins/indexing.ts';
import { catchUpWithLeader, latestPin, listPins, pinNow, usersPins } from '../pins/listing.ts';
import {
  checkPutCondition,
  resolveBelow,
  resolveCid,
  resolveGraphNode,
  resolveInVersion,
  resolveName,
  resolveSearched,
} from '../pins/references.ts';
import { createProviderHints } from '../pins/requests/provider-hints.ts';
import { createPinningRequests } from '../pins/requests/requests.ts';
import { needing } from '../pins/rights.ts';
import { listPinTree } from '../pins/tree.ts';
import { collectOnNodes, retryPins, scrubNode, usageOfStores, verifyPin } from '../pins/upkeep.ts';
import { type Announcer, createAnnouncer } from '../publish/announcer.ts';
import {
  isPublicRoot,
  publicRoots,
  setPublic,
  siteWarnings,
  withPublicMarks,
} from '../publish/marks.ts';
import { releaseShares } from '../publish/shares/releases.ts';
import { createShare, listShares, removeShare } from '../publish/shares/shares.ts';
import type { Buckets } from '../s3/buckets.ts';
import { endForgottenUploads, uploadsEveryMs } from '../s3/upload-ends.ts';
import { createReconcileLoop, type ReconcileLoop } from '../system/reconcile-loop.ts';

const releaseEveryMs: Ms = 2000;
const announceEveryMs: Ms = 1000;
const signEveryMs: Ms = 500;
const exchangeEveryMs: Ms = 5000;

export interface PinsetOptions {
  /** The trustless gateways that may be asked for IPNS records. */
  readonly gateways: readonly string[];
  /** What this node does on the IPFS network. `url` is `gateway.url`. @default nothing */
  readonly network?: {
    readonly service: NetworkService;
    readonly announce: boolean;
    readonly fetch: boolean;
    readonly url: string | null;
    readonly logger: Logger;
  };
  /** Gets the loops' internal errors. Others, such as a lost leadership, pass by themselves. */
  readonly onBug: (what: string, error: unknown) => void;
}

export type Pinset = ReturnType<typeof createPinset>;

export function createPinset(deps: PinsetDeps, { gateways, network, onBug }: PinsetOptions) {
  const stopped = new AbortController();
  const dht = network?.fetch ? network.service : null;
  const sources = createIpnsSources(deps, gateways, stopped.signal, dht);
  const announcer = network?.announce
    ? createAnnouncer(deps, { ...network, url: present(network.url, 'gateway.url') }, Date.now)
    : null;
  const hints = createProviderHints(deps);
  const keys = () => import('../names/ipns/keys.ts');
  const outside = AsyncLocalStorage.snapshot();
  let editing: Promise<Edits> | undefined;
  function edits(): Promise<Edits> {
    editing ??= import('../names/edits.ts').then((loaded) =>
      loaded.createEdits(deps, stopped.signal, outside),
    );
    return editing;
  }
  const records = () => import('../names/ipns/publish.ts');

  const onFailure = (error: unknown): void => {
    const isBug = asAgentError(error).code === 'internal' && !stopped.signal.aborted;
    if (isBug) onBug('a round of the upkeep of names and pins failed', error);
  };
  const loopOf = (round: () => Promise<void>, periodMs: Ms): ReconcileLoop =>
    createReconcileLoop({
      periodMs,
      apartMs: periodMs,
      run: async () => {
        const begunMs = performance.now();
        await round();
        return Math.min(periodMs, performance.now() - begunMs);
      },
      onFailure,
    });
  const upkeep = createNameUpkeep(deps, { sources, stop: stopped.signal, onFailure });
  const loops = [
    loopOf(() => releaseReplacedPins(deps), releaseEveryMs),
    loopOf(() => releaseOldVersions(deps), releaseEveryMs),
    loopOf(() => releaseShares(deps), releaseEveryMs),
    loopOf(() => removeOrphanedNames(deps), uploadsEveryMs),
    loopOf(() => endExpiredHolds(deps), exchangeEveryMs),
    loopOf(() => endForgottenUploads(deps), uploadsEveryMs),
    loopOf(createTicketExpiry(deps), exchangeEveryMs),
    loopOf(upkeep.sign, signEveryMs),
    loopOf(upkeep.hand, exchangeEveryMs),
    loopOf(upkeep.follow, exchangeEveryMs),
    ...(announcer === null ? [] : [loopOf(announcer.round, announceEveryMs)]),
  ];

  return {
    pins: {
      ...bound(deps, {
        add: addContent,
        change: changePins,
        unpinReplaced,
        withCopies: pinNow,
        latest: latestPin,
        page: listPins,
        tree: listPinTree,
        ofUsers: usersPins,
        catchUp: catchUpWithLeader,
        reindex,
      }),
      copiesDefault: () => deps.copiesDefault,
      waitForCopies: ((wanted) => deps.waitForCopies(wanted)) as PinsetDeps['waitForCopies'],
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
    names: {
      ...bound(deps, {
        history: historyOf,
        historyAt,
        diff: diffOf,
        ruleConflict: ruleConflictOf,
      }),
      move: needing('write', moveName.bind(null, deps)),
      addVersion: needing('write', addVersion.bind(null, deps)),
      remove: needing('write', removeName.bind(null, deps)),
      unfollow: needing('write', unfollow.bind(null, deps)),
      edit: (async (...given) => (await edits()).edit(...given)) as Edits['edit'],
      takeEdits: (async (request) => (await edits()).take(request)) as Edits['take'],
      takeLegacyEdits: (async (request) =>
        (await edits()).takeLegacy(request)) as Edits['takeLegacy'],
      follow: needing('write', async (change: NameChange & { readonly source: string }) =>
        (await import('../names/ipns/follow.ts')).followName(deps, sources, change),
      ),
      // Whoever has a name's key controls its IPNS name for good.
      importKey: needing(
        'admin',
        async (change: NameChange, key: { file: Uint8Array; replaces: boolean }) =>
          (await keys()).importKey(deps, change, key),
      ),
      exportKey: needing('admin', async (name: string, timeoutMs: Ms) =>
        (await keys()).exportKey(deps, name, timeoutMs),
      ),
      removeKey: needing('admin', removeKey.bind(null, deps)),
      moveKey: needing('admin', moveKey.bind(null, deps)),
      generateKey: async (caller: Rights, change: NameChange) =>
        (await records()).generateKey(deps, (await edits()).edit, caller, change),
      keys: async (timeoutMs: Ms) => (await records()).listKeys(deps, timeoutMs),
      publish: needing('write', async (wanted: Publication) =>
        (await records()).publishRecord(deps, wanted),
      ),
      publishedPath: async (name: string, timeoutMs: Ms) =>
        (await records()).publishedPath(deps, name, timeoutMs),
    },
    buckets: async (): Promise<Buckets> => {
      const { createBuckets } = await import('../s3/buckets.ts');
      return createBuckets(deps, (await edits()).edit);
    },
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
    backups: {
      hold: needing('admin', putHold.bind(null, deps)),
      endHold: needing('admin', endHold.bind(null, deps)),
      withoutCopy: needing('admin', pinsWithoutCopy.bind(null, deps)),
      supply: needing('admin', supplyContent.bind(null, deps)),
    },
    index: bound(deps, { write: writeEntries }),
    adoption: bound(deps, adoption),
    loops: {
      start: (): void => {
        for (const loop of loops) loop.start();
      },
      /** What keeps the loops from their work, for this node's health. */
      findings: () => announcer?.findings() ?? [],
      /** Lets the edits that are under way end, while the node can still commit. */
      finishEdits: (): Promise<void> | undefined => editing?.then((loaded) => loaded.finish()),
      stop: async (): Promise<void> => {
        stopped.abort();
        await Promise.all([...loops.map((loop) => loop.stop()), network?.service.stop()]);
      },
    },
  };
}
