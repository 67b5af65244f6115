/**
 * The main thread's proxy for the embedded engine. Hashing, disk access and transfers run in one
 * worker thread. This file forwards calls and byte streams and supervises that thread. If the
 * thread dies, it rejects all pending calls, reports the death and restarts the thread with
 * exponential backoff.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { MessageChannel, type MessagePort, type Transferable, Worker } from 'node:worker_threads';
import { present } from '#base/assert.ts';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { deserializeError } from '#base/system/call-protocol.ts';
import { createCallServer } from '#base/system/call-server.ts';
import { type Caller, createCaller } from '#base/system/caller.ts';
import { beginLargeFirstHeap, endLargeFirstHeap } from '#base/system/heap-flags.ts';
import { lend, lentBytesMin } from '#base/system/lent-buffers.ts';
import { leaveDeletedFolder } from '#base/system/working-folder.ts';
import type { Provider } from '#base/wire/provider.ts';
import { workerFile } from '#base/worker-file.ts';
import {
  type AddEntry,
  type ContentEngine,
  type Listing,
  type MemberFacts,
  noMemberFacts,
  type PinStatus,
  type ReadTimeout,
  type SendSettings,
  type StoredItem,
  type StoreSignal,
} from '../api.ts';
import { cidText, parseCid, rawCode } from '../ipld/cid-text.ts';
import type { ByteStreams } from '../service-api.ts';
import type { KuboLink } from '../stores/kubo/kubo-link.ts';
import type { EmbeddedOptions } from '../stores/options.ts';
import { carFilesOf, createPartReader, createPartWriter, sendEntries } from './part-stream.ts';
import { smallFileOf } from './small-file.ts';
import { createStreamSlots } from './stream-slots.ts';
import type { FromWorker, Operations, Subject, ThreadEvent } from './worker-protocol.ts';

const pendingMax = 10_000;
const streamedAddsMax = 16;
const deathWindowMs: Ms = 600_000;
const restartBackoff: Backoff = { firstMs: 500, maxMs: 300_000 };
const stopMsMax: Ms = 10_000;

/** The compiler refuses the engine if one of `PlainOperations` is neither here nor written out. */
const forwardedNames = [
  'pins',
  'pinsOf',
  'pinPushed',
  'prepare',
  'leases',
  'endLeases',
  'endLeasesOfAdds',
  'abandoned',
  'looseRoots',
  'sizesOf',
  'distinctBytes',
  'sortedPage',
  'findObject',
  'listObjects',
  'retry',
  'challenge',
  'prove',
  'verify',
  'lostPaths',
  'beginPass',
  'reclaim',
  'takeSendTurn',
  'offerSnapshot',
  'pullSnapshot',
  'usage',
] as const;

/** The events that are shown to operators. */
export type ReportedEvent =
  | Exclude<ThreadEvent, StoreSignal>
  | { readonly type: 'content-died'; readonly error: string; readonly restartInMs: Ms }
  | { readonly type: 'content-refused'; readonly error: string }
  | { readonly type: 'content-restarted'; readonly provider: Provider };

export type EngineEvent = ReportedEvent | StoreSignal;

export interface EngineDeps {
  readonly report: (event: EngineEvent) => void;
  readonly members?: MemberFacts;
  /** Creates the content thread. Tests supply one that they can terminate. */
  readonly spawn?: (options: EmbeddedOptions) => Worker;
}

export interface EmbeddedEngine extends ContentEngine {
  setKubo(link: KuboLink): void;
  setOnDemand(is: boolean): void;
}

type Opened = Pick<PromiseWithResolvers<Provider>, 'resolve' | 'reject'>;

type Answer = ReturnType<typeof createCallServer>;

async function* bytesFrom(port: MessagePort, countsLast: boolean): AsyncGenerator<Uint8Array> {
  const reader = createPartReader(port, { countsLast });
  try {
    for (let part = await reader.next(); part !== null; part = await reader.next())
      if (part.bytes !== null) yield part.bytes;
  } finally {
    port.close();
  }
}

/** Decodes a page of a listing. Equal files share the text of their CID, to save memory. */
function entriesIn(page: Uint8Array): Listing[] {
  const entries = JSON.parse(Buffer.from(page.buffer).toString()) as Listing[];
  const cids = new Map(entries.map(({ cid }) => [cid, cid]));
  for (const entry of entries) if (entry.cid) Object.assign(entry, { cid: cids.get(entry.cid) });
  return entries;
}

