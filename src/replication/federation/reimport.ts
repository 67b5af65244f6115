/**
 * Imports blocks again for pins that an ipfs-cluster peer gave up. Content allocated only to other
 * peers is unpinned in the leader's kubo, whose garbage collection may remove it before they have
 * fetched it. A local pin would not help, because ipfs-cluster unpins on each peer what is
 * allocated only to others. So the current leader imports what is gone.
 */
import type { Ms } from '../../base/brand.ts';
import type { MirrorChanges, Target } from './mirror-changes.ts';

/** Peers try by themselves every 12 minutes. */
const everyMs: Ms = 300_000;

export interface Reimports {
  /** Starts a sequential pass over the failed pins in the background, if one is due. */
  trigger(to: Target): void;
  ended(): Promise<void>;
}

export function createReimports(
  change: Pick<MirrorChanges, 'failed' | 'refill'>,
  deps: { readonly nowMs: () => Ms; readonly onFailure: (error: unknown) => void },
): Reimports {
  let dueMs = Number.NEGATIVE_INFINITY;
  let running: Promise<void> | null = null;

  async function pass(to: Target): Promise<void> {
    for (const cid of await change.failed(to)) await change.refill(to, cid).catch(deps.onFailure);
  }

  return {
    trigger: (to) => {
      if (running !== null || deps.nowMs() < dueMs) return;
      running = pass(to)
        .catch(deps.onFailure)
        .finally(() => {
          running = null;
          dueMs = deps.nowMs() + everyMs;
        });
    },
    ended: async () => {
      await running;
    },
  };
}
