/**
 * The part of the content thread that depends on the engine: where blocks and pins are kept, and
 * which other sources of blocks there are. If another engine still has copies here, its store is
 * opened too, and the copies are moved.
 */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { CidText } from '#base/brand.ts';
import { pagesAfter } from '#base/system/pages.ts';
import { kuboFolder } from '#cluster/datadir/file-names.ts';
import { type BackendEvent, type Damage, type PinStatus, pinPageMax } from './api.ts';
import { openStorage, type StorageDeps } from './copies/content-storage.ts';
import { collectGarbage } from './copies/gc.ts';
import { holdPart } from './copies/hold-part.ts';
import type { KuboReports } from './copies/kubo/kubo-damage.ts';
import type { PinRunner } from './copies/pin-runner.ts';
import type { VerifiedBlocks } from './copies/verified-blocks.ts';
import { blockKey, parseCid, wantedCid } from './ipld/cid-text.ts';
import { type OldStore, withMove } from './move-copies.ts';
import type { ContentService } from './service-api.ts';
import type { KuboLink, KuboOptions } from './stores/kubo/kubo-link.ts';
import type { EmbeddedOptions } from './stores/options.ts';
import type { BlockExchange } from './transfer/block-exchange.ts';
import { createSources, type OldBlocks } from './transfer/sources/sources.ts';
import type { BlockRequests, ServedBlocks } from './transfer/transport.ts';

export interface BackendDeps extends StorageDeps {
  readonly onPinChange: (status: PinStatus) => void;
  readonly onDamage: (damage: Damage) => void;
  readonly onBackend?: (event: BackendEvent) => void;
}

/** The copies of the previous engine are only read and freed. The new engine reports on them. */
const noReports: KuboReports = {
  onPinChange: () => undefined,
  onDamage: () => undefined,
  onBackend: () => undefined,
  onRequeued: () => undefined,
};

const hasTable = (dir: string): boolean => existsSync(join(dir, 'content.sqlite'));

/** Only a node that has a kubo loads the code for it, and the libraries that it needs. */
async function loadKubo(how: KuboOptions, onBackend: (event: BackendEvent) => void) {
  const [{ createKuboApi }, { openKuboStorage }, { withKubo }] = await Promise.all([
    import('./stores/kubo/kubo-api.ts'),
    import('./copies/kubo/kubo-storage.ts'),
    import('./kubo-service.ts'),
  ]);
  const kubo = createKuboApi(
    how.link,
    (error) => onBackend({ type: 'content-kubo-pin', error }),
    (ms) => onBackend({ type: 'content-kubo-call', ms }),
  );
  return { kubo, how, openKuboStorage, withKubo };
}

type LoadedKubo = Awaited<ReturnType<typeof loadKubo>>;

/** The store of the other kind of engine, if this node has used one and can reach it. */
function openOld(deps: BackendDeps, options: EmbeddedOptions, loaded: LoadedKubo | null) {
  if (loaded === null) return null;
  const { kubo, how, openKuboStorage } = loaded;
  const inKubo = how.engine === 'embedded';
  const dir = inKubo ? join(options.dir, kuboFolder) : options.dir;
  if (!hasTable(dir)) return null;
  const ofKubo = inKubo ? openKuboStorage({ ...deps, ...noReports, kubo }, options, how) : null;
  const storage = ofKubo ?? openStorage(deps, options);
  const { table, store, db } = storage;
  for (const detail of storage.damage) deps.onDamage({ what: 'block', detail });
  let isOpen = true;
  let areUnfinishedHeld = false;

  /** No attempt runs in this store, so nothing else keeps the blocks of its unfinished pins. */
  async function holdUnfinished(): Promise<void> {
    for (const page of pagesAfter<CidText>((after) => table.unfinished(after, pinPageMax)))
      for (const { id, cid } of table.findMany(page)) {
        const root = wantedCid(cid);
        if (root !== null) await holdPart(storage, root, id);
      }
    areUnfinishedHeld = true;
  }

  const old: OldStore & OldBlocks = {
    table,
    bytesOf: (key) => (isOpen ? store.bytesOf(key) : null),
    get: store.get,
    isOpen: () => isOpen,
    hasBlocksOf: (cid) =>
      table.find(cid)?.blocks !== 0 || store.has(blockKey(parseCid(cid, 'cid'))),
    isReady: () => kubo.link().state === 'up',
    remove: async (cid) => {
      await ofKubo?.keeper.unpin(parseCid(cid, 'cid'));
      const row = table.find(cid);
      if (row === null) return;
      store.endGcLease(row.id);
      await table.remove(row.id);
    },
    collect: async () => {
      if (!areUnfinishedHeld) await holdUnfinished();
      await storage.links.released();
      await collectGarbage(storage);
      await ofKubo?.reclaim(0);
    },
    close: async (isEmpty) => {
      isOpen = false;
      db.close();
      if (isEmpty && inKubo) rmSync(dir, { recursive: true });
    },
  };
  return old;
}

