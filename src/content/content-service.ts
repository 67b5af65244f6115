/**
 * Wires up the content thread (store, pin table, host, block exchange and pin runner) and
 * implements the engine's operations. The parts start in order and stop in reverse. Tests run the
 * same service in their own thread.
 */

import { isDeepStrictEqual } from 'node:util';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { startLoop } from '#base/system/loop-registry.ts';
import { mostUseful } from '#base/system/own-addresses.ts';
import type { Provider } from '#base/wire/provider.ts';
import { onlyNetworkKey } from '#base/wire/trust/network-key.ts';
import { createAdds } from './adds.ts';
import {
  type BlockCount,
  type MemberFacts,
  noMemberFacts,
  type PinStatus,
  pinPageMax,
} from './api.ts';
import { type BackendDeps, openBackend } from './backend.ts';
import { readBlockBatch } from './block-batch.ts';
import { createAddedRoots } from './copies/added-roots.ts';
import { createChallenges } from './copies/challenges.ts';
import { createDistinctBytes } from './copies/distinct-bytes.ts';
import { createCollector, discardGcLease } from './copies/gc.ts';
import { createLeaseTable } from './copies/lease-table.ts';
import { adoptOrphans, endOrphansGcLease } from './copies/orphan-blocks.ts';
import { createPinRunner } from './copies/pin-runner.ts';
import { pinStatusOf } from './copies/pin-table.ts';
import { createPushedBlocks } from './copies/pushed-blocks.ts';
import { createSmallPins } from './copies/small-pins.ts';
import { createVerify } from './copies/verification.ts';
import { createUnrepaired, createVerifiedBlocks } from './copies/verified-blocks.ts';
import { withoutOwnAddresses } from './foreign-addresses.ts';
import { type BlockKey, blockKey, cidText, parseCid, wantedCid } from './ipld/cid-text.ts';
import { findLostPaths } from './lost-paths.ts';
import { createObjectReads } from './object-reads.ts';
import {
  createLoader,
  createSharedByReads,
  exportCar,
  listTree,
  peekFile,
  type ReadOptions,
  readBlock,
  readDagAsCar,
  readEach,
  readFile,
  readSortedPage,
} from './reads.ts';
import type { ContentService } from './service-api.ts';
import { watchStore } from './stores/embedded/store-watch.ts';
import type { EmbeddedOptions } from './stores/options.ts';
import { createBlockExchange } from './transfer/block-exchange.ts';
import { createContentHost } from './transfer/content-host.ts';
import { openHostKey } from './transfer/host-key.ts';
import { withNetwork, withoutNetwork } from './transfer/network/network-exchange.ts';
import { createNetworkService } from './transfer/network/network-service.ts';
import { createSnapshotDonor, pullSnapshot } from './transfer/snapshot-stream.ts';
import type { RefusedPeer } from './transfer/transport.ts';

/** Long, because other pins may fill a slow link. A silent provider is dropped much sooner. */
const stallMsDefault = 120_000;
/** How long an add waits for a block that its CAR left out. */
const baseTimeoutMs = 20_000;
const backoffMsMaxDefault = 300_000;
/** Gossip carries at most this many addresses per host. */
const addressesMax = 16;
/** The machine may get its address after the agent starts, and it may change at any time. */
const addressCheckMs: Ms = 5000;
const gatherMs: Ms = 50;
const storeCheckMs: Ms = 1000;

export interface ServiceDeps extends BackendDeps {
  readonly onRefused: (refused: RefusedPeer) => void;
  /** Reports how many block files a new or outdated table did not list. */
  readonly onFound: (blocks: number) => void;
  readonly members?: MemberFacts;
  /** Reports that this host's record changed. */
  readonly onMoved: (provider: Provider) => void;
}

