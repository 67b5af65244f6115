/**
 * The content thread's calls to kubo. While the link is down every call fails at once with the
 * reason, so a dead kubo is not hammered. A call fails after a period without progress. Only kubo's
 * explicit answer counts as "no such block" or "no such pin".
 */

import { Readable } from 'node:stream';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { pause, withDeadline } from '#base/system/deadline.ts';
import { causeInText } from '#daemons/cause.ts';
import { createDaemonClient, type DaemonClient } from '#daemons/daemon-client.ts';
import { importWith } from '#daemons/kubo/import-car.ts';
import { findKuboPin, writeErrorIn } from '#daemons/kubo/kubo-pins.ts';
import { repoStat, rpc, showConfig } from '#daemons/kubo/kubo-rpc.ts';
import { createSampler, timed } from '#daemons/timings.ts';
import { type Block, sectionHead } from '../../ipld/car-file.ts';
import { blockBytesMax } from '../block-source.ts';
import type { KuboLink } from './kubo-link.ts';
import { openRepoFiles, type RepoFiles } from './repo-files.ts';

const silentMsMax: Ms = 30_000;
/** kubo reports no progress while its garbage collection holds the pin lock. */
const lockedMsMax: Ms = 600_000;
/** A collection is silent while it walks the pins, which takes hours in a large repo. */
const walkMsMax: Ms = 7 * 86_400_000;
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
const removedSchema = z.object({ Error: z.string().optional() });
const collectedSchema = z.object({ Key: z.unknown().optional() });
const verifiedSchema = z.object({
  Cid: z.string().default(''),
  Err: z.string().optional(),
  Ok: z.boolean().optional(),
  BadNodes: z.array(z.object({ Cid: z.string() })).optional(),
});
const commandsSchema = z.array(
  z.object({
    Command: z.string(),
    Args: z.array(z.string()).nullish(),
    Active: z.boolean(),
    StartTime: z.string(),
    Options: z.record(z.string(), z.unknown()).nullish(),
  }),
);
const diskSchema = z.object({
  diskinfo: z.object({ free_space: z.number(), total_space: z.number() }),
});

/** These commands take kubo's pin lock, and hold it until they end. */
const pinningCommands = new Set(['add', 'dag/import', 'pin/add', 'pin/update']);
const missingText = /HTTP 500: .*(could not find|not found)/;

/** The disk fails, or kubo hashes what it reads (`HashOnRead`, the filestore). */
export const isUnreadable = (thrown: unknown): boolean =>
  /input\/output error|different hash|did not match/.test(errorText(thrown));

/** A CARv1 header whose only root is the empty identity CID. */
const carHeader = Buffer.from('19a265726f6f747381d82a4500015500006776657273696f6e01', 'hex');

/** The inline raw block `bellwether`. */
const neverPinned = CID.createV1(0x55, identity.digest(Buffer.from('bellwether')));

async function* carOf(blocks: readonly Block[]): AsyncGenerator<Uint8Array> {
  yield carHeader;
  for (const { cid, bytes } of blocks) {
    yield sectionHead(cid.bytes, bytes.length);
    if (bytes.length > 0) yield bytes;
  }
}

async function sizeIn(
  client: DaemonClient,
  cid: string,
  signal: AbortSignal,
): Promise<number | null> {
  const ask = { ...rpc('block/stat', signal), query: { arg: cid, offline: true } };
  const stat = await client.json(sizeSchema, ask).catch((thrown: unknown) => {
    if (missingText.test(errorText(thrown)) || isUnreadable(thrown)) return null;
    throw thrown;
  });
  return stat?.Size ?? null;
}

/** The CID of a `pin add` that has one argument, and no path below it. */
function pinnedBy({ Command, Args }: z.infer<typeof commandsSchema>[number]): string | null {
  if (Command !== 'pin/add' || Args?.length !== 1) return null;
  return /^(?:\/ipfs\/)?([a-zA-Z0-9]+)$/.exec(Args[0] ?? '')?.[1] ?? null;
}

/** A recursive pin that kubo can't walk, and the first block that stops it. */
export interface BrokenPin {
  readonly pin: CID;
  readonly block: CID;
}

export interface Pinning {
  readonly stallMs?: Ms;
  readonly signal?: AbortSignal;
  /** Older kubos report no bytes. An error from here ends the call. */
  readonly onProgress?: (blocks: number, bytes: number) => void;
}

type Work<T> = (client: DaemonClient, signal: AbortSignal, onPart: () => void) => Promise<T>;

export type KuboApi = ReturnType<typeof createKuboApi>;

/**
 * `onPin` gets the disk error of each failed pin, and null for the first success after one.
 * `onCallTime` gets samples of the time that kubo takes for calls about one block or pin.
 */
