/**
 * The content thread's calls to kubo. While the link is down every call fails at once with the
 * reason, so a dead kubo is not hammered. A call fails after a period without progress. Only kubo's
 * explicit answer counts as "no such block" or "no such pin".
 */
import { varint } from 'multiformats';
import type { CID } from 'multiformats/cid';
import { z } from 'zod';
import type { Ms } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import { createDaemonClient, type DaemonClient } from '../../daemons/daemon-client.ts';
import { importWith } from '../../daemons/kubo/import-car.ts';
import { findPin } from '../../daemons/kubo/kubo-pins.ts';
import { repoStat, rpc } from '../../daemons/kubo/kubo-rpc.ts';
import { pause, withDeadline } from '../../system/deadline.ts';
import { blockBytesMax } from '../sources/block-source.ts';
import type { KuboLink } from './kubo-link.ts';

const silentMsMax: Ms = 30_000;
/** kubo reports no progress while its garbage collection holds the pin lock. */
const lockedMsMax: Ms = 600_000;
const startMsMax: Ms = 30_000;
/** Requests that wait for the IPFS network have their own connections. */
const waitingMax = 512;
/** Enough that long pin calls leave some for blocks. */
const usualMax = 32;

const pinSchema = z.object({ Cid: z.string(), Name: z.string().default('') });
const pinningSchema = z.object({
  Progress: z.number().optional(),
  Bytes: z.number().optional(),
  Pins: z.array(z.string()).nullish(),
});
const sizeSchema = z.object({ Size: z.int().min(0) });
const diskSchema = z.object({
  diskinfo: z.object({ free_space: z.number(), total_space: z.number() }),
});

/** A CARv1 header whose only root is the empty identity CID. */
const carHeader = Buffer.from('19a265726f6f747381d82a4500015500006776657273696f6e01', 'hex');

export interface Block {
  readonly cid: CID;
  readonly bytes: Uint8Array;
}

async function* carOf(blocks: readonly Block[]): AsyncGenerator<Uint8Array> {
  yield carHeader;
  for (const { cid, bytes } of blocks) {
    const length = cid.bytes.length + bytes.length;
    const prefix = varint.encodeTo(length, new Uint8Array(varint.encodingLength(length)));
    yield Buffer.concat([prefix, cid.bytes]);
    if (bytes.length > 0) yield bytes;
  }
}

interface Pinning {
  readonly stallMs?: Ms;
  readonly signal?: AbortSignal;
  /** Older kubos report no bytes. An error from here ends the call. */
  readonly onProgress?: (blocks: number, bytes: number) => void;
}

type Work<T> = (client: DaemonClient, signal: AbortSignal, onPart: () => void) => Promise<T>;

export type KuboApi = ReturnType<typeof createKuboApi>;

