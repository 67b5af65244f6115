/**
 * Transfers catalog snapshots between nodes. The file travels on its own stream, after a header
 * with the consensus metadata, its length and its SHA-256. The receiver writes it to the incoming
 * folder and checks length and hash before it notifies the consensus core. One snapshot arrives at
 * a time and at most `heldMax` files are kept, so disk use is bounded. A file that is being
 * installed is never removed.
 */

import { createHash, randomBytes } from 'node:crypto';
import { mkdir, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { configurationSchema } from '#base/wire/cluster/configuration.ts';
import { checked, fromPeer } from '#base/wire/encoding/decode-checked.ts';
import { diskError, diskFreeBytesMin } from '../log/disk.ts';
import { createOutgoing, type OutgoingDeps, type SnapshotWant } from './snapshot-sender.ts';

const heldMax = 2;
/**
 * The free space that a snapshot needs until it is installed, as a multiple of its size: the file,
 * and the new database beside the old one.
 */
const snapshotTimes = 4;
/** A database is more than twice the size of its snapshot, so space for two databases suffices. */
export const databaseRoom = { leastBytes: diskFreeBytesMin, times: 2 } as const;
const snapshotBytesMax = 64 * 1024 ** 3;

const hex32 = z.string().regex(/^[0-9a-f]{32}$/);
const hex64 = z.string().regex(/^[0-9a-f]{64}$/);
const headerSchema = z.object({
  meta: z.object({
    clusterId: hex32,
    epoch: hex32,
    index: z.int().min(1),
    term: z.int().min(0),
    hash: hex64,
    configuration: configurationSchema,
    configurationIndex: z.int().min(0),
  }),
  requestId: z.int().min(0),
  bytes: z.int().min(0).max(snapshotBytesMax),
  sha256: hex64,
});
type Header = z.infer<typeof headerSchema>;

export interface Snapshots {
  send(want: SnapshotWant): void;
  receive(from: PeerId, header: Uint8Array, source: AsyncIterable<Uint8Array>): Promise<void>;
  /** Whether a snapshot is being received. If so, no other needs to be requested. */
  arriving(): boolean;
  /** The core has accepted the snapshot. Its file is needed until it is installed. */
  installing(ref: string): void;
  /** The file of an installed snapshot is no longer needed. */
  installed(ref: string): void;
  /** Removes what an earlier process left. */
  clear(): Promise<void>;
  /** Resolves when nothing is sent any more. */
  idle(): Promise<void>;
  /** Aborts outgoing snapshots and accepts no more. */
  stop(): Promise<void>;
}

export interface SnapshotDeps extends OutgoingDeps {
  readonly dir: string;
  /** For tests. */
  readonly freeBytes?: typeof freeBytesOf;
  /** Why this node can't use a snapshot, or null. */
  readonly useless: () => string | null;
}

async function* withHash(
  source: AsyncIterable<Uint8Array>,
  expected: { bytes: number; sha256: string },
): AsyncIterable<Uint8Array> {
  const hash = createHash('sha256');
  let bytes = 0;
  for await (const chunk of source) {
    bytes += chunk.length;
    if (bytes > expected.bytes)
      throw new AgentError('damaged', `snapshot is longer than the ${expected.bytes} announced`);
    hash.update(chunk);
    yield chunk;
  }
  const sha256 = hash.digest('hex');
  if (bytes !== expected.bytes || sha256 !== expected.sha256)
    throw new AgentError(
      'damaged',
      `snapshot of ${bytes} bytes with SHA-256 ${sha256}; ` +
        `${expected.bytes} and ${expected.sha256} were announced`,
    );
}

/** Decodes a sender's header. Throws `bad-request` with the name of the invalid field. */
export function decodeSnapshotHeader(bytes: Uint8Array): Header {
  return checked('snapshot header', headerSchema, fromPeer('snapshot header', bytes));
}

export function createSnapshots(deps: SnapshotDeps): Snapshots {
  const { dir, metrics, freeBytes = freeBytesOf } = deps;
  const outgoing = createOutgoing(deps);
  /** Complete files that were offered to the core, which may not need them. */
  const received: string[] = [];
  const installing = new Set<string>();
  let arriving: PeerId | null = null;
  let stopped = false;

  const forget = (path: string): void => {
    rm(path, { force: true }).catch((error: unknown) =>
      deps.onFailure(`${path} could not be removed`, error),
    );
  };

  async function take(path: string, source: AsyncIterable<Uint8Array>, header: Header) {
    await mkdir(dir, { recursive: true });
    const neededBytes = diskFreeBytesMin + snapshotTimes * header.bytes;
    if ((await freeBytes(dir)) < neededBytes) {
      const error = new AgentError('disk-full', `a snapshot needs ${neededBytes} bytes free here`);
      deps.onFailure("the leader's snapshot was not taken", error);
      throw error;
    }
    try {
      const file = await open(path, 'wx', 0o600);
      try {
        for await (const chunk of withHash(source, header)) {
          if (stopped) throw new AgentError('stopped', 'the agent is stopping');
          await file.writeFile(chunk);
        }
        await file.sync();
      } finally {
        await file.close();
      }
    } catch (error) {
      metrics.count('snapshots_failed');
      await rm(path, { force: true });
      throw diskError(error, "the snapshot can't be stored");
    }
  }

  return {
    ...outgoing,
    receive: async (from, bytes, source) => {
      const header = decodeSnapshotHeader(bytes);
      if (stopped) throw new AgentError('stopped', 'the agent is stopping');
      const why = deps.useless();
      if (why !== null) throw new AgentError('overloaded', `this node takes no snapshot: ${why}`);
      if (arriving !== null)
        throw new AgentError('overloaded', `a snapshot arrives here from ${arriving} already`);
      if (installing.size >= heldMax)
        throw new AgentError('overloaded', `${installing.size} snapshots are being installed`);
      const path = join(dir, `${header.meta.index}-${randomBytes(8).toString('hex')}.snapshot`);
      arriving = from;
      try {
        await take(path, source, header);
      } finally {
        arriving = null;
      }
      metrics.count('snapshots_received');
      received.push(path);
      while (received.length > 1 && received.length + installing.size > heldMax)
        forget(received.shift() ?? '');
      const { meta, requestId } = header;
      deps.post({ type: 'snapshot-received', from, meta, ref: path, requestId });
    },
    arriving: () => arriving !== null,
    installing: (ref) => {
      const at = received.indexOf(ref);
      if (at >= 0) received.splice(at, 1);
      installing.add(ref);
    },
    installed: (ref) => {
      installing.delete(ref);
      forget(ref);
    },
    clear: async () => {
      await mkdir(dir, { recursive: true });
      for (const name of await readdir(dir))
        if (name.endsWith('.snapshot')) await rm(join(dir, name), { force: true });
    },
    stop: async () => {
      stopped = true;
      await outgoing.stop();
    },
  };
}
