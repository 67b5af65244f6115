/**
 * Holds the proposals of concurrent adds back for a moment and makes them together. Their entries
 * then share one message, one fsync and one transaction on every node.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../base/brand.ts';
import type { Proposer } from '../node/replica/proposer.ts';

const gatherMs: Ms = 10;

/** `running`: the number of adds in progress. An add that runs alone does not wait. */
export function gathered(propose: Proposer['propose'], running: () => number): Proposer['propose'] {
  let gathering: Promise<void> | null = null;
  return async (command, options) => {
    if (running() > 1) {
      gathering ??= wait(gatherMs).then(() => {
        gathering = null;
      });
      await gathering;
    }
    return propose(command, options);
  };
}
