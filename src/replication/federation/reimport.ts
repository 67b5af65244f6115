/**
 * Blocks for pins that a peer of ipfs-cluster gave up. What only others are to hold lies unpinned
 * in the leader's kubo, whose garbage collection may take it before they have it. A pin there would
 * not keep it, because ipfs-cluster unpins on each peer what only others are to hold. So what is
 * gone is brought anew, by whoever leads now.
 */
import type { Ms } from '../../base/brand.ts';
import type { MirrorChanges, Target } from './mirror-changes.ts';

/** Peers try by themselves every 12 minutes. */
const everyMs: Ms = 300_000;

export interface Reimports {
  /** Begins a pass over them, one after the other, if it is time for one; nobody waits for it. */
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
