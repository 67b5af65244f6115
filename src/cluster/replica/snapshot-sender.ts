/**
 * Sends catalog snapshots to lagging members. Each member gets one at a time, however often the
 * core asks. Up to two members are served in parallel, so that a slow one doesn't block the rest,
 * but the catalog is dumped for one at a time. Stopping the agent waits for no transfer.
 */
import { createReadStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { LogIndex, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { createMutex } from '#base/system/mutex.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import type { Event, Ready, SnapshotMeta } from '../consensus/api.ts';
import type { CatalogStore } from '../log/api.ts';
import type { Mesh } from '../mesh/api.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';

export const snapshotStream = 'snapshot';
const wantedMax = 64;
const besideMax = 2;
/** The pause after either side ran out of space, because each retry dumps the whole catalog. */
const pauseMs = 15_000;

export type SnapshotWant = Ready['sendSnapshots'][number];

export interface OutgoingDeps {
  readonly mesh: Pick<Mesh, 'sendStream' | 'links'>;
  readonly catalog: Pick<CatalogStore, 'snapshot'>;
  readonly metrics: AgentMetrics;
  readonly metaAt: (index: LogIndex) => SnapshotMeta | null;
  readonly post: (event: Event) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Outgoing {
  send(want: SnapshotWant): void;
  /** Resolves when no snapshot is queued or being sent. */
  idle(): Promise<void>;
  /** Aborts the running transfers. */
  stop(): Promise<void>;
}

export function createOutgoing(deps: OutgoingDeps): Outgoing {
  const { mesh, catalog, metrics } = deps;
  const wanted = new Map<PeerId, SnapshotWant>();
  const sending = new Map<PeerId, Promise<void>>();
  const paused = new Set<PeerId>();
  const aborter = new AbortController();
  const { signal } = aborter;
  const aborted = new Promise<never>((_, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason));
  });
  aborted.catch(() => undefined);
  const exclusive = createMutex();

  async function dumpOne(): ReturnType<CatalogStore['snapshot']> {
    signal.throwIfAborted();
    const snapshot = await catalog.snapshot();
    // After an abort nobody waits for the file, so remove it here.
    if (signal.aborted) await rm(snapshot.path, { force: true });
    return snapshot;
  }

  const isLinked = (peer: PeerId): boolean =>
    mesh.links().some(({ peerId, connected }) => peerId === peer && connected);

  /** Dumps are serialized, because each reads the whole catalog and writes it to disk. */
  function dump(): ReturnType<CatalogStore['snapshot']> {
    return Promise.race([exclusive(dumpOne), aborted]);
  }

  async function sendOne({ to, requestId, atLeast }: SnapshotWant): Promise<void> {
    const { path, index, bytes, sha256 } = await dump();
    try {
      const meta = deps.metaAt(index);
      if (index < atLeast || meta === null)
        throw new AgentError('unavailable', `snapshot of ${index} where ${atLeast} is wanted`);
      const header = encodeCbor({ meta, requestId, bytes, sha256 });
      const source = createReadStream(path, { signal });
      const sent = Promise.race([mesh.sendStream(to, snapshotStream, header, source), aborted]);
      // If the peer is gone nobody reads the stream. Left open, it would keep the file's space.
      await sent.finally(() => source.destroy());
    } finally {
      await rm(path, { force: true });
    }
  }

  /** Pauses before the core gets the result, because it then asks again soon. */
  async function pauseFor(to: PeerId): Promise<void> {
    paused.add(to);
    await pause(pauseMs, signal);
    paused.delete(to);
  }

  async function run(want: SnapshotWant): Promise<void> {
    const { to, requestId } = want;
    let [ok, full] = [true, false];
    try {
      await sendOne(want);
      metrics.count('snapshots_sent');
    } catch (error) {
      ok = false;
      full = ['overloaded', 'disk-full'].includes(asAgentError(error).code);
      if (!signal.aborted) {
        metrics.count('snapshots_failed');
        deps.onFailure(`snapshot for ${to} was not sent`, error);
      }
    }
    sending.delete(to);
    startMore();
    if (full) await pauseFor(to);
    deps.post({ type: 'snapshot-sent', to, requestId, ok });
  }

  function startMore(): void {
    for (const [to, want] of wanted) {
      if (sending.size >= besideMax) return;
      wanted.delete(to);
      sending.set(to, run(want));
    }
  }

  return {
    send: (want) => {
      const { to, requestId } = want;
      // One is in transit or was just refused. Its result answers this request too.
      if (sending.has(to) || paused.has(to) || signal.aborted) return;
      // For an absent member the core asks twice a second, possibly for weeks.
      if (!isLinked(to) || (wanted.size >= wantedMax && !wanted.has(to))) {
        deps.post({ type: 'snapshot-sent', to, requestId, ok: false });
        return;
      }
      wanted.set(to, want);
      startMore();
    },
    idle: async () => {
      while (sending.size > 0) await Promise.all(sending.values());
    },
    stop: async () => {
      wanted.clear();
      aborter.abort(new AgentError('stopped', 'the agent is stopping'));
      await Promise.all(sending.values());
    },
  };
}