/** Starts the content thread. It has few objects, but many block buffers outside the heap. */
export function spawnContentWorker(options: EmbeddedOptions): Worker {
  beginLargeFirstHeap();
  leaveDeletedFolder();
  const worker = new Worker(workerFile('content-worker', import.meta.url), {
    workerData: options,
    name: 'content',
    execArgv: [],
    resourceLimits: { maxYoungGenerationSizeMb: 12 },
  });
  // The catalog's reader threads start later, and each would keep as much garbage.
  worker.once('online', endLargeFirstHeap);
  return worker;
}

export function createEmbeddedEngine(deps: EngineDeps, options: EmbeddedOptions): EmbeddedEngine {
  const listeners = new Set<(status: PinStatus) => void>();
  const deathsMs: Ms[] = [];
  const inSlot = createStreamSlots(streamedAddsMax);
  const toPin = new Set<CidText>();
  let worker: Worker | null = null;
  let caller: Caller<Operations> | null = null;
  let ready: Promise<void> | null = null;
  let provider: Provider | null = null;
  let providers: readonly Provider[] = [];
  let sendLimit: SendSettings = { bytesPerSecond: null, hosts: [] };
  let { networkKey, kubo, onDemand = false } = options;
  let turn: Promise<void> | null = null;
  let stopping = false;
  let refusal: AgentError | null = null;
  let restartTimer: NodeJS.Timeout | null = null;

  async function call<K extends keyof Operations>(
    op: K,
    args: Parameters<Operations[K]>,
    transfer: readonly Transferable[] = [],
  ): Promise<Awaited<ReturnType<Operations[K]>>> {
    if (caller === null || provider === null)
      throw new AgentError(stopping ? 'stopped' : 'unavailable', 'content is not running');
    // A claim that is not given back would keep its copy for ever.
    if (caller.pending() >= pendingMax && op !== 'unclaimAdded')
      throw new AgentError('overloaded', `${pendingMax} content calls are pending`);
    return caller.callWith({ transfer }, op, ...args);
  }

  /** The requests of one turn of the event loop then share a message to the thread. */
  function endOfTurn(): Promise<void> {
    turn ??= nextTurn().then(() => {
      turn = null;
    });
    return turn;
  }

  function onMessage(message: FromWorker, opened: Opened, answer: Answer): void {
    if (message.type === 'questions') {
      answer(message.requests);
    } else if (message.type === 'pins') {
      for (const status of message.statuses) for (const listener of listeners) listener(status);
    } else if (message.type === 'ready') {
      opened.resolve(message.provider);
    } else if (message.type === 'refused') {
      refusal = deserializeError(message.error);
      opened.reject(refusal);
    } else if (message.type === 'replies') {
      caller?.receive(message.replies);
    } else {
      if (message.type === 'content-moved') provider = message.provider;
      deps.report(message);
    }
  }

  function onDeath(why: string): void {
    const error = refusal?.message ?? why;
    worker = null;
    provider = null;
    const lost = stopping
      ? new AgentError('stopped', 'the agent is stopping')
      : new AgentError('unavailable', `the content thread ended: ${error}`);
    caller?.fail(lost);
    caller = null;
    // A restart of the thread cannot fix a configuration error.
    if (stopping || refusal?.code === 'bad-request') return;
    const nowMs = performance.now();
    while (nowMs - (deathsMs[0] ?? nowMs) > deathWindowMs) deathsMs.shift();
    deathsMs.push(nowMs);
    const restartInMs = backoffMs(restartBackoff, deathsMs.length);
    deps.report({ type: 'content-died', error, restartInMs });
    restartTimer = setTimeout(() => {
      ready = open().then(() => {
        deps.report({ type: 'content-restarted', provider: present(provider, 'provider') });
      });
      // A failed start was already reported as a death.
      ready.catch(() => undefined);
    }, restartInMs);
  }

  async function open(): Promise<void> {
    let died = false;
    refusal = null;
    const dead = (why: string): void => {
      if (died) return;
      died = true;
      onDeath(why);
    };
    let made: ReturnType<typeof spawnContentWorker>;
    try {
      made = (deps.spawn ?? spawnContentWorker)({ ...options, networkKey, kubo, onDemand });
    } catch (thrown) {
      // The system cannot create a thread now.
      dead(errorText(thrown));
      throw thrown;
    }
    provider = await new Promise<Provider>((resolve, reject) => {
      const opened = { resolve, reject };
      made.on('error', (error) => {
        reject(
          new AgentError('unavailable', `the content thread can't start: ${errorText(error)}`),
        );
        dead(errorText(error));
      });
      made.on('exit', (code) => {
        reject(new AgentError('unavailable', `the content thread exited with ${code}`));
        dead(`exit code ${code}`);
      });
      worker = made;
      const own = createCaller<Operations>({
        name: 'the content thread',
        send: (requests, transfer) => made.postMessage(requests, transfer),
        batches: true,
        pendingMax: Infinity,
      });
      caller = own;
      const answer = createCallServer(deps.members ?? noMemberFacts, {
        // A thread that has ended waits for no answer.
        send: (replies) => void own.call('answers', replies).catch(() => undefined),
        batches: true,
      });
      made.on('message', (message: FromWorker) => onMessage(message, opened, answer));
    });
    if (onDemand !== (provider.onDemand === true)) await call('setOnDemand', [onDemand]);
    if (kubo !== undefined) await call('setKubo', [kubo.link]);
    if (sendLimit.bytesPerSecond !== null) await call('setSendLimit', [sendLimit]);
    if (providers.length > 0) await call('setProviders', [providers]);
  }

  async function stop(): Promise<void> {
    stopping = true;
    if (restartTimer !== null) clearTimeout(restartTimer);
    const target = worker;
    if (target === null) return;
    const late = setTimeout(() => void target.terminate(), stopMsMax);
    await Promise.allSettled([call('stop', [])]);
    // The store is closed, but an unread stream would keep the thread alive.
    await target.terminate();
    clearTimeout(late);
  }

  function unclaimAdded(cids: readonly CidText[]): void {
    // The claims of a thread end with it.
    call('unclaimAdded', [cids]).catch(() => undefined);
  }

  /** Streams the entries to the call that `ask` makes. */
  async function sendNow<T extends StoredItem | StoredItem[]>(
    entries: AsyncIterable<AddEntry>,
    onProgress: (bytes: number) => void,
    ask: (port: MessagePort) => Promise<T>,
  ): Promise<T> {
    const { port1, port2 } = new MessageChannel();
    const writer = createPartWriter(port1, { onProgress });
    // If no thread received the other port, only closing this one stops the writer.
    const result = ask(port2).finally(() => port1.close());
    const sent = sendEntries(writer, entries).then(
      () => writer.end(),
      (thrown: unknown) => {
        writer.fail(thrown);
        throw thrown;
      },
    );
    // Prefer the worker's error. A refusal only shows up here as a closed stream.
    const [answered, sending] = await Promise.allSettled([result, sent]);
    if (answered.status === 'rejected') throw answered.reason;
    if (sending.status === 'fulfilled') return answered.value;
    unclaimAdded([answered.value].flat().map(({ cid }) => cid));
    throw sending.reason;
  }

  const send: typeof sendNow = (entries, ...how) =>
    inSlot(entries, (watched) => sendNow(watched, ...how));

  /** Starts a read in the content thread, and yields the bytes that it sends. */
  async function* received<Name extends keyof ByteStreams | 'ls'>(
    name: Name,
    subject: Subject<Name>,
    { timeoutMs, signal }: ReadTimeout & { signal?: AbortSignal | undefined } = {},
  ): AsyncGenerator<Uint8Array> {
    signal?.throwIfAborted();
    const { port1, port2 } = new MessageChannel();
    const cancel = (): void => port1.close();
    signal?.addEventListener('abort', cancel);
    const args = [subject, timeoutMs, port2] as Parameters<Operations[Name]>;
    const failed = call(name, args, [port2]).catch((thrown: unknown) => {
      port1.close();
      return thrown;
    });
    try {
      yield* bytesFrom(port1, name === 'cat');
    } catch (thrown) {
      throw (await Promise.race([failed, null])) ?? thrown;
    } finally {
      signal?.removeEventListener('abort', cancel);
    }
  }

  function lendBufferOf(bytes: Uint8Array): void {
    const buffer = bytes.buffer as ArrayBuffer;
    lend(buffer, () => void call('reuse', [buffer], [buffer]).catch(() => undefined));
  }

  function pin(cid: CidText): void {
    const text = cidText(parseCid(cid, 'cid'));
    toPin.add(text);
    if (toPin.size > 1) return;
    setImmediate(() => {
      const cids = [...toPin];
      toPin.clear();
      // Level-triggered: the caller requests the pin again after the restart.
      call('pin', [cids]).catch((thrown: unknown) => reportUnpinned(cids, thrown));
    });
  }

  function reportUnpinned(cids: readonly CidText[], thrown: unknown): void {
    const lastError = errorText(thrown);
    const none = { attempts: 0, bytesDone: 0, bytesTotal: null, blocks: 0 };
    for (const cid of cids) {
      const status: PinStatus = { cid, state: 'failed', sinceMs: Date.now(), ...none, lastError };
      for (const listener of listeners) listener(status);
    }
  }

  const forwarded = Object.fromEntries(
    forwardedNames.map((name) => [
      name,
      (...args: Parameters<Operations[typeof name]>) => call(name, args),
    ]),
  ) as Pick<ContentEngine, (typeof forwardedNames)[number]>;

  return {
    ...forwarded,
    name: kubo?.engine ?? 'embedded',
    setKubo: (link) => {
      kubo &&= { ...kubo, link };
      // A thread that is not up gets the link when it is.
      call('setKubo', [link]).catch(() => undefined);
    },
    setOnDemand: (is) => {
      if (is === onDemand) return;
      onDemand = is;
      // A thread that is not running gets the setting when it starts.
      call('setOnDemand', [is]).catch(() => undefined);
    },
    start: () => {
      ready ??= open();
      return ready;
    },
    stop,
    provider: () => {
      if (provider === null) throw new AgentError('unavailable', 'content is not running');
      return provider;
    },
    setProviders: (list) => {
      if (isDeepStrictEqual(list, providers)) return;
      providers = list;
      if (provider === null) return; // sent when the thread is up
      call('setProviders', [list]).catch((thrown: unknown) => {
        const error = errorText(thrown);
        deps.report({ type: 'content-refused', error });
      });
    },
    setSendLimit: (settings) => {
      if (isDeepStrictEqual(settings, sendLimit)) return;
      sendLimit = settings;
      // A thread that is not up gets the limit when it is.
      call('setSendLimit', [settings]).catch(() => undefined);
    },
    setNetworkKeys: async (keys) => {
      networkKey = keys;
      const target = worker;
      if (target === null) return; // the next thread starts with these keys
      await Promise.allSettled([ready]);
      if (worker === target) await Promise.allSettled([call('setNetworkKeys', [keys])]);
    },
    add: async (entries, onProgress, ...how) => {
      const file = await smallFileOf(entries);
      if (!('bytes' in file))
        return send(file, onProgress, (port) => call('add', [port, ...how], [port]));
      await endOfTurn();
      const item = await call('addSmall', [file, ...how]);
      onProgress(item.bytes);
      return item;
    },
    addCar: (car, onProgress, copyTo, base) => {
      const { files, roots } = carFilesOf(car);
      return send(files, onProgress, (port) => call('addCar', [port, roots, copyTo, base], [port]));
    },
    unclaimAdded,
    block: async (where, how) => {
      const block = await call('block', [where, how?.timeoutMs]);
      // What is decoded from another codec, such as a link, goes on referring to the buffer.
      if (block.length >= lentBytesMin && parseCid(where.cid, 'cid').code === rawCode)
        lendBufferOf(block);
      return block;
    },
    async *cat(cid, path, how) {
      for await (const piece of received('cat', { cid, path, span: how?.span }, how)) {
        if (piece.length >= lentBytesMin) lendBufferOf(piece);
        yield piece;
      }
    },
    peek: (cid, path, how) => endOfTurn().then(() => call('peek', [{ cid, path }, how?.timeoutMs])),
    catEach: (files, how) => received('catEach', files, how),
    blockBatch: (wanted, how) => received('blockBatch', wanted, how),
    exportCar: (cids, how) => received('exportCar', cids, how),
    car: (cid, how) => received('car', cid, how),
    ls: async (cid, path, how) => {
      const listing: Listing[] = [];
      for await (const page of received('ls', { cid, path }, how)) {
        listing.push(...entriesIn(page));
        how?.onGrown?.(listing.length);
      }
      return listing;
    },
    pin,
    unpin: (cid) => call('unpin', [cid]),
    onPinChange: (listener) => void listeners.add(listener),
    collectGarbage: async (spared) => {
      // Let pins that were just requested reach the thread first.
      await new Promise(setImmediate);
      return call('collectGarbage', [spared]);
    },
  };
}