export async function openBackend(deps: BackendDeps, options: EmbeddedOptions) {
  const { onBackend = () => undefined } = deps;
  const loaded = options.kubo === undefined ? null : await loadKubo(options.kubo, onBackend);
  const kubo = loaded?.kubo ?? null;
  let started: PinRunner | null = null;
  const onRequeued = (): void => started?.kick();
  const withStorage = (own: LoadedKubo) => {
    const all = { ...deps, onBackend, onRequeued, kubo: own.kubo };
    return { ...own, storage: own.openKuboStorage(all, options, own.how) };
  };
  const inKubo = loaded !== null && loaded.how.engine !== 'embedded' ? withStorage(loaded) : null;
  const storage = inKubo?.storage ?? openStorage(deps, options);
  const old = openOld(deps, options, loaded);
  const sources = createSources({ kubo, isStore: inKubo !== null, old }, options.gateways ?? []);
  const onFailure = (thrown: unknown): void =>
    onBackend({ type: 'content-failure', error: String(thrown) });
  const isDown = (): boolean => inKubo !== null && inKubo.kubo.link().state !== 'up';
  const storeOf = (key: string): ServedBlocks =>
    old === null || storage.store.has(key) ? storage.store : old;

  return {
    storage,
    /** Reports a stored block that is corrupt or gone. */
    onDamage: (detail: string): void => deps.onDamage({ what: 'block', detail }),
    /** Reports that such a block was read back. A store in kubo reports that by itself. */
    onRepair: (detail: string): void => {
      if (inKubo === null) onBackend({ type: 'damage-repaired', what: 'block', detail });
    },
    /** The blocks that members may fetch from this node. */
    served: {
      bytesOf: (key) => (isDown() ? null : storeOf(key).bytesOf(key)),
      get: (key) => storeOf(key).get(key),
    } satisfies ServedBlocks,
    /** A read fetches from other members what this store can't give, whatever the cause. */
    forReads: (verifiedBlocks: VerifiedBlocks): VerifiedBlocks => ({
      ...verifiedBlocks,
      read: (key, allocate) => verifiedBlocks.read(key, allocate).catch(() => null),
    }),
    exchanges: (members: BlockExchange, requests: BlockRequests) => sources.open(members, requests),
    onRequest: sources.onRequest,
    setKubo: (link: KuboLink): void => kubo?.setLink(link),
    isStarting: (): boolean => inKubo?.kubo.link().state === 'starting',
    /** Resolves when the store can take an add. Throws `unavailable` if it is down. */
    ready: async (): Promise<void> => {
      await inKubo?.kubo.started();
      await inKubo?.storage.measure();
      await inKubo?.storage.assertDurable();
    },
    stop: async (): Promise<void> => {
      kubo?.setLink({ state: 'down', why: 'content is stopping' });
      await sources.close();
    },
    complete: (plain: ContentService, runner: PinRunner): ContentService => {
      started = runner;
      const { onPinChange } = deps;
      const service =
        inKubo === null
          ? plain
          : inKubo.withKubo(plain, { ...inKubo, runner, onPinChange, onFailure }, inKubo.how);
      if (old === null) return service;
      return withMove(service, {
        old,
        onMoved: (copies) => onBackend({ type: 'content-engine-changed', copies }),
        onFailure,
      });
    },
  };
}
