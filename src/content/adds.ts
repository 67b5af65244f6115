/**
 * Imports files and CARs into the store, and pins their roots here. Blocks go to the other holders
 * as they are cut. A failed import leaves no block behind on this node.
 */

import type { CID } from 'multiformats/cid';
import { present } from '#base/assert.ts';
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { ContentEngine, CopyTo, LeasedDag, PinStatus, SmallFile, StoredItem } from './api.ts';
import type { AddedRoots } from './copies/added-roots.ts';
import { completeNewPin, completePin } from './copies/complete-pin.ts';
import { type DagTrace, traceAndRecord } from './copies/dag-trace.ts';
import type { LeaseTable } from './copies/lease-table.ts';
import { firstLostBlock } from './copies/lost-block.ts';
import type { PinRunner } from './copies/pin-runner.ts';
import { type PinRow, type PinTable, pinStatusOf } from './copies/pin-table.ts';
import type { SmallPins } from './copies/small-pins.ts';
import type { VerifiedBlocks } from './copies/verified-blocks.ts';
import type { BlockLoader, Supply } from './ipld/car-file.ts';
import { readWholeCar } from './ipld/car-import.ts';
import {
  type BlockKey,
  blockKey,
  cidOfKey,
  cidText,
  matchesKey,
  parseCid,
} from './ipld/cid-text.ts';
import type { PutBlock } from './ipld/file-nodes.ts';
import { type ImportProfile, isOneRawBlock } from './ipld/import-profile.ts';
import { type Imported, importSmallFile, importUnixfs } from './ipld/unixfs-import.ts';
import type { BlockLinks } from './stores/block-links.ts';
import type { BlockStore } from './stores/block-store.ts';
import type { Row } from './stores/embedded/block-rows.ts';
import type { StoreWatch } from './stores/embedded/store-watch.ts';
import type { NodeId } from './stores/node-id.ts';
import type { ContentHost } from './transfer/content-host.ts';
import { smallFileAdd } from './transfer/transport.ts';

export interface Adds extends Pick<ContentEngine, 'add' | 'addCar' | 'prepare'> {
  addSmall(file: SmallFile, profile?: ImportProfile, copyTo?: CopyTo): Promise<StoredItem>;
}

export interface AddsDeps {
  readonly store: BlockStore;
  readonly links: BlockLinks;
  readonly verifiedBlocks: VerifiedBlocks;
  readonly table: PinTable;
  readonly leases: LeaseTable;
  readonly runner: PinRunner;
  /** Has the runner fetch what a pin lacks. */
  readonly fetch: (cid: CidText) => void;
  readonly smallPins: SmallPins;
  readonly addedRoots: AddedRoots;
  readonly host: Pick<ContentHost, 'push'>;
  readonly watch: StoreWatch;
  readonly signal: AbortSignal;
  /** Resolves when the store can take blocks. */
  readonly ready: () => Promise<void>;
  /** Dials those of these members that are not connected. */
  readonly connect: (hosts: CopyTo) => void;
  /** Loads the blocks of a pin from other nodes. */
  readonly loaderOf: (root: CID) => BlockLoader;
  readonly newGcLease: () => number;
  readonly discard: (gcLease: number) => Promise<void>;
  /** `canWait`: whoever waits for this copy gets its status as an answer. */
  readonly onPinChange: (status: PinStatus, canWait?: boolean) => void;
}

/** How an add has stored its blocks: under which lease, and without reading which whole nodes. */
interface Stored {
  readonly gcLease: number;
  readonly skipped?: Set<NodeId>;
  /** Blocks that it has hashed and stored, and that need not be read back for their links. */
  readonly given?: ReadonlyMap<BlockKey, Uint8Array>;
  /** The lease that a new pin gets. @default that of an add */
  readonly lease?: LeasedDag['lease'];
}

const queuedStatus = (cid: CidText): PinStatus => ({
  cid,
  state: 'queued',
  sinceMs: Date.now(),
  attempts: 0,
  bytesDone: 0,
  bytesTotal: null,
  blocks: 0,
  lastError: null,
});

