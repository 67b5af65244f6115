/**
 * The mirror's changes to ipfs-cluster, one pin at a time. The service has no conditional write: a
 * new pin replaces the old one, whoever created it. So each change reads the pin just beforehand
 * and leaves it alone if someone else has made or changed it meanwhile.
 */

import { isDeepStrictEqual } from 'node:util';
import { LRUCache } from 'lru-cache';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { isOver } from '#cluster/catalog/fleet/apply-operations.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Node } from '#cluster/node/node.ts';
import {
  allocatablePeers,
  allocation,
  type ClusterAllocation,
  failedPins,
  isOurs,
  isPinnedEverywhere,
  markName,
  pin,
  recover,
  repin,
  unpin,
} from '#daemons/cluster/rest.ts';
import type { DaemonClient, Endpoint } from '#daemons/daemon-client.ts';
import { hasBlock, importCar } from '#daemons/kubo/import-car.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { rewrittenMark } from '#replication/adoption/removal-rules.ts';
import { writtenAtMsOf } from '#replication/adoption/their-pins.ts';
import type { CopyProofs } from './copy-proofs.ts';
import type { MirrorCapacity } from './mirror-capacity.ts';
import { dropsPeer, isNowhere, narrows, type Wanted, wantedOf } from './mirrored-pin.ts';
import { movingPin, reallocate } from './reallocate.ts';
import type { Sightings } from './sightings.ts';

const changeMsMax: Ms = 30_000;
/** How long an import may make no progress. Its total time is not limited. */
const importSilentMsMax: Ms = 600_000;
const broughtMax = 10_000;
const addedMax = 10_000;

export type MirrorNode = Pick<Node, 'self' | 'stores' | 'directory' | 'replica'>;

/** The service to change, and the node whose catalog and right to act justify the changes. */
export interface MirrorTarget {
  readonly client: DaemonClient;
  readonly node: MirrorNode;
}

export interface MirrorChangesDeps {
  readonly daemons: () => Daemons;
  readonly record: () => FederationRecord | null;
  readonly car: (cid: CidText) => AsyncIterable<Uint8Array>;
  /** The holders' engines then put the blocks into their kubos, so the leader need not. */
  readonly kuboIsStore?: boolean;
  /** Lets every node note its users' kubo pin of a CID, which the change may remove. */
  readonly announceChange: (cid: string) => Promise<void>;
  readonly capacity: Pick<MirrorCapacity, 'lacking'>;
  readonly proofs: Pick<CopyProofs, 'prove'>;
  /** Gets each entry that is read from the service. */
  readonly sightings?: Pick<Sightings, 'recorder'> | undefined;
  readonly wallMs: () => Ms;
  readonly event: EmitEvent;
}

export async function isPausedAt({ stores }: Pick<Node, 'stores'>, wallMs: Ms): Promise<boolean> {
  const { pause } = (await stores.catalog.query('operations', {})).value;
  return pause !== null && !isOver(pause.expiresAtMs, wallMs);
}

export type MirrorChanges = ReturnType<typeof createMirrorChanges>;

