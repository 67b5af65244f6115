/**
 * What the mirror changes in ipfs-cluster, one pin at a time. The service takes whatever pin it is
 * given and forgets the one before, whoever made it: it knows no "only if there is none". So each
 * change looks at the pin as it is now, right before, and leaves alone what is somebody else's.
 */
import type { CidText, Ms } from '../../base/brand.ts';
import { isOver } from '../../catalog/apply-operations.ts';
import type { FederationRecord } from '../../catalog/query-federation.ts';
import type { OperationRecords } from '../../catalog/query-operations.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { Endpoint } from '../../daemons/api.ts';
import {
  allocatablePeers,
  allocation,
  type ClusterAllocation,
  failedPins,
  isOurs,
  pin,
  recover,
  unpin,
} from '../../daemons/cluster/rest.ts';
import type { DaemonClient } from '../../daemons/daemon-client.ts';
import { hasBlock, importCar } from '../../daemons/kubo/import-car.ts';
import type { Daemons } from '../../daemons/local-daemons.ts';
import type { Node } from '../../node/node.ts';
import { withDeadline } from '../../system/deadline.ts';
import type { EmitEvent } from '../../wire/event.ts';
import type { MirrorCapacity } from './mirror-capacity.ts';
import { mustForget, type Wanted, wantedOf } from './mirrored-pin.ts';

const changeMsMax: Ms = 30_000;
/** How long kubo may take none of a pin's blocks; all of them take as long as they need. */
const importSilentMsMax: Ms = 600_000;
const broughtMax = 10_000;

/** Where changes go, and the node whose catalog and right to act they rest on. */
export interface Target {
  readonly client: DaemonClient;
  readonly node: Node;
}

export interface MirrorChangesDeps {
  readonly daemons: () => Daemons;
  readonly record: () => FederationRecord | null;
  readonly car: (cid: CidText) => AsyncIterable<Uint8Array>;
  readonly room: Pick<MirrorCapacity, 'lacking'>;
  readonly wallMs: () => Ms;
  readonly event: EmitEvent;
}

export type MirrorChanges = ReturnType<typeof createMirrorChanges>;

export function createMirrorChanges(deps: MirrorChangesDeps, stop: AbortSignal) {
  const ask = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    withDeadline(changeMsMax, 'ipfs-cluster', work, stop);

  async function isPaused({ stores }: Node): Promise<boolean> {
    const { value } = await stores.catalog.query('operations', {});
    const { pause } = value as OperationRecords;
    return pause !== null && !isOver(pause.expiresAtMs, deps.wallMs());
  }

  const mayChange = async (node: Node): Promise<boolean> =>
    !(await isPaused(node)) && !stop.aborted && node.replica.mayAct() !== null;

  const look = ({ client }: Target, cid: string): Promise<ClusterAllocation | null> =>
    ask((signal) => allocation(client, cid, signal));

  async function post(to: Target, wanted: Wanted): Promise<boolean> {
    const { client, node } = to;
    const now = await look(to, wanted.cid);
    if ((now !== null && !isOurs(now)) || !(await mayChange(node))) return false;
    await ask((signal) => pin(client, wanted, signal));
    return true;
  }

  const tell = ({ cid, min, peers }: Wanted): void =>
    deps.event('cluster-pin', { cid, min, peers });

  /** As the catalog has it now; null: it is not to be there any more. */
  async function newest({ stores, directory }: Node, cid: string): Promise<Wanted | null> {
    const { value } = await stores.catalog.query('pins.get', { cid });
    const record = deps.record();
    if (value === null || record === null) return null;
    return wantedOf(value as PinRecord, record, directory.isMember);
  }

  const kuboNow = (): Endpoint | null => deps.daemons().one('ipfs').endpoint();

  const fill = (kubo: Endpoint, cid: CidText): Promise<number> =>
    withDeadline(
      importSilentMsMax,
      `moving ${cid} into kubo`,
      (signal, goesOn) => importCar(kubo, deps.car(cid), signal, goesOn),
      stop,
    );

  /** Pins whose blocks are all in kubo, but that the service has not taken. */
  const brought = new Set<CidText>();

  /** The service may refuse a pin for days: its blocks go into kubo once, unless they are lost. */
  async function bring(kubo: Endpoint, cid: CidText): Promise<void> {
    if (brought.has(cid) && (await ask((signal) => hasBlock(kubo, cid, signal)))) return;
    await fill(kubo, cid);
    if (brought.size >= broughtMax) brought.clear();
    brought.add(cid);
  }

  /** One that the cluster has not got: its blocks into this node's kubo first. */
  async function add(to: Target, cid: CidText): Promise<void> {
    // It may have got there after the list was read.
    if ((await look(to, cid)) !== null) return;
    const kubo = kuboNow();
    if (kubo !== null) await bring(kubo, cid);
    // The blocks may have taken hours.
    const wanted = await newest(to.node, cid);
    if (wanted === null) return;
    // A peer without a metric yet can't be allocated: the pin gets in now, and its peers when
    // they are known. Only a minimum that isn't met makes the service allocate anew.
    const isDone = await post(to, wanted).catch((thrown: unknown) => {
      if (wanted.min <= 1) throw thrown;
      return post(to, { ...wanted, min: 1 });
    });
    brought.delete(cid);
    if (isDone) tell(wanted);
  }

  /** One of the mirror's, to other peers or another number of them. */
  async function move(to: Target, wanted: Wanted, known: ClusterAllocation): Promise<void> {
    if (mustForget(known, wanted)) {
      const there = await ask((signal) => allocatablePeers(to.client, signal));
      // Others would be taken for one that is away, or whose kubo is full.
      if (wanted.peers.some((peer) => !there.has(peer))) return;
      // For a moment every peer shall hold it, so none lets go of it before its successor is named.
      await post(to, { ...wanted, min: -1, max: -1, peers: [] });
    }
    if (await post(to, wanted)) tell(wanted);
  }

  /** Only what the mirror made, and only if the catalog says that it was removed; or false. */
  async function remove(to: Target, cid: string): Promise<boolean> {
    const { client, node } = to;
    const { value } = await node.stores.catalog.query('tombstones.get', { cid });
    if (value === null) return false;
    const now = await look(to, cid);
    if (now === null || !isOurs(now) || !(await mayChange(node))) return false;
    await ask((signal) => unpin(client, cid, signal));
    deps.event('cluster-unpin', { cid });
    return true;
  }

  const failed = ({ client }: Target): Promise<string[]> =>
    ask((signal) => failedPins(client, signal));

  /** One that a peer could not fetch: its blocks once more, if they are not in kubo any more. */
  async function refill({ client, node }: Target, cid: CidText): Promise<void> {
    const kubo = kuboNow();
    const wanted = await newest(node, cid);
    if (kubo === null || wanted === null || !(await mayChange(node))) return;
    if (await ask((signal) => hasBlock(kubo, cid, signal))) return;
    if (deps.room.lacking(wanted, [node.self]) !== null) return;
    await fill(kubo, cid);
    if (!(await mayChange(node))) return;
    await ask((signal) => recover(client, cid, signal));
    deps.event('cluster-refill', { cid });
  }

  return { isPaused, add, move, remove, failed, refill };
}
