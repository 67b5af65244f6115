/**
 * Restarts the agent once a failed disk works again. After a store failure the process writes
 * nothing more, and only a restart can establish what is durable. So it periodically probes whether
 * the data folder accepts a write and a sync, and then requests a restart. A folder that was
 * removed or replaced, and failures that a restart can't fix, are left to the operator.
 */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError, systemCode } from '#base/error.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import type { LogStore } from '../log/api.ts';
import { createDisk, diskFreeBytesMin } from '../log/disk.ts';

const probeBackoff: Backoff = { firstMs: 5000, maxMs: 60_000 };
/** Backoff between restarts. A run that lasted for the maximum resets it. */
const restartBackoff: Backoff = { firstMs: 300_000, maxMs: 3_600_000 };

/** About one log segment, on top of the free space below which a disk counts as full. */
const probeBytes = 16 * 1024 * 1024;
const blockBytes = 1024 * 1024;

const passing: ReadonlySet<string> = new Set(['EIO', 'EROFS', 'ENOSPC', 'EDQUOT']);

/** Whether the error may be transient: a full disk, or one that can be repaired while in use. */
export const isPassingDiskError = ({ code, cause }: AgentError): boolean =>
  code === 'disk-full' || (code === 'internal' && passing.has(systemCode(cause)));

/** How many earlier restarts still count when the store fails after `ranMs`. */
export const startsInRow = (before: number, ranMs: Ms): number =>
  ranMs >= restartBackoff.maxMs ? 0 : before;

export interface FailedStore {
  /** Failed probes since the store failed. */
  readonly probes: number;
  /** Consecutive restarts for this reason before this run. */
  readonly starts: number;
  /** Since the start of this run. */
  readonly ranMs: Ms;
}

/** The delay until the next probe. A successful probe leads to a restart. */
export function nextProbeMs({ probes, starts, ranMs }: FailedStore): Ms {
  const pauseMs = backoffMs(probeBackoff, probes + 1);
  const apartMs = starts === 0 ? 0 : backoffMs(restartBackoff, starts);
  return Math.max(pauseMs, apartMs - ranMs);
}

/** The restart that the agent's host process offers. */
export interface DiskRecovery {
  /** Consecutive restarts for this reason that led to this run. */
  readonly starts: number;
  /** Requests a restart, once. `starts` includes it. */
  readonly startAnew: (starts: number) => void;
  /** Whether a restart follows the current stop. If so, the daemons keep running. */
  readonly follows: () => boolean;
}

export interface DiskRecoveryDeps {
  /** null if nothing can restart the agent. */
  readonly offer: DiskRecovery | null;
  /** A folder on the log's disk. The next start removes snapshot files left in it. */
  readonly dir: string;
  readonly log: Pick<LogStore, 'lost'>;
  readonly onFailure: (text: string, error: unknown) => void;
  /** For tests. */
  readonly takesWrites?: (dir: string) => Promise<boolean>;
}

export interface RecoveryWatch {
  /** The store has failed. */
  failed(error: AgentError): void;
  stop(): Promise<void>;
}

/** Whether the disk has free space and can write and sync as much as the log needs. */
export async function takesWrites(dir: string): Promise<boolean> {
  const disk = createDisk();
  const path = join(dir, 'probe.snapshot');
  try {
    if ((await freeBytesOf(dir)) < diskFreeBytesMin + probeBytes) return false;
    const file = await disk.create(path);
    try {
      // Random bytes, which a file system can't compress.
      const block = randomBytes(blockBytes);
      for (let at = 0; at < probeBytes; at += blockBytes) await file.write(block, at);
      await file.sync();
    } finally {
      await file.close().finally(() => disk.remove(path));
    }
    return true;
  } catch {
    // Any error means that the disk does not work yet.
    return false;
  }
}

export function createRecoveryWatch(deps: DiskRecoveryDeps): RecoveryWatch {
  const { offer, log } = deps;
  const probe = deps.takesWrites ?? takesWrites;
  const begunMs = performance.now();
  let timer: NodeJS.Timeout | null = null;
  let probing: Promise<void> = Promise.resolve();
  let stopped = false;

  async function check(from: DiskRecovery, starts: number, probes: number): Promise<void> {
    const isWell = await probe(deps.dir);
    // Checked after the probe, since removing a folder frees space. Undefined: the check failed.
    const lost = await log.lost().catch(() => undefined);
    if (typeof lost === 'string') {
      const text = `${lost} was removed or replaced; start the agent by hand`;
      deps.onFailure('the data folder is lost', new AgentError('damaged', text));
    } else if (!isWell || lost === undefined) checkLater(from, starts, probes + 1);
    else if (!stopped) from.startAnew(starts + 1);
  }

  function checkLater(from: DiskRecovery, starts: number, probes: number): void {
    if (stopped) return;
    const ranMs = performance.now() - begunMs;
    timer = setTimeout(() => {
      probing = check(from, starts, probes);
    }, nextProbeMs({ probes, starts, ranMs }));
  }

  return {
    failed: (error) => {
      if (offer === null || !isPassingDiskError(error)) return;
      checkLater(offer, startsInRow(offer.starts, performance.now() - begunMs), 0);
    },
    stop: async () => {
      stopped = true;
      if (timer !== null) clearTimeout(timer);
      await probing;
    },
  };
}