export function createMirrorChanges(deps: MirrorChangesDeps, stop: AbortSignal) {
  const ask = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    withDeadline(changeMsMax, 'ipfs-cluster', work, stop);

  const isPaused = (node: Pick<Node, 'stores'>): Promise<boolean> =>
    isPausedAt(node, deps.wallMs());

  const mayChange = async (node: Pick<Node, 'stores' | 'replica'>): Promise<boolean> =>
    !(await isPaused(node)) && !stop.aborted && node.replica.mayAct() !== null;

  async function readPin({ client }: MirrorTarget, cid: string): Promise<ClusterAllocation | null> {
    const record = deps.sightings?.recorder();
    const entry = await ask((signal) => allocation(client, cid, signal));
    if (entry !== null) record?.(entry);
    return entry;
  }

  /** Asked just before a write. A user may have changed the entry during any wait before it. */
  const mayReplace = async (to: MirrorTarget, known: ClusterAllocation): Promise<boolean> =>
    isDeepStrictEqual(await readPin(to, known.cid), known) && mayChange(to.node);

  /** Returns the entry that it has written, if any. */
  async function post(to: MirrorTarget, wanted: Wanted): Promise<ClusterAllocation | null> {
    const { client, node } = to;
    const now = await readPin(to, wanted.cid);
    if ((now !== null && !isOurs(now)) || !(await mayChange(node))) return null;
    return ask((signal) => pin(client, wanted, signal));
  }

  /** The entry to write now in place of `old`. A user's entry stays a user's. */
  function withMark(entry: ClusterAllocation, old: ClusterAllocation): ClusterAllocation {
    const mark = isOurs(old) ? 'pin' : rewrittenMark(deps.wallMs());
    return { ...entry, metadata: { ...entry.metadata, [markName]: mark } };
  }

  const emitPinned = ({ cid, min, peers }: Wanted): void =>
    deps.event('cluster-pin', { cid, min, peers });

  /** The pin as the catalog has it now; null if it should no longer be mirrored. */
  async function newest(
    { stores, directory }: Pick<Node, 'stores' | 'directory'>,
    cid: string,
  ): Promise<(Wanted & Pick<PinRecord, 'version'>) | null> {
    const { value } = await stores.catalog.query('pins.get', { cid });
    const record = deps.record();
    if (value === null || record === null) return null;
    const wanted = wantedOf(value, record, directory.isMember);
    return wanted && { ...wanted, version: value.version };
  }

  const isProved = ({ node }: MirrorTarget, cid: CidText): Promise<boolean> =>
    deps.proofs.prove(async () => (await node.stores.catalog.query('pins.get', { cid })).value);

  /** The service would substitute any other for a peer that is down or whose kubo is full. */
  async function allocatable(
    { client }: MirrorTarget,
    peers: readonly string[],
  ): Promise<string[]> {
    if (peers.length === 0) return [];
    const there = await ask((signal) => allocatablePeers(client, signal));
    return peers.filter((peer) => there.has(peer));
  }

  const mayMove = async (
    to: MirrorTarget,
    known: ClusterAllocation,
    { cid, peers }: Wanted,
  ): Promise<boolean> =>
    (await allocatable(to, peers)).length === peers.length &&
    (!narrows(known, peers) || (await isProved(to, cid)));

  const kuboNow = (): Endpoint | null => deps.daemons().one('ipfs').endpoint();

  const fill = (kubo: Endpoint, cid: CidText): Promise<number> =>
    withDeadline(
      importSilentMsMax,
      `moving ${cid} into kubo`,
      (signal, goesOn) => importCar(kubo, deps.car(cid), signal, goesOn),
      stop,
    );

  /** Pins whose blocks are all in kubo, but that the service has not accepted. */
  const brought = new LRUCache<CidText, true>({ max: broughtMax });

  /**
   * Imports the blocks once, unless they are lost, because the service may refuse a pin for days.
   */
  async function bring(kubo: Endpoint, cid: CidText): Promise<void> {
    if (brought.has(cid) && (await ask((signal) => hasBlock(kubo, cid, signal)))) return;
    await fill(kubo, cid);
    brought.set(cid, true);
  }

  const added = new LRUCache<string, { version: LogIndex; writtenAtMs: Ms }>({ max: addedMax });

  /** The version of our pin for which `add` has lately made this entry; 0 if it has not. */
  function addedFor(entry: ClusterAllocation): LogIndex {
    const known = added.get(entry.cid);
    return known?.writtenAtMs === writtenAtMsOf(entry) ? known.version : 0;
  }

  /**
   * Adds a pin that ipfs-cluster lacks, after importing its blocks into the local kubo. Returns the
   * entry that it has written, if any.
   */
  async function add(to: MirrorTarget, cid: CidText): Promise<ClusterAllocation | null> {
    // The pin may have been added after the list was read.
    if ((await readPin(to, cid)) !== null) return null;
    const kubo = kuboNow();
    if (kubo !== null && !deps.kuboIsStore) await bring(kubo, cid);
    await deps.announceChange(cid);
    // Read the pin again, because the import may have taken hours.
    const wanted = await newest(to.node, cid);
    if (wanted === null || isNowhere(wanted)) return null;
    // A peer without a metric can't be allocated yet. A later move adds it.
    const peers = await allocatable(to, wanted.peers);
    const { length } = peers;
    const first =
      length < wanted.peers.length ? { ...wanted, min: length, max: length, peers } : wanted;
    if (isNowhere(first)) return null;
    const written = await post(to, first);
    brought.delete(cid);
    if (written === null) return null;
    added.set(cid, { version: wanted.version, writtenAtMs: writtenAtMsOf(written) });
    emitPinned(first);
    return written;
  }

  /**
   * Makes a shared entry again that the service has lost, on those of `wanted` that it can
   * allocate. Returns the entry as the service has it then, or null if it can't be made now.
   */
  async function pinAgain(
    to: MirrorTarget,
    wanted: readonly string[],
    entryOn: (peers: readonly string[]) => ClusterAllocation,
  ): Promise<ClusterAllocation | null> {
    const { client, node } = to;
    const peers = await allocatable(to, wanted);
    if (peers.length === 0 && wanted.length > 0) return null;
    const entry = entryOn(peers);
    await deps.announceChange(entry.cid);
    if ((await readPin(to, entry.cid)) !== null || !(await mayChange(node))) return null;
    // The service would give a new pin as many peers as its maximum allows.
    if (peers.length > 0)
      await ask((signal) => repin(client, movingPin(entry, peers.length), peers, signal));
    return ask((signal) => repin(client, withMark(entry, entry), peers, signal));
  }

  /** Leaves the pin on exactly these peers, marked as moving. Returns whether it did. */
  async function setPeers(
    to: MirrorTarget,
    known: ClusterAllocation,
    wanted: Wanted,
    options: ClusterAllocation = known,
  ): Promise<boolean> {
    const { client } = to;
    const { peers } = wanted;
    const moving = movingPin(options, peers.length);
    const mayWrite = (): Promise<boolean> => mayReplace(to, known);
    if (!(await mayWrite())) return false;
    if (dropsPeer(known, wanted))
      return ask((signal) => reallocate(client, { moving, peers, mayWrite }, signal));
    // The service adds peers only up to the minimum.
    await ask((signal) => repin(client, moving, peers, signal));
    return true;
  }

  /** Removes what interrupted moves have left. No move may be running. */
  async function removePlaceholders(
    { client, node }: MirrorTarget,
    cids: readonly string[],
  ): Promise<void> {
    for (const cid of cids)
      if (await mayChange(node)) await ask((signal) => unpin(client, cid, signal));
  }

  /** Changes the peers or the replication factor of one of the mirror's pins. */
  async function move(to: MirrorTarget, wanted: Wanted, known: ClusterAllocation): Promise<void> {
    if (!(await mayMove(to, known, wanted))) return;
    await deps.announceChange(wanted.cid);
    if (dropsPeer(known, wanted) && !(await setPeers(to, known, wanted))) return;
    if (await post(to, wanted)) emitPinned(wanted);
  }

  /** Unpins only a pin that the mirror created and that has a tombstone. Returns whether it did. */
  async function remove(to: MirrorTarget, cid: string): Promise<boolean> {
    const { value } = await to.node.stores.catalog.query('tombstones.get', { cid });
    return value !== null && unpinOwn(to, cid);
  }

  /** Unpins a pin of the mirror's whose holders have no service. Returns whether it did. */
  async function withdraw(to: MirrorTarget, cid: CidText): Promise<boolean> {
    if (!(await isProved(to, cid))) return false;
    const wanted = await newest(to.node, cid);
    return wanted !== null && isNowhere(wanted) && unpinOwn(to, cid);
  }

  async function unpinOwn(to: MirrorTarget, cid: string): Promise<boolean> {
    const { client, node } = to;
    await deps.announceChange(cid);
    const now = await readPin(to, cid);
    if (now === null || !isOurs(now) || !(await mayChange(node))) return false;
    await ask((signal) => unpin(client, cid, signal));
    deps.event('cluster-unpin', { cid });
    return true;
  }

  /**
   * Gives a shared pin the options of `shown`, and moves it as `move` says unless that is null.
   * Returns the pin as the service has it then, or null if it can't be changed now.
   */
  async function rewrite(
    to: MirrorTarget,
    known: ClusterAllocation,
    shown: ClusterAllocation,
    move: Wanted | null,
  ): Promise<ClusterAllocation | null> {
    const { client, node } = to;
    if (move !== null && !(await mayMove(to, known, move))) return null;
    await deps.announceChange(known.cid);
    if (move !== null && !(await setPeers(to, known, move, withMark(shown, known)))) return null;
    if (!(await (move === null ? mayReplace(to, known) : mayChange(node)))) return null;
    const marked = withMark(shown, known);
    const written = await ask((signal) => repin(client, marked, move?.peers ?? [], signal));
    const min = shown.replication_factor_min;
    deps.event('cluster-pin', { cid: known.cid, min, peers: written.allocations ?? [] });
    return written;
  }

  /** Unpins this entry, whoever made it, and no later one. Returns whether it did. */
  async function unpinShared(to: MirrorTarget, known: ClusterAllocation): Promise<boolean> {
    const { cid } = known;
    await deps.announceChange(cid);
    if (!(await mayReplace(to, known))) return false;
    await ask((signal) => unpin(to.client, cid, signal));
    deps.event('cluster-unpin', { cid });
    return true;
  }

  /** Unpins the mirror's twin of a pin, once the peers of that pin have it in their kubos. */
  const removeTwin = async (
    to: MirrorTarget,
    twin: ClusterAllocation,
    kept: ClusterAllocation,
  ): Promise<boolean> =>
    (await ask((signal) => isPinnedEverywhere(to.client, kept.cid, signal))) &&
    unpinShared(to, twin);

  const failed = ({ client }: MirrorTarget, withLost: boolean): Promise<string[]> =>
    ask((signal) => failedPins(client, signal, withLost));

  /** For a pin that a peer could not fetch: imports its blocks again if kubo has lost them. */
  async function refill({ client, node }: MirrorTarget, cid: CidText): Promise<void> {
    const kubo = kuboNow();
    const wanted = await newest(node, cid);
    if (kubo === null || wanted === null || isNowhere(wanted) || !(await mayChange(node))) return;
    if (await ask((signal) => hasBlock(kubo, cid, signal))) return;
    if (deps.capacity.lacking(wanted, [node.self]) !== null) return;
    await fill(kubo, cid);
    if (!(await mayChange(node))) return;
    await ask((signal) => recover(client, cid, signal));
    deps.event('cluster-refill', { cid });
  }

  return {
    isPaused,
    readPin,
    add,
    addedFor,
    pinAgain,
    move,
    remove,
    withdraw,
    rewrite,
    unpinShared,
    removeTwin,
    removePlaceholders,
    failed,
    refill,
  };
}

