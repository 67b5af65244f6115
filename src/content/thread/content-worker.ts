/**
 * Entry point of the content thread. It serves calls from the main thread, converts message ports
 * to byte streams and batches pin changes. An uncaught error ends the thread. The main thread then
 * reports it and starts a new one.
 */

import { setMaxListeners } from 'node:events';
import { getPriority, setPriority } from 'node:os';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import {
  type Reply,
  type Send,
  type SerializedError,
  serializeError,
} from '#base/system/call-protocol.ts';
import { type CallContext, createCallServer } from '#base/system/call-server.ts';
import { createCaller } from '#base/system/caller.ts';
import { collectHeap } from '#base/system/garbage-collector.ts';
import { createOwnBuffers, createSpares, lentBytesMin } from '#base/system/lent-buffers.ts';
import { limitOldGeneration } from '#base/system/old-generation.ts';
import type { AddEntry, MemberFacts, PinStatus } from '../api.ts';
import { openContentService } from '../content-service.ts';
import { crowdedPieceBytes } from '../ipld/file-bytes.ts';
import type { ReadOptions } from '../reads.ts';
import type { ContentService } from '../service-api.ts';
import type { EmbeddedOptions } from '../stores/options.ts';
import { storeError } from '../stores/store-error.ts';
import type { RefusedPeer } from '../transfer/transport.ts';
import {
  createPartReader,
  createPartWriter,
  entriesFrom,
  type PartWriter,
  partBytesMax,
} from './part-stream.ts';
import type { FromWorker, Operations } from './worker-protocol.ts';

const port = present(parentPort, 'the port to the main thread');
const pinEventMs = 20;
const unawaitedEventMs = 250;
const refusalEventMs = 500;
const progressMsMin = 100;
const questionsMax = 10_000;
/** Lower priority than the main thread, so hashing yields to heartbeats on a busy machine. */
const niceness = 5;

/** Only on Linux does the priority apply to the calling thread instead of the process. */
function beNicer(): void {
  if (process.platform !== 'linux' || getPriority() >= niceness) return;
  try {
    setPriority(niceness);
  } catch {
    // A system call filter may forbid this. The thread works without it.
  }
}
beNicer();

const post = (message: FromWorker): void => port.postMessage(message);

const agent = createCaller<MemberFacts>({
  name: 'the main thread',
  send: (requests) => post({ type: 'questions', requests }),
  batches: true,
  pendingMax: questionsMax,
});

const stopping = new AbortController();
setMaxListeners(0, stopping.signal);

/** Work that a stop cuts short fails in many ways, and none of them is a bug. */
function explained(thrown: unknown): AgentError {
  const error = storeError(thrown);
  const isCutShort = ['internal', 'unavailable', 'stopped'].includes(error.code);
  if (!stopping.signal.aborted || !isCutShort) return error;
  return new AgentError('stopped', 'the agent is stopping', { cause: thrown });
}

const errorOf = (thrown: unknown): SerializedError => serializeError(explained(thrown));

const changed = new Map<string, PinStatus>();

/** When the changes are posted at the latest. */
let dueMs: Ms = Infinity;
let postTimer: NodeJS.Timeout | undefined;

function postChanges(): void {
  dueMs = Infinity;
  if (changed.size === 0) return;
  post({ type: 'pins', statuses: [...changed.values()] });
  changed.clear();
}

function postWithin(delayMs: Ms): void {
  if (dueMs <= performance.now() + delayMs) return;
  dueMs = performance.now() + delayMs;
  clearTimeout(postTimer);
  if (delayMs === 0) setImmediate(postChanges);
  else postTimer = setTimeout(postChanges, delayMs).unref();
}

function onPinChange(status: PinStatus, canWait = false): void {
  changed.set(status.cid, status);
  if (canWait) postWithin(unawaitedEventMs);
  // An add may be waiting for a complete copy.
  else postWithin(status.state === 'pinned' ? 0 : pinEventMs);
}

let refusals: { count: number; last: RefusedPeer } | null = null;

function onRefused(last: RefusedPeer): void {
  const scheduled = refusals !== null;
  refusals = { count: (refusals?.count ?? 0) + 1, last };
  if (scheduled) return;
  setTimeout(() => {
    if (refusals !== null) post({ type: 'content-stranger', ...refusals });
    refusals = null;
  }, refusalEventMs).unref();
}

const streamsPerCollection = 64;
const streams = { open: 0, least: 0 };

/**
 * The blocks of a growing crowd of readers lie in the main thread. V8 sees no growth here, and
 * would keep the dead buffers of earlier work beside them.
 */
function countStream(stream: MessagePort): void {
  streams.open += 1;
  stream.once('close', () => {
    streams.open -= 1;
    streams.least = Math.min(streams.least, streams.open);
  });
  if (streams.open - streams.least < streamsPerCollection) return;
  streams.least = streams.open;
  collectHeap('major');
}

