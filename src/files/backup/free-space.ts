/**
 * Checks a target's free space after a run. Space comes back only with a whole generation, so
 * `prune` asks for a new one when that frees enough. A run begins it only if the nightly runs still
 * fit beside it.
 */
import { dirname } from 'node:path';
import { z } from 'zod';
import { sizeOf } from '#base/words.ts';
import type { History } from './history.ts';
import { bytesOfGeneration, bytesOfGenerations, type Generation } from './layout.ts';
import { nullIfLost, type Repository, readEncryptedJson, writeJson } from './repository.ts';
import type { Snapshot } from './snapshots.ts';

/** Space is low below this many typical runs, or below this fraction of a generation. */
const reserve = { runs: 14, share: 0.1 };
const runsCompared = 7;

const renewalSchema = z.object({ bytes: z.number() });

export interface SpaceReport {
  readonly isRenewalDue: boolean;
  /** A warning about low space, or null. */
  readonly shortage: string | null;
}

/** `bytes` is what the new generation will take. */
export async function askForRenewal(
  repository: Repository,
  { paths }: Generation,
  bytes: number,
): Promise<void> {
  await writeJson(repository, paths.renewal, { bytes });
}

/** The median of the last runs, without the generation's first. */
function usualBytesOf({ snapshots }: History, made: Snapshot): number {
  const sizes = [made, ...snapshots]
    .filter(({ generation }) => generation === made.generation)
    .slice(0, -1)
    .slice(0, runsCompared)
    .map(({ manifest }) => manifest.sentBytes)
    .sort((a, b) => a - b);
  return sizes[(sizes.length - 1) >> 1] ?? 0;
}

export async function checkFreeSpace(history: History, made: Snapshot): Promise<SpaceReport> {
  const { repository } = history;
  const { target, generations } = repository;
  const { number, files, paths } = made.generation;
  const usualBytes = usualBytesOf(history, made);
  const reserveBytes = Math.max(
    reserve.runs * usualBytes,
    reserve.share * bytesOfGeneration(made.generation),
  );
  const short = (free: number, why: string): SpaceReport => ({
    isRenewalDue: false,
    shortage: `${target.shown} has only ${sizeOf(free)} free, ${why}`,
  });
  const renewal =
    files.has(paths.renewal) &&
    (await readEncryptedJson(repository, paths.renewal, renewalSchema).catch(nullIfLost));
  if (renewal) {
    const free = (await target.freeBytes()) ?? Infinity;
    const begun = bytesOfGenerations(generations.filter((one) => one.number > number));
    const needed = renewal.bytes - begun + reserveBytes;
    if (free >= needed) return { isRenewalDue: true, shortage: null };
    return short(
      free,
      `and needs ${sizeOf(needed)} for a new generation before old content can go`,
    );
  }
  const free = (await target.freeBytes(dirname(paths.pack('')))) ?? Infinity;
  if (free >= reserveBytes) return { isRenewalDue: false, shortage: null };
  return short(free, `and should have ${sizeOf(reserveBytes)} for the next runs`);
}