export function createKuboApi(
  first: KuboLink,
  onPin?: (error: string | null) => void,
  onCallTime: (ms: Ms) => void = () => undefined,
) {
  const sample = createSampler(onCallTime);
  let hasPinFailed = false;
  let link = first;
  let clients: { readonly usual: DaemonClient; readonly waiting: DaemonClient } | null = null;
  let changed = new AbortController();
  let files: Promise<RepoFiles | null> | null = null;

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
      files = null;
    }
    link = next;
    changed.abort();
    changed = new AbortController();
  }

  const call = <T>(work: Work<T>, msMax = silentMsMax, stop?: AbortSignal): Promise<T> =>
    withDeadline(msMax, 'kubo', async (signal, onPart) => work(open().usual, signal, onPart), stop);

  async function restarted(stop?: AbortSignal): Promise<void> {
    if (link.state !== 'restarting') return;
    await pause(startMsMax, stop ? AbortSignal.any([stop, changed.signal]) : changed.signal);
  }

  /** For work that may be repeated: a planned restart of kubo only delays it. */
  const patiently: typeof call = (work, msMax, stop) =>
    call(work, msMax, stop).catch(async (thrown: unknown) => {
      if (link.state !== 'restarting' || stop?.aborted) throw thrown;
      await restarted(stop);
      return call(work, msMax, stop);
    });

  /** For a call whose time does not depend on the size of the repo or on kubo's locks. */
  const briefly = <T>(work: Work<T>): Promise<T> =>
    patiently((...how) => timed(() => work(...how), sample));

  async function watched<T>(pinning: Promise<T>): Promise<T> {
    const result = await pinning.catch((thrown: unknown) => {
      const error = writeErrorIn(errorText(thrown));
      hasPinFailed ||= error !== null;
      if (error !== null) onPin?.(error);
      throw thrown;
    });
    if (hasPinFailed) onPin?.(null);
    hasPinFailed = false;
    return result;
  }

  const getBlock = (client: DaemonClient, cid: CID, offline: boolean, signal: AbortSignal) =>
    client
      .bytes({
        ...rpc('block/get', signal),
        query: { arg: cid.toString(), offline },
        bytesMax: blockBytesMax,
      })
      .catch((thrown: unknown) => {
        if (missingText.test(errorText(thrown))) return null;
        if (isUnreadable(thrown)) return Buffer.from(errorText(thrown));
        throw thrown;
      });

  /** Returns the number of blocks that kubo visited. It waits for missing ones, until it stalls. */
  const addPin = (cid: CID, name: string, how: Pinning = {}): Promise<number> => {
    const work: Work<number> = async (client, signal, onPart) => {
      let visited = 0;
      let isPinned = false;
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
    return watched(patiently(work, how.stallMs ?? lockedMsMax, how.signal));
  };

  /**
   * Pins `cid` beside `old`, and under its name. kubo reads only the nodes in which they differ.
   */
  const updatePin = (old: CID, cid: CID, how: Pinning): Promise<void> => {
    const work: Work<void> = async (client, signal) => {
      const query = { arg: [`${old}`, `${cid}`], unpin: false };
      await client.json(z.unknown(), { ...rpc('pin/update', signal), query });
    };
    return watched(call(work, lockedMsMax, how.signal));
  };

  async function space(client: DaemonClient, signal: AbortSignal) {
    const repo = await repoStat(client, signal);
    // API.Authorizations may forbid this call. StorageMax is then the only limit.
    const disk = await client.json(diskSchema, rpc('diag/sys', signal)).catch(() => null);
    // On Linux, kubo reports the space that is available to it as `total_space`.
    const { free_space = Infinity, total_space = Infinity } = disk?.diskinfo ?? {};
    const diskFree = Math.min(free_space, total_space);
    return { diskFree, repoBytes: repo.RepoSize, storageMax: repo.StorageMax };
  }

  /** A pin that is gone already is no error. */
  const removePin = (cid: CID): Promise<void> =>
    call(async (client, signal) => {
      const ask = { ...rpc('pin/rm', signal), query: { arg: `${cid}` } };
      await client.json(z.unknown(), ask).catch((thrown: unknown) => {
        if (!errorText(thrown).includes('not pinned')) throw thrown;
      });
    }, lockedMsMax);

  const removeBlock = (cid: CID): Promise<void> =>
    call(async (client, signal) => {
      const ask = { ...rpc('block/rm', signal), query: { arg: `${cid}`, force: true } };
      for (const line of await client.lines(removedSchema, ask))
        if (line.Error) throw new AgentError('unavailable', `kubo's block rm: ${line.Error}`);
    }, lockedMsMax);

  const brokenPins = (): Promise<BrokenPin[]> =>
    call(async (client, signal, onPart) => {
      const broken: BrokenPin[] = [];
      const query = { verbose: true };
      const ask = { ...rpc('pin/verify', signal), query, bytesMax: Infinity, onPart };
      await client.each(verifiedSchema, ask, ({ Cid, Err, Ok, BadNodes }) => {
        if (Err) throw new AgentError('unavailable', `kubo's pin verify: ${Err}`);
        if (!Ok) broken.push({ pin: CID.parse(Cid), block: CID.parse(BadNodes?.[0]?.Cid ?? Cid) });
      });
      return broken;
    }, lockedMsMax);

  const pinningCommand = (ageMsMin: Ms): Promise<string | null> =>
    call(async (client, signal) => {
      const ask = { ...rpc('diag/cmds', signal), bytesMax: Infinity };
      // API.Authorizations may forbid this call.
      const all = await client.json(commandsSchema, ask).catch(() => []);
      // This call is the newest, so its start is the time by kubo's clock.
      const nowMs = all.reduce((ms, { StartTime }) => Math.max(ms, Date.parse(StartTime)), 0);
      const running = all.filter(
        ({ Active, Command, Options, StartTime }) =>
          Active &&
          pinningCommands.has(Command) &&
          Options?.['pin-roots'] !== false &&
          nowMs - Date.parse(StartTime) >= ageMsMin,
      );
      for (const command of running) {
        const root = pinnedBy(command);
        if (root === null) return command.Command.replace('/', ' ');
        // kubo takes the lock only once it has the root.
        if ((await sizeIn(client, root, signal)) !== null) return `pin add ${root}`;
      }
      return null;
    });

  async function collectGarbage(stop: AbortSignal, onDeleted: () => void): Promise<void> {
    const work: Work<void> = (client, signal) => {
      const ask = { ...rpc('repo/gc', signal), bytesMax: Infinity };
      return client.each(collectedSchema, ask, ({ Key }) => {
        if (Key) onDeleted();
      });
    };
    try {
      await call(work, walkMsMax, stop);
    } catch (thrown) {
      // kubo notices a little later that the call has ended. Unpinning waits for its lock.
      await removePin(neverPinned);
      throw thrown;
    }
  }

  return {
    link: (): KuboLink => link,
    setLink,
    /** Throws `unavailable` unless kubo is up. */
    assertUp: (): void => void open(),
    /** Waits a while for a kubo that is starting. */
    started: async (): Promise<void> => {
      if (link.state === 'starting') await pause(startMsMax, changed.signal);
      else await restarted();
    },
    restarted,
    /** A stored block, not verified; null if it is missing, wrong bytes if it is unreadable. */
    block: (cid: CID) => briefly((client, signal) => getBlock(client, cid, true, signal)),
    /** Reads blocks faster than `block`; null if kubo's files are out of reach. */
    files: (): Promise<RepoFiles | null> => {
      const folder = link.state === 'up' ? link.folder : undefined;
      files ??= call((client, signal) => openRepoFiles(client, { folder, signal })).catch(
        () => null,
      );
      return files;
    },
    /** null if kubo does not show it. */
    config: () => patiently(showConfig),
    /** null if the block is missing or unreadable. */
    blockSize: (cid: CID) => briefly((client, signal) => sizeIn(client, `${cid}`, signal)),
    /** A block from kubo's peers. It waits until the signal aborts. */
    networkBlock: async (cid: CID, signal: AbortSignal) =>
      getBlock(open().waiting, cid, false, signal),
    putBlocks: (blocks: readonly Block[]) =>
      patiently((client, signal, onPart) =>
        importWith(client, carOf(blocks), signal, onPart),
      ).catch((cause: unknown) => {
        if (causeInText(errorText(cause)) !== 'disk-full') throw cause;
        throw new AgentError('disk-full', `kubo's disk is full: ${errorText(cause)}`, { cause });
      }),
    removeBlock,
    /** Pins an inline dag-json block recursively, without reading what it links to. */
    pinInline: (cid: CID) =>
      watched(
        patiently(async (client, signal) => {
          const query = { 'cid-codec': 'dag-json', mhtype: 'identity', pin: true };
          const upload = Readable.from([cid.multihash.digest]);
          await client.lines(sizeSchema, { ...rpc('block/put', signal), query, upload });
        }, lockedMsMax),
      ),
    /** Checks all pins offline and without a lock. It decodes inner blocks, and hashes none. */
    brokenPins,
    /** A command that has held the pin lock for this long, or null. */
    pinningCommand,
    findPin: (cid: CID) => briefly((client, signal) => findKuboPin(client, `${cid}`, signal)),
    /** Visits every recursive pin. Throws if the list is incomplete. */
    eachPin: (visit: (cid: string, name: string) => void) =>
      call((client, signal, onPart) => {
        const query = { type: 'recursive', stream: true, names: true };
        const ask = { ...rpc('pin/ls', signal), query, bytesMax: Infinity, onPart };
        return client.each(pinSchema, ask, ({ Cid, Name }) => visit(Cid, Name));
      }),
    addPin,
    updatePin,
    removePin,
    /** Ends only when kubo has stopped deleting, even if it fails or is cancelled. */
    collectGarbage,
    /** The free bytes of kubo's disk, the size of its repo, and Datastore.StorageMax. */
    space: () => patiently(space),
  };
}
