/**
 * Holds the proposals of concurrent adds back for a moment and makes them together. Their entries
 * then share one message, one fsync and one transaction on every node.
 */
import type { Ms } from '../base/brand.ts';
import type { Proposer } from '../node/replica/proposer.ts';

const gatherMs: Ms = 25;

/**
 * `running`: the number of adds in progress. A group goes once it has half of them, so that the
 * other half is being stored meanwhile.
 */
export function gathered(propose: Proposer['propose'], running: () => number): Proposer['propose'] {
  const waiting: (() => void)[] = [];
  let timer: NodeJS.Timeout | undefined;
  const release = (): void => {
    clearTimeout(timer);
    for (const resume of waiting.splice(0)) resume();
  };
  return async (command, options) => {
    await new Promise<void>((resume) => {
      if (waiting.push(resume) >= running() / 2) release();
      else if (waiting.length === 1) timer = setTimeout(release, gatherMs);
    });
    return propose(command, options);
  };
}