export async function openContentService(
  deps: ServiceDeps,
  options: EmbeddedOptions,
): Promise<ContentService> {
  const backend = await openBackend(deps, options);
  const { db, files, store, links, table, generation, monoMs } = backend.storage;
  const { local, damage, places, writes } = backend.storage;
  const { onBackend = () => undefined } = deps;
  const watch = watchStore(db, options.dir, local);
  for (const detail of damage) backend.onDamage(detail);
  const found = await adoptOrphans({ db, store, files, generation, nowMs: Date.now() });
  const openedMs = monoMs();
  if (found > 0) deps.onFound(found);
  const { networkKey: given } = options;
  let keys = typeof given === 'string' ? onlyNetworkKey(given) : given;
  const stopping = new AbortController();
  const { signal } = stopping;
  let lastGcLease = 0;
  /** The GC leases of adds, exports and pushed blocks are negative, those of pins positive. */
  const newGcLease = (): number => {
    lastGcLease -= 1;
    return lastGcLease;
  };
  const collector = createCollector({ table, store, links, files, newGcLease, signal });
  const onLost = (status: PinStatus): void => {
    deps.onPinChange(status);
    collector.arrived([status.cid]); // its links may be what is damaged
    runner.kick(); // it is due again
  };
  const { onDamage, onRepair } = backend;
  const verifiedBlocks = createVerifiedBlocks({ table, store, onLost, onDamage, onRepair });
  const checking = { db, table, store, links, verifiedBlocks, onLost, onDamage, signal };

  /** A block for a member. One of the previous engine's store is verified by that member alone. */
  async function serve(key: BlockKey): Promise<Uint8Array> {
    if (!store.has(key)) return backend.served.get(key);
    const found = await verifiedBlocks.inspect(key);
    if (typeof found === 'string') throw new AgentError('not-found', `block ${key} ${found}`);
    return found;
  }

  /** Drops the holds of failed work, and deletes the blocks that nothing else needs. */
  const discard = (gcLease: number): Promise<void> => discardGcLease({ table, store }, gcLease);

  function onSilence(hosts: readonly string[]): void {
    onBackend({ type: 'content-silent', hosts });
    try {
      // The pins that failed meanwhile need not wait out their backoff.
      runner.hurry();
    } catch (thrown) {
      deps.onBackend?.({ type: 'content-failure', error: String(thrown) });
    }
  }

  const host = createContentHost(
    {
      store: { bytesOf: backend.served.bytesOf, get: serve },
      onRefused: deps.onRefused,
      onSilence,
    },
    {
      privateKey: await openHostKey(options.dir, (detail) =>
        deps.onDamage({ what: 'host-key', detail }),
      ),
      listen: options.listen,
      announce: options.announce ?? [],
      networkKeys: () => keys,
    },
  );
  let { onDemand = false } = options;
  const exchange = createBlockExchange({
    host,
    members: deps.members ?? noMemberFacts,
    isOnDemand: () => onDemand,
    monoMs,
    random: Math.random,
    // A failed round of dials changes many callers, and one record has them all.
    onCallers: () => void setTimeout(publish, gatherMs).unref(),
  });
  const { forPins, forReads } = backend.exchanges(exchange, host.requests);
  const onAbandoned = (): void => onBackend({ type: 'content-abandoned' });
  const pushed = createPushedBlocks({ store, verifiedBlocks, monoMs, newGcLease, onAbandoned });
  const leases = createLeaseTable(db);
  const smallPins = createSmallPins({
    store,
    verifiedBlocks,
    table,
    leases,
    pushed,
    watch,
    isEmbedded: local !== null,
    newGcLease,
    discard,
    onPinChange: deps.onPinChange,
  });
  const { ipfsNetwork } = options;
  const network = ipfsNetwork?.fetch ? createNetworkService(ipfsNetwork) : null;
  const permitOf = (deps.members ?? noMemberFacts).fetchPermitOf;
  const withFallback = network
    ? withNetwork({ service: network, stores: exchange, permitOf })
    : ipfsNetwork && withoutNetwork;
  const runner = createPinRunner(
    {
      table,
      store,
      links,
      verifiedBlocks,
      exchange: forPins,
      withFallback,
      pushed,
      smallPins,
      isStoreStarting: backend.isStarting,
      wallMs: Date.now,
      random: Math.random,
      onChange: deps.onPinChange,
      discard,
    },
    {
      stallMs: options.stallMs ?? stallMsDefault,
      backoffMsMax: options.backoffMsMax ?? backoffMsMaxDefault,
    },
  );
  // kubo fetches a DAG faster than it takes single blocks.
  const onPush = local === null ? null : pushed.take;
  const donor = createSnapshotDonor((to) => host.limit.throttleOf(to).sliceBytes());
  await host.start({
    handlers: exchange.handlers,
    onRequest: backend.onRequest,
    onSnapshot: donor.answer,
    onPush,
  });
  runner.kick();

  function provider(): Provider {
    const callers = exchange.callers();
    // Nobody dials an on-demand host unasked, so its record stays small.
    const isHidden = onDemand && callers.length === 0;
    const addresses = isHidden ? [] : mostUseful(host.addresses(), addressesMax);
    return { peerId: host.peerId, addresses, ...(onDemand && { onDemand }), callers };
  }

  let current = provider();

  function publish(): void {
    const last = current;
    current = provider();
    if (!isDeepStrictEqual(current, last)) deps.onMoved(current);
  }

  const stopAddressChecks = startLoop('publish-content-address', addressCheckMs, () => {
    // If the store fails, the next daily collection finds the blocks.
    pushed.expire().catch(() => undefined);
    publish();
  });
  const findUnrepaired = createUnrepaired({ table, store, verifiedBlocks, places });
  let unrepaired: string | null = null;
  let unwritable: string | null = null;
  let hasRehashed = false;
  let sending = 0;

  function signalChanges(): void {
    if (hasRehashed) onBackend({ type: 'content-rehashed' });
    hasRehashed = false;
    const defect = findUnrepaired();
    if (defect !== unrepaired) onBackend({ type: 'content-unrepaired', defect });
    unrepaired = defect;
    const error = writes.failure();
    if (error !== unwritable) onBackend({ type: 'content-unwritable', error });
    unwritable = error;
    const bytesPerSecond = host.limit.rate();
    if (bytesPerSecond !== sending) onBackend({ type: 'content-sending', bytesPerSecond });
    sending = bytesPerSecond;
  }

  // An error ends the thread, and the next thread opens what is on the disk then.
  const stopStoreChecks = startLoop('check-content-store', storeCheckMs, () => {
    try {
      watch.check();
    } catch (thrown) {
      onDamage(asAgentError(thrown).message);
      throw thrown;
    }
    signalChanges();
  });

  const onRehash = (): void => {
    hasRehashed = true;
  };
  const reading = {
    store,
    verifiedBlocks: backend.forReads(verifiedBlocks),
    exchange: forReads,
    ...createSharedByReads(),
  };
  const addedRoots = createAddedRoots();

  function pin(cids: readonly CidText[]): void {
    const texts = cids.map((cid) => cidText(parseCid(cid, 'cid')));
    runner.pin(texts);
    collector.arrived(texts);
  }

  const adds = createAdds({
    leases,
    fetch: (cid) => {
      table.retry(cid);
      pin([cid]);
    },
    store,
    links,
    verifiedBlocks,
    table,
    runner,
    smallPins,
    addedRoots,
    host,
    watch,
    signal,
    newGcLease,
    discard,
    ready: backend.ready,
    connect: exchange.connect,
    loaderOf: (root) => createLoader(reading, root, { timeoutMs: baseTimeoutMs, signal }),
    onPinChange: deps.onPinChange,
  });
  /** Exports under way: they hold the blocks of every pin that is removed meanwhile. */
  const exporting = new Set<number>();
  let collecting: Promise<BlockCount> | null = null;

  async function unpin(cid: CidText): Promise<void> {
    const text = cidText(parseCid(cid, 'cid'));
    addedRoots.assertUnclaimed(text);
    await runner.exclusively(text, async () => {
      const row = table.find(text);
      if (row === null) return;
      for (const gcLease of exporting) table.holdBlocks(row.id, gcLease);
      store.endGcLease(row.id);
      runner.holes.forget(text);
      collector.leaving(row);
      await Promise.all([table.remove(row.id), db.soon(() => leases.remove([text]))]);
    });
  }

  async function* exportPins(
    cids: readonly CidText[],
    read: ReadOptions,
  ): AsyncGenerator<Uint8Array> {
    const gcLease = newGcLease();
    exporting.add(gcLease);
    try {
      yield* exportCar(reading, cids, read);
    } finally {
      exporting.delete(gcLease);
      store.endGcLease(gcLease);
    }
  }

  async function collect(spared: readonly CidText[] = []): Promise<BlockCount> {
    watch.check();
    endOrphansGcLease(db, { nowMs: Date.now(), upMs: monoMs() - openedMs });
    collecting ??= collector.collect(spared).finally(() => {
      collecting = null;
    });
    return collecting;
  }

  const pinsOf: ContentService['pinsOf'] = (cids) =>
    table.findMany(cids).map((row) => {
      const { cid } = row;
      if (row.state === 'pinned') return pinStatusOf(row);
      return { ...pinStatusOf(row), ...runner.progressOf(cid), ...runner.holes.statusOf(cid) };
    });

  const service: ContentService = {
    provider,
    setKubo: backend.setKubo,
    setProviders: (all) => {
      const providers = withoutOwnAddresses(all, [...options.listen, ...host.addresses()]);
      host.setMembers(providers);
      if (exchange.setProviders(providers)) runner.hurry();
    },
    setOnDemand: (is) => {
      onDemand = is;
      publish();
    },
    setSendLimit: host.limit.set,
    takeSendTurn: host.limit.turnsFor,
    offerSnapshot: donor.offer,
    pullSnapshot: (pull) =>
      pullSnapshot(pull, { ask: host.requests.ask, connect: exchange.connect, signal }),
    setNetworkKeys: (next) => {
      keys = next;
    },
    ...adds,
    unclaimAdded: addedRoots.unclaim,
    block: (where, read) => readBlock({ ...reading, table }, where, read),
    cat: (where, read) => readFile(reading, where, read),
    peek: (where, read) => peekFile(reading, where, read),
    catEach: (files, read) => readEach(reading, files, read),
    blockBatch: (wanted, read) => readBlockBatch(reading, wanted, read),
    car: (cid, read) => readDagAsCar(reading, cid, read),
    ls: (where, read, onPage) => listTree(reading, where, read, onPage),
    sortedPage: (folder, order, read) =>
      readSortedPage({ ...reading, table, local }, folder, order, { ...read, signal }),
    ...createObjectReads({ ...reading, local, signal }),
    exportCar: exportPins,
    pin,
    leases: leases.open,
    endLeases: leases.remove,
    endLeasesOfAdds: leases.removeOfAdds,
    pinPushed: (cids, asked) => smallPins.pinPushed(cids).then(() => pinsOf(asked)),
    unpin,
    pins: (after = null, limit = pinPageMax) => table.page(after, limit),
    pinsOf,
    looseRoots: collector.looseRoots,
    abandoned: (cids) =>
      cids.filter((cid) => {
        const root = wantedCid(cid);
        if (root === null) return false;
        const key = blockKey(root);
        const isHeld = store.busy(key) || table.refers(key);
        return store.has(key) && !isHeld && table.find(cid) === null;
      }),
    sizesOf: table.sizesOf,
    distinctBytes: createDistinctBytes(links, table),
    retry: (cid) => {
      const copies = table.retry(cid);
      runner.kick();
      return copies;
    },
    reclaim: async () => ({ leftInKubo: false }),
    ...createChallenges(checking),
    verify: createVerify({ ...checking, onRehash }),
    lostPaths: (cid, withinMs) =>
      findLostPaths({ ...reading, verifiedBlocks, links, signal }, cid, withinMs),
    beginPass: (pass) => void links.stampOf(pass),
    collectGarbage: collect,
    usage: () => {
      const { bytes, blocks } = store.totals();
      return { bytesStored: bytes, bytesFree: store.bytesFree(), blocks };
    },
    stop: async () => {
      stopAddressChecks();
      stopStoreChecks();
      stopping.abort(new AgentError('stopped', 'content is stopping'));
      reading.sortedFolders.forget();
      donor.close();
      exchange.stop();
      await backend.stop();
      await runner.stop();
      await network?.stop();
      await host.stop();
      // A table that has failed takes no flush, and is closed all the same.
      await Promise.allSettled([store.settle(0)]);
      db.close();
      watch.close();
    },
  };
  return backend.complete(service, runner);
}
