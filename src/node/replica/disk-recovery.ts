/**
 * The way back of a store that failed. The run that saw it fail writes nothing more; a new start
 * finds out what is durable. So this run looks now and then whether its folder takes a write and a
 * sync again, and then asks for what a person would do: a new start. A folder that was removed or
 * replaced, and failures that no start mends, are left to people.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { Ms } from '../../base/brand.ts';
import { AgentError, systemCode } from '../../base/error.ts';
import type { LogStore } from '../../store/api.ts';
import { createDisk, diskFreeBytesMin, freeBytesOf } from '../../store/disk.ts';

const lookMsMin: Ms = 5000;
const lookMsMax: Ms = 60_000;
/** From one new start to the next; a run that wrote for the longest of it counts as a success. */
const apartMsMin: Ms = 300_000;
const apartMsMax: Ms = 3_600_000;

/** About a segment of the log, above what makes a disk count as full. */
const probeBytes = 16 * 1024 * 1024;
const blockBytes = 1024 * 1024;

const passing: ReadonlySet<string> = new Set(['EIO', 'EROFS', 'ENOSPC', 'EDQUOT']);

/** A full disk, or one that refused and may be mended below the running agent. */
export const mayPass = ({ code, cause }: AgentError): boolean =>
  code === 'disk-full' || (code === 'internal' && passing.has(systemCode(cause)));

/** Of the new starts before this run, those that still count when its store fails after `ranMs`. */
export const startsInRow = (before: number, ranMs: Ms): number =>
  ranMs >= apartMsMax ? 0 : before;

export interface FailedStore {
  /** Looks since it failed, all in vain. */
  readonly looks: number;
  /** New starts for this reason before this run, one soon after the other. */
  readonly starts: number;
  /** Since the start of this run. */
  readonly ranMs: Ms;
}

/** How long to wait for the next look. One that finds the disk well is followed by a new start. */
export function nextProbeMs({ looks, starts, ranMs }: FailedStore): Ms {
  const pauseMs = Math.min(lookMsMax, lookMsMin * 2 ** looks);
  const apartMs = starts === 0 ? 0 : Math.min(apartMsMax, apartMsMin * 2 ** (starts - 1));
  return Math.max(pauseMs, apartMs - ranMs);
}

/** What whoever runs the agent offers: a new start. */
export interface DiskRecovery {
  /** New starts for this reason that led to this run. */
  readonly starts: number;
  /** Asks for the next one, once; `starts` counts it. */
  readonly startAnew: (starts: number) => void;
  /** Whether it follows on the stop that is under way: daemons are left to it. */
  readonly follows: () => boolean;
}

export interface DiskRecoveryDeps {
  /** null: nobody could start the agent anew. */
  readonly offer: DiskRecovery | null;
  /** On the disk of the log; the next start removes snapshots that are left in it. */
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

/** Whether there is room, and as much as the log will want is written and synced. */
export async function takesWrites(dir: string): Promise<boolean> {
  const disk = createDisk();
  const path = join(dir, 'probe.snapshot');
  try {
    if ((await freeBytesOf(dir)) < diskFreeBytesMin + probeBytes) return false;
    const file = await disk.create(path);
    try {
      // Nothing that a file system could make smaller.
      const block = randomBytes(blockBytes);
      for (let at = 0; at < probeBytes; at += blockBytes) await file.write(block, at);
      await file.sync();
    } finally {
      await file.close().finally(() => disk.remove(path));
    }
    return true;
  } catch {
    // Whatever it says, it isn't well yet.
    return false;
  }
}

export function createRecoveryWatch(deps: DiskRecoveryDeps): RecoveryWatch {
  const { offer, log } = deps;
  const probe = deps.takesWrites ?? takesWrites;
  const begunMs = performance.now();
  let timer: NodeJS.Timeout | null = null;
  let looking: Promise<void> = Promise.resolve();
  let stopped = false;

  async function look(from: DiskRecovery, starts: number, looks: number): Promise<void> {
    const isWell = await probe(deps.dir);
    // After the probe, since whoever removes a folder makes room. Undefined: it can't be told now.
    const lost = await log.lost().catch(() => undefined);
    if (typeof lost === 'string') {
      const text = `${lost} was removed or replaced; start the agent by hand`;
      deps.onFailure('the data folder is lost', new AgentError('damaged', text));
    } else if (!isWell || lost === undefined) lookLater(from, starts, looks + 1);
    else if (!stopped) from.startAnew(starts + 1);
  }

  function lookLater(from: DiskRecovery, starts: number, looks: number): void {
    if (stopped) return;
    const ranMs = performance.now() - begunMs;
    timer = setTimeout(() => {
      looking = look(from, starts, looks);
    }, nextProbeMs({ looks, starts, ranMs }));
  }

  return {
    failed: (error) => {
      if (offer === null || !mayPass(error)) return;
      lookLater(offer, startsInRow(offer.starts, performance.now() - begunMs), 0);
    },
    stop: async () => {
      stopped = true;
      if (timer !== null) clearTimeout(timer);
      await looking;
    },
  };
}