export function createAdds(deps: AddsDeps): Adds {
  const { store, links, verifiedBlocks, table, leases, runner, addedRoots, host, watch, signal } =
    deps;

  /** Claims and pins roots whose blocks are stored and held. If that fails, none stays claimed. */
  async function pinStored(roots: readonly CID[], how: Stored): Promise<StoredItem[]> {
    watch.checkOpenFiles();
    const cids = roots.map(cidText);
    for (const cid of cids) addedRoots.claim(cid);
    try {
      const items: StoredItem[] = [];
      for (const root of roots) items.push(await pinRoot(root, how));
      return items;
    } catch (thrown) {
      addedRoots.unclaim(cids);
      throw thrown;
    }
  }

  async function finishPin(id: number, trace: DagTrace): Promise<PinRow> {
    await completePin(deps, id, trace, Date.now());
    store.endGcLease(id);
    return present(table.find(cidText(trace.root)), 'the pin just made');
  }

  async function pinNew(trace: DagTrace, putLease: () => void): Promise<PinRow> {
    const made = await completeNewPin(deps, trace, Date.now(), putLease);
    if (made !== null) return made;
    putLease();
    const { id } = present(table.ensure([cidText(trace.root)], Date.now())[0], 'the new pin');
    return finishPin(id, trace).catch(async (thrown: unknown) => {
      await table.remove(id);
      throw thrown;
    });
  }

  /** Returns the pin, and whether it is new. */
  async function pinTraced(
    trace: DagTrace,
    { lease }: Stored,
  ): Promise<{ row: PinRow; isNew: boolean }> {
    const cid = cidText(trace.root);
    const known = table.find(cid);
    const isNew = known === null;
    if (known?.state === 'pinned') return { row: known, isNew };
    // If the process ends before the add's entry, only the lease lets this copy go.
    const putLease = (): void => (lease ? leases.put(cid, lease, false) : leases.putForAdds([cid]));
    const row = await (isNew ? pinNew(trace, putLease) : finishPin(known.id, trace));
    runner.holes.forget(cid);
    deps.onPinChange(pinStatusOf(row), isNew && lease !== undefined);
    return { row, isNew };
  }

  async function pinRoot(root: CID, how: Stored): Promise<StoredItem> {
    const cid = cidText(root);
    const read = async (key: BlockKey) => how.given?.get(key) ?? verifiedBlocks.read(key);
    const reading = { links, store, verifiedBlocks: { read } };
    const { row, isNew } = await traceAndRecord(reading, root, { ...how, signal }, (trace) =>
      runner.exclusively(cid, () => pinTraced(trace, how)),
    );
    const given = root.version === 0 && { given: root.toString() };
    return { cid, ...given, bytes: row.bytesDone, blocks: row.blocks, files: 0, isNew };
  }

  /** Stores the blocks of an add, and sends those that are new here to the other holders. */
  function putterOf(gcLease: number, copyTo: CopyTo): PutBlock {
    const add = -gcLease % 2 ** 32;
    deps.connect(copyTo);
    return async (cid, bytes) => {
      const key = blockKey(cid);
      const peers = copyTo.length === 0 || store.has(key) ? [] : copyTo;
      const pushes = peers.map((peer) => host.push(peer, add, cid, bytes));
      await Promise.all([verifiedBlocks.put(gcLease, key, bytes), ...pushes]);
    };
  }

  /** Makes an import durable, and pins its root. */
  async function pinImported(gcLease: number, { root, ...sizes }: Imported): Promise<StoredItem> {
    await store.flush(gcLease);
    const [item] = await pinStored([root], { gcLease });
    return { ...present(item, 'the added root'), ...sizes };
  }

  const add: Adds['add'] = (entries, onProgress, profile, copyTo = []) =>
    holding(async (gcLease) => {
      const put = putterOf(gcLease, copyTo);
      return pinImported(gcLease, await importUnixfs(put, entries, onProgress, profile));
    });

  const addSmall: Adds['addSmall'] = async (file, profile, copyTo = []) => {
    const { bytes } = file;
    if (!isOneRawBlock(bytes.length, profile))
      return holding(async (gcLease) => {
        const put = putterOf(gcLease, copyTo);
        return pinImported(gcLease, await importSmallFile(put, file, profile));
      });
    const imported = await importSmallFile(async () => undefined, file, profile);
    const { root } = imported;
    const cid = cidText(root);
    const key = blockKey(root);
    deps.connect(copyTo);
    if (!store.has(key))
      await Promise.all(copyTo.map((peer) => host.push(peer, smallFileAdd, root, bytes)));
    addedRoots.claim(cid);
    if (await deps.smallPins.pin({ cid, key, bytes, awaitsEntry: true }))
      return { cid, bytes: bytes.length, blocks: 1, files: 1, isNew: true };
    addedRoots.unclaim([cid]);
    await deps.smallPins.underWay(cid);
    return holding(async (gcLease) => {
      await verifiedBlocks.put(gcLease, key, bytes);
      return pinImported(gcLease, imported);
    });
  };

  /** Makes sure that a block of `base` is here and intact. Its holders need no push. */
  function supplierOf(
    { gcLease, skipped }: Required<Pick<Stored, 'gcLease' | 'skipped'>>,
    base: CID,
  ): Supply {
    const load = deps.loaderOf(base);
    return {
      block: async (cid) => {
        const key = blockKey(cid);
        store.hold(gcLease, key);
        const node = links.find(cid, key);
        if (node !== null && links.isWhole(node)) {
          skipped.add(node.id);
          return 'whole';
        }
        if ((await verifiedBlocks.read(key)) === null)
          await verifiedBlocks.put(gcLease, key, await load(cid));
        return 'stored';
      },
      withoutWhole: (below) => {
        const whole = links.findWhole(below);
        store.holdNodes(gcLease, whole.values());
        for (const { id } of whole.values()) skipped.add(id);
        return below.filter((link) => !whole.has(link));
      },
    };
  }

  const addCar: Adds['addCar'] = (car, onProgress, copyTo = [], base = undefined) =>
    holding(async (gcLease) => {
      const put = putterOf(gcLease, copyTo);
      let done = 0;
      const keep = async (key: BlockKey, bytes: Uint8Array): Promise<void> => {
        await put(cidOfKey(key), bytes);
        done += bytes.length;
        onProgress(done);
      };
      const how = { gcLease, skipped: new Set<NodeId>() };
      const supply = base === undefined ? undefined : supplierOf(how, parseCid(base, 'base'));
      const roots = await readWholeCar(car, keep, store.get, supply);
      await store.flush(gcLease);
      return pinStored(roots, how);
    });

  async function putChecked(gcLease: number, block: LeasedDag['blocks'][number]): Promise<Row> {
    const key = blockKey(parseCid(block.cid, 'cid'));
    if (!(await matchesKey(key, block.bytes)))
      throw new AgentError('bad-request', `block ${block.cid} does not match its hash`);
    await verifiedBlocks.put(gcLease, key, block.bytes);
    return [key, block.bytes];
  }

  /**
   * Pins the root if all its blocks are here, and returns whether that made a new pin. Nobody has
   * hashed the blocks that are not whole.
   */
  async function pinIfStored(root: CID, how: Stored): Promise<boolean> {
    const node = links.find(root, blockKey(root));
    if (node === null) return false;
    // The trace would hash a doubted pin up to that block, for longer than an editor waits.
    if (table.anyLostBlock() !== null && (await firstLostBlock(deps, root, signal))) return false;
    try {
      return (await pinRoot(root, { ...how, skipped: new Set([node.id]) })).isNew === true;
    } catch (thrown) {
      if (thrown instanceof AgentError && thrown.code === 'not-found') return false;
      throw thrown;
    }
  }

  /** The pin begins anew, because its failures say nothing of an attempt without the holes. */
  const allowHoles = (cid: CidText, holes: readonly CidText[]): Promise<void> =>
    runner.exclusively(cid, async () => {
      const row = table.find(cid);
      if (row?.state === 'pinned') return;
      runner.holes.allow(cid, holes);
      if (row !== null) table.update(row.id, { ...queuedStatus(cid), nextTryMs: 0 });
    });

  const prepare: Adds['prepare'] = ({ cid: text, blocks, lease, more, holes }) =>
    holding(async (gcLease) => {
      const root = parseCid(text, 'cid');
      const cid = cidText(root);
      const given = new Map(await Promise.all(blocks.map((block) => putChecked(gcLease, block))));
      if (blocks.length > 0) await store.flush(gcLease);
      watch.checkOpenFiles();
      const known = table.find(cid);
      if (known !== null) leases.put(cid, lease, true);
      const isWorthTrying = known === null ? !more : known.state !== 'pinned' && blocks.length > 0;
      const isLeased = isWorthTrying && (await pinIfStored(root, { gcLease, given, lease }));
      const row = table.find(cid);
      // The commit that completes a new pin syncs its lease too.
      if (known === null && !isLeased) leases.put(cid, lease, row !== null);
      if (more && known === null) return queuedStatus(cid);
      if (row?.state === 'pinned') return pinStatusOf(row);
      if (holes && !runner.holes.has(cid, holes)) await allowHoles(cid, holes);
      deps.fetch(cid);
      const status = pinStatusOf(present(table.find(cid), 'the prepared pin'));
      return { ...status, ...runner.holes.statusOf(cid) };
    });

  /** Runs an import under a GC lease of its own. If it fails, its blocks are discarded. */
  async function holding<T>(work: (gcLease: number) => Promise<T>): Promise<T> {
    await deps.ready();
    const gcLease = deps.newGcLease();
    try {
      const result = await work(gcLease);
      store.endGcLease(gcLease);
      return result;
    } catch (thrown) {
      watch.check(); // if the store is gone, that is the cause
      await deps.discard(gcLease);
      throw thrown;
    }
  }

  return { add, addSmall, addCar, prepare };
}
