/**
 * Stores the uploads that other nodes pass to this one. Each is imported like a local add, and then
 * kept on a lease (holder/leases.ts). The node that has the client commits the pin.
 */
import { MessageChannel } from 'node:worker_threads';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { atMost } from '#base/system/deadline.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { Prepare } from '#base/wire/files/edit-protocol.ts';
import type { Relay, RelayAnswer, RelayStep } from '#base/wire/replication/relay-message.ts';
import type { AddEntry, ContentEngine, StoredItem } from '#content/api.ts';
import { importProfiles } from '#content/ipld/import-profile.ts';
import {
  createPartReader,
  createPartWriter,
  entriesFrom,
  type PartWriter,
} from '#content/thread/part-stream.ts';

const uploadsMax = 128;
/** An upload is given up after this long without a request. */
export const relayIdleMs: Ms = 60_000;
const answerMsMax: Ms = 5000;
/** A copy is leased for this long, and for the time that passing it on takes at this rate. */
const leaseMsMin: Ms = 120_000;
const bytesPerMsMin = 1000;
/** The entry is decided by then. A longer lease would only delay the copy's removal. */
const confirmedMs: Ms = 5000;

export interface ReceiverDeps {
  readonly engine: Pick<ContentEngine, 'add' | 'addCar' | 'unclaimAdded' | 'usage' | 'pinsOf'>;
  readonly prepare: (request: Prepare) => Promise<CopyStatus>;
}

type Opening = Extract<RelayStep, { type: 'open' }>;

interface Upload {
  readonly writer: PartWriter;
  readonly idle: NodeJS.Timeout;
  readonly stored: Promise<readonly StoredItem[]>;
  /** Resolves when `stored` has settled. */
  readonly ended: Promise<void>;
  hasEnded: boolean;
}

export type Receiver = (from: PeerId, request: Relay) => Promise<RelayAnswer>;

export function createReceiver({ engine, prepare }: ReceiverDeps): Receiver {
  const uploads = new Map<string, Upload>();

  async function lease(upload: string, cid: CidText, forMs: Ms): Promise<void> {
    const { state } = await prepare({ cid, blocks: [], wantedBy: { upload, forMs } });
    if (state !== 'pinned') throw new AgentError('unavailable', `its copy of ${cid} is ${state}`);
  }

  async function importAll(
    entries: AsyncIterable<AddEntry>,
    { import: how, copyTo }: Opening,
  ): Promise<StoredItem[]> {
    const onProgress = (): void => undefined;
    if (how.type === 'car')
      return engine.addCar({ files: entries, roots: how.roots }, onProgress, copyTo, how.base);
    const { profile } = how;
    if (typeof profile !== 'string')
      return [await engine.add(entries, onProgress, profile, copyTo)];
    const named = importProfiles.find((name) => name === profile);
    if (named === undefined) throw new AgentError('bad-request', `no profile is called ${profile}`);
    return [await engine.add(entries, onProgress, named, copyTo)];
  }

  async function store(
    key: string,
    entries: AsyncIterable<AddEntry>,
    opening: Opening,
  ): Promise<StoredItem[]> {
    const items = await importAll(entries, opening);
    try {
      for (const { cid, bytes } of items) await lease(key, cid, leaseMsMin + bytes / bytesPerMsMin);
      return items;
    } finally {
      engine.unclaimAdded(items.map(({ cid }) => cid));
    }
  }

  function close(key: string): void {
    const upload = uploads.get(key);
    uploads.delete(key);
    clearTimeout(upload?.idle);
    upload?.writer.fail(new AgentError('stopped', 'the upload was given up'));
  }

  async function hasBase({ import: how }: Opening): Promise<boolean> {
    const bases = how.type === 'car' && how.base !== undefined ? [how.base] : [];
    return (await engine.pinsOf(bases)).some(({ state }) => state === 'pinned');
  }

  async function open(key: string, opening: Opening): Promise<void> {
    if (opening.needsBase && !(await hasBase(opening)))
      throw new AgentError('unavailable', 'it lacks the previous version');
    if ((await engine.usage()).bytesFree < opening.bytes)
      throw new AgentError('disk-full', `${opening.bytes} bytes do not fit`);
    if (uploads.size >= uploadsMax || uploads.has(key))
      throw new AgentError('overloaded', `${uploadsMax} uploads are being passed here already`);
    const { port1, port2 } = new MessageChannel();
    const stored = store(key, entriesFrom(createPartReader(port2)), opening);
    const onEnd = (): void => {
      upload.hasEnded = true;
      port2.close();
    };
    const upload: Upload = {
      writer: createPartWriter(port1, { onProgress: () => undefined }),
      idle: setTimeout(close, relayIdleMs, key).unref(),
      stored,
      ended: stored.then(onEnd, onEnd),
      hasEnded: false,
    };
    uploads.set(key, upload);
  }

  async function proceed(key: string, step: RelayStep): Promise<RelayAnswer> {
    const upload = uploads.get(key);
    if (upload === undefined) throw new AgentError('unavailable', 'it no longer has the upload');
    upload.idle.refresh();
    if (step.type === 'parts') {
      try {
        // The writer takes over each buffer.
        for (const { bytes, ...part } of step.parts)
          await upload.writer.write({ ...part, bytes: bytes && new Uint8Array(bytes) });
      } catch (thrown) {
        // The import's own error names the cause.
        await upload.stored;
        throw thrown;
      }
      return {};
    }
    upload.writer.end();
    await atMost(answerMsMax, upload.ended);
    if (!upload.hasEnded) return {};
    close(key);
    return { items: [...(await upload.stored)] };
  }

  return async (from, { id, step }) => {
    const key = `${from} ${id}`;
    if (step.type === 'open') await open(key, step);
    else if (step.type === 'abort') close(key);
    else if (step.type === 'confirm')
      for (const cid of step.cids) await lease(key, cid, step.isAwaited ? leaseMsMin : confirmedMs);
    else return proceed(key, step);
    return {};
  };
}