/** Peers try by themselves every 12 minutes. */
const everyMs: Ms = 20_000;
const lostEveryMs: Ms = 300_000;

interface Reimports {
  /** Starts a sequential pass over the failed pins in the background, if one is due. */
  trigger(to: MirrorTarget): void;
  ended(): Promise<void>;
}

/**
 * Imports blocks again for pins that an ipfs-cluster peer gave up. Content allocated only to other
 * peers is unpinned in the leader's kubo, whose garbage collection may remove it before they have
 * fetched it. A local pin would not help, because ipfs-cluster unpins on each peer what is
 * allocated only to others. So the current leader imports what is gone.
 */
export function createReimports(
  change: Pick<MirrorChanges, 'failed' | 'refill'>,
  deps: { readonly nowMs: () => Ms; readonly onFailure: (error: unknown) => void },
): Reimports {
  let dueMs = Number.NEGATIVE_INFINITY;
  let lostDueMs = Number.NEGATIVE_INFINITY;
  let running: Promise<void> | null = null;

  async function pass(to: MirrorTarget): Promise<void> {
    const withLost = deps.nowMs() >= lostDueMs;
    if (withLost) lostDueMs = deps.nowMs() + lostEveryMs;
    for (const cid of await change.failed(to, withLost))
      await change.refill(to, cid).catch(deps.onFailure);
  }

  return {
    trigger: (to) => {
      if (running !== null || deps.nowMs() < dueMs) return;
      running = pass(to)
        .catch(deps.onFailure)
        .finally(() => {
          running = null;
          dueMs = deps.nowMs() + everyMs;
        });
    },
    ended: async () => {
      await running;
    },
  };
}
