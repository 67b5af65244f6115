/**
 * Syncs a folder again after each change. It compares listings, which also works on network file
 * systems and when a build removes the whole folder and makes it anew.
 */
import { hash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../../base/brand.ts';
import { exitCodes } from '../exit-code.ts';
import { stampOf } from './file-cache.ts';
import type { Listing } from './local-dag.ts';

const pauseMsMin: Ms = 500;
const retryMs: Ms = 5000;
/** Listing takes at most a tenth of the time. */
const pausePerListing = 9;

export interface WatchDeps {
  list(): Promise<Listing>;
  sync(listing: Listing): Promise<void>;
  /** Prints a failure, and returns its exit code. */
  report(thrown: unknown): number;
  /** @default setTimeout */
  readonly pause?: (ms: Ms) => Promise<void>;
}

const digestOf = ({ tree }: Listing): string => hash('sha256', tree.items.map(stampOf).join('\0'));

/**
 * Waits until two listings in a row are equal, so that half of a build is not published. Resolves
 * with an exit code after a failure that waiting cannot cure.
 */
export async function watchFolder({ list, sync, report, pause = wait }: WatchDeps) {
  let synced: string | null = null;
  let previous: string | null = null;
  let lastFailure: string | null = null;
  for (;;) {
    const begunMs = performance.now();
    let pauseMs = retryMs;
    try {
      const listing = await list();
      pauseMs = Math.max(pauseMsMin, (performance.now() - begunMs) * pausePerListing);
      const digest = digestOf(listing);
      const isAtRest = digest === previous;
      previous = digest;
      if (isAtRest && digest !== synced) {
        await sync(listing);
        synced = digest;
      }
      lastFailure = null;
    } catch (thrown) {
      const exit = String(thrown) === lastFailure ? exitCodes.failure : report(thrown);
      if (exit === exitCodes.usage || exit === exitCodes.refused) return exit;
      pauseMs = lastFailure === null ? pauseMsMin : retryMs;
      lastFailure = String(thrown);
    }
    await pause(pauseMs);
  }
}
