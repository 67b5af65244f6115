/** The leader's loop that releases replaced pins and the old versions of names. */

import type { Ms } from '../base/brand.ts';
import { asAgentError } from '../base/error.ts';
import type { Agent } from '../http/agent.ts';
import { createReconcileLoop, type ReconcileLoop } from '../system/reconcile-loop.ts';
import { releaseOldVersions } from './names/old-versions.ts';
import { releaseReplacedPins } from './requests/replaced-pins.ts';

const periodMs: Ms = 2000;

/** `onBug` gets internal errors. Others, such as a lost leadership, pass by themselves. */
export function createReleaseLoop(agent: Agent, onBug: (error: unknown) => void): ReconcileLoop {
  const onFailure = (error: unknown): void => {
    if (asAgentError(error).code === 'internal') onBug(error);
  };
  return createReconcileLoop({
    periodMs,
    gatherMs: 0,
    apartMs: periodMs,
    run: async () => {
      const begunMs = performance.now();
      await releaseReplacedPins(agent).catch(onFailure);
      await releaseOldVersions(agent);
      return performance.now() - begunMs;
    },
    onFailure,
  });
}