/** Runs `work` until it ends or fails, or the reader closes the port. */
async function sendFrom(
  stream: MessagePort,
  work: (writer: PartWriter, signal: AbortSignal) => Promise<void>,
  windowBytes: number = partBytesMax,
): Promise<void> {
  countStream(stream);
  const abort = new AbortController();
  stream.on('close', () => abort.abort(new AgentError('stopped', 'the reader has gone')));
  // There may be many readers, and each may stall with a full window.
  const writer = createPartWriter(stream, {
    onProgress: () => undefined,
    windowBytes,
  });
  try {
    await work(writer, abort.signal);
    writer.end();
  } catch (thrown) {
    writer.fail(explained(thrown));
  }
}

const handOver = (writer: PartWriter, bytes: Uint8Array): Promise<void> =>
  writer.write({ path: null, isDirectory: false, last: false, bytes });

/** Sending transfers the buffer, and a pending disk write may still need this one. */
async function sendCopy(writer: PartWriter, bytes: Uint8Array): Promise<void> {
  await writer.ready();
  await handOver(writer, new Uint8Array(bytes));
}

/** Serves a read of the service through a port. */
const sendingBytes =
  <Subject>(read: (subject: Subject, options: ReadOptions) => AsyncIterable<Uint8Array>) =>
  (subject: Subject, timeoutMs: Ms | undefined, stream: MessagePort): Promise<void> =>
    sendFrom(stream, async (writer, signal) => {
      for await (const bytes of swept(read(subject, { timeoutMs, signal })))
        await sendCopy(writer, bytes);
    });

/** Runs an import on the entries that arrive at `stream`, and reports its progress there. */
async function importFrom<T>(
  stream: MessagePort,
  run: (entries: AsyncIterable<AddEntry>, onProgress: (bytes: number) => void) => Promise<T>,
): Promise<T> {
  const reader = createPartReader(stream);
  let reportedMs = 0;
  let done = 0;
  try {
    const result = await run(entriesFrom(reader), (bytes) => {
      done = bytes;
      if (performance.now() - reportedMs < progressMsMin) return;
      reportedMs = performance.now();
      reader.progress(bytes);
    });
    reader.progress(done);
    return result;
  } finally {
    reader.close();
  }
}

const spares = createSpares();

function handlersOf(service: ContentService): Operations & ThisType<CallContext> {
  return {
    ...service,
    add: (stream, ...how) =>
      importFrom(stream, (entries, onProgress) => service.add(entries, onProgress, ...how)),
    addCar: (stream, roots, ...how) =>
      importFrom(stream, (files, onProgress) =>
        service.addCar({ files, roots }, onProgress, ...how),
      ),
    async block(where, timeoutMs) {
      const { signal } = this;
      const { allocate, own } = createOwnBuffers(spares.take);
      const block = own(await service.block(where, { timeoutMs, signal, allocate }));
      if (block.length >= lentBytesMin) this.transfer.push(block.buffer as ArrayBuffer);
      return block;
    },
    reuse: spares.put,
    answers: agent.receive,
    peek: (where, timeoutMs) => service.peek(where, { timeoutMs, signal: stopping.signal }),
    cat: (where, timeoutMs, stream) =>
      sendFrom(
        stream,
        async (writer, signal) => {
          const pieces = service.cat(where, { timeoutMs, signal, allocate: spares.take });
          for await (const piece of swept(pieces)) {
            await handOver(writer, piece);
            // The next piece would wait here for as long as a slow reader likes.
            await writer.ready();
          }
        },
        crowdedPieceBytes,
      ),
    catEach: sendingBytes(service.catEach),
    blockBatch: sendingBytes(service.blockBatch),
    car: sendingBytes(service.car),
    exportCar: sendingBytes(service.exportCar),
    ls: (where, timeoutMs, stream) =>
      sendFrom(stream, (writer, signal) =>
        service.ls(where, { timeoutMs, signal }, (page) =>
          sendCopy(writer, Buffer.from(JSON.stringify(page))),
        ),
      ),
    unpin: async (cid) => {
      await service.unpin(cid);
      postChanges(); // if sent after the answer, they would show the pin as present
    },
    stop: () => {
      stopping.abort(new AgentError('stopped', 'content is stopping'));
      return service.stop();
    },
  };
}

async function run(): Promise<void> {
  try {
    const service = await openContentService(
      {
        onPinChange,
        onRefused,
        onFound: (blocks) => post({ type: 'content-found', blocks }),
        onDamage: (damage) => post({ type: 'content-damage', damage }),
        onBackend: post,
        members: {
          fetchPermitOf: (cid) => agent.call('fetchPermitOf', cid),
          holdersOf: (cid) => agent.call('holdersOf', cid),
          isRunning: (host) => agent.call('isRunning', host),
        },
        onMoved: (provider) => post({ type: 'content-moved', provider }),
      },
      workerData as EmbeddedOptions,
    );
    const send: Send<Reply> = (replies, transfer) =>
      port.postMessage({ type: 'replies', replies } satisfies FromWorker, transfer);
    port.on('message', createCallServer(handlersOf(service), { send, batches: true, errorOf }));
    post({ type: 'ready', provider: service.provider() });
  } catch (thrown) {
    post({ type: 'refused', error: errorOf(thrown) });
    port.close();
  }
}

limitOldGeneration();
void run();
