/**
 * Starts at most a few HTTP reads per event-loop iteration. The same loop carries heartbeats and
 * writes, and each of those needs several iterations; hundreds of reads in every one would starve
 * them and depose the leader. Without load no read waits.
 */
import { AgentError } from '#base/error.ts';

/** Twice the server's connection limit; only pipelining gets beyond it. */
const waitingMax = 8192;

type Start = (refusal?: AgentError) => void;

/**
 * Calls `start` now or later, in order of arrival; with an error if too many wait. A read with a
 * `weight` below 1 counts as that part of one.
 */
export type ReadGate = (start: Start, weight?: number) => void;

export function createReadGate(readsPerIteration = 2): ReadGate {
  const waiting: { readonly start: Start; readonly weight: number }[] = [];
  let started = 0;

  function admit(start: Start, weight: number): void {
    if (started === 0) setImmediate(nextIteration);
    started += weight;
    start();
  }

  function nextIteration(): void {
    started = 0;
    for (let next = waiting[0]; next && started < readsPerIteration; next = waiting[0]) {
      waiting.shift();
      admit(next.start, next.weight);
    }
  }

  return (start, weight = 1) => {
    if (started < readsPerIteration) admit(start, weight);
    else if (waiting.length < waitingMax) waiting.push({ start, weight });
    else start(new AgentError('overloaded', `${waitingMax} reads are waiting already`));
  };
}
