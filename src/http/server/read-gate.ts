/**
 * Starts at most a few HTTP reads per event-loop iteration. The same loop carries heartbeats and
 * writes, and each of those needs several iterations; hundreds of reads in every one would starve
 * them and depose the leader. Without load no read waits.
 */
import { AgentError } from '../../base/error.ts';

/** Twice the server's connection limit; only pipelining gets beyond it. */
const waitingMax = 8192;

type Start = (refusal?: AgentError) => void;

/** Calls `start` now or later, in order of arrival; with an error if too many wait. */
export type ReadGate = (start: Start) => void;

export function createReadGate(readsPerIteration = 2): ReadGate {
  const waiting: Start[] = [];
  let started = 0;

  function admit(start: Start): void {
    if (started === 0) setImmediate(nextIteration);
    started += 1;
    start();
  }

  function nextIteration(): void {
    started = 0;
    for (const start of waiting.splice(0, readsPerIteration)) admit(start);
  }

  return (start) => {
    if (started < readsPerIteration) admit(start);
    else if (waiting.length < waitingMax) waiting.push(start);
    else start(new AgentError('overloaded', `${waitingMax} reads are waiting already`));
  };
}