export function createKuboApi(first: KuboLink) {
  let link = first;
  let clients: { readonly usual: DaemonClient; readonly waiting: DaemonClient } | null = null;
  let changed = new AbortController();

  function open() {
    if (link.state !== 'up') throw new AgentError('unavailable', link.why);
    clients ??= {
      usual: createDaemonClient(link.endpoint, usualMax),
      waiting: createDaemonClient(link.endpoint, waitingMax),
    };
    return clients;
  }

  function setLink(next: KuboLink): void {
    const endpointOf = (one: KuboLink) => one.state === 'up' && JSON.stringify(one.endpoint);
    if (endpointOf(next) !== endpointOf(link)) {
      // This also ends the calls that are under way.
      void Promise.allSettled([clients?.usual.close(), clients?.waiting.close()]);
      clients = null;
    }
    link = next;
    changed.abort();
    changed = new AbortController();
  }

  const call = <T>(work: Work<T>, msMax = silentMsMax, stop?: AbortSignal): Promise<T> =>
    withDeadline(msMax, 'kubo', async (signal, onPart) => work(open().usual, signal, onPart), stop);

  const getBlock = (client: DaemonClient, cid: CID, offline: boolean, signal: AbortSignal) =>
    client
      .bytes({
        ...rpc('block/get', signal),
        query: { arg: cid.toString(), offline },
        bytesMax: blockBytesMax,
      })
      .catch((thrown: unknown) => {
        if (/HTTP 500: .*(could not find|not found)/.test(errorText(thrown))) return null;
        throw thrown;
      });

  /** Returns the number of blocks that kubo visited. It waits for missing ones, until it stalls. */
  const addPin = (cid: CID, name: string, how: Pinning = {}): Promise<number> => {
    const work: Work<number> = async (client, signal, onPart) => {
      let [visited, isPinned] = [0, false];
      const ask = { ...rpc('pin/add', signal), query: { arg: `${cid}`, name, progress: true } };
      await client.each(pinningSchema, ask, ({ Progress = 0, Bytes = 0, Pins }) => {
        isPinned ||= (Pins?.length ?? 0) > 0;
        if (Progress <= visited) return;
        visited = Progress;
        onPart();
        how.onProgress?.(visited, Bytes);
      });
      if (isPinned) return visited;
      throw new AgentError('unavailable', `kubo did not confirm its pin of ${cid}`);
    };
    return call(work, how.stallMs ?? 4 * silentMsMax, how.signal);
  };

  async function space(client: DaemonClient, signal: AbortSignal) {
    const repo = await repoStat(client, signal);
    // API.Authorizations may forbid this call. StorageMax is then the only limit.
    const disk = await client.json(diskSchema, rpc('diag/sys', signal)).catch(() => null);
    // On Linux, kubo reports the space that is available to it as `total_space`.
    const { free_space = Infinity, total_space = Infinity } = disk?.diskinfo ?? {};
    return {
      diskFree: Math.min(free_space, total_space),
      belowLimit: Math.max(0, repo.StorageMax - repo.RepoSize),
    };
  }

  return {
    link: (): KuboLink => link,
    setLink,
    /** Throws `unavailable` unless kubo is up. */
    assertUp: (): void => void open(),
    /** Waits a while for a kubo that is starting. */
    started: async (): Promise<void> => {
      if (link.state === 'starting') await pause(startMsMax, changed.signal);
    },
    /** A block from kubo's repo, not verified; null if it is not there. */
    block: (cid: CID) => call((client, signal) => getBlock(client, cid, true, signal)),
    blockSize: (cid: CID) =>
      call(async (client, signal) => {
        const ask = { ...rpc('block/stat', signal), query: { arg: `${cid}`, offline: true } };
        return (await client.json(sizeSchema, ask)).Size;
      }),
    /** A block from kubo's peers. It waits until the signal aborts. */
    networkBlock: async (cid: CID, signal: AbortSignal) =>
      getBlock(open().waiting, cid, false, signal),
    putBlocks: (blocks: readonly Block[]) =>
      call((client, signal, onPart) => importWith(client, carOf(blocks), signal, onPart)),
    removeBlock: (cid: CID) =>
      call((client, signal) =>
        client.lines(z.unknown(), { ...rpc('block/rm', signal), query: { arg: `${cid}` } }),
      ),
    findPin: (cid: CID) => call((client, signal) => findPin(client, `${cid}`, signal)),
    /** Visits every recursive pin. Throws if the list is incomplete. */
    eachPin: (visit: (cid: string, name: string) => void) =>
      call((client, signal, onPart) => {
        const query = { type: 'recursive', stream: true, names: true };
        const ask = { ...rpc('pin/ls', signal), query, bytesMax: Infinity, onPart };
        return client.each(pinSchema, ask, ({ Cid, Name }) => visit(Cid, Name));
      }),
    addPin,
    removePin: (cid: CID) =>
      call(
        (client, signal) =>
          client.json(z.unknown(), { ...rpc('pin/rm', signal), query: { arg: `${cid}` } }),
        lockedMsMax,
      ),
    collectGarbage: () =>
      call((client, signal, onPart) => {
        const ask = { ...rpc('repo/gc', signal), bytesMax: Infinity, onPart };
        return client.each(z.unknown(), ask, () => undefined);
      }, lockedMsMax),
    /** The free bytes of kubo's disk, and those that Datastore.StorageMax still allows. */
    space: () => call(space),
  };
}
