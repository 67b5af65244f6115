/**
 * Reads every node's own replica throughout a round, and checks that none claims to be newer than
 * the first acknowledged write that it lacks.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Invocation } from './history.ts';

const readEveryMs = 200;
/** Covers a round trip, and the clock differences between processes. */
const toleranceMs = 250;

export interface LocalRead {
  readonly node: string;
  readonly startMs: number;
  readonly appliedIndex: number;
  readonly staleMs: number;
}

type Read = () => Promise<Response>;

/** Reads until the returned function is called, which returns all reads that stated an age. */
export function watchStaleness(nodes: ReadonlyMap<string, Read>, nowMs: () => number) {
  const reads: LocalRead[] = [];
  let running = true;
  const lanes = [...nodes].map(async ([node, read]) => {
    for (; running; await wait(readEveryMs)) {
      const startMs = nowMs();
      // A node that is down or cut off makes no claim.
      const body = await read()
        .then((response) => response.json())
        .catch(() => ({}));
      const { appliedIndex, staleMs } = body as Partial<LocalRead>;
      if (typeof appliedIndex === 'number' && typeof staleMs === 'number')
        reads.push({ node, startMs, appliedIndex, staleMs });
    }
  });
  return async (): Promise<readonly LocalRead[]> => {
    running = false;
    await Promise.all(lanes);
    return reads;
  };
}

/** The reads that lacked a write which was acknowledged before the time that they claimed. */
export function understated(
  reads: readonly LocalRead[],
  history: readonly Invocation[],
): LocalRead[] {
  return reads.filter(({ startMs, staleMs, appliedIndex }) =>
    history.some(
      ({ answer, endMs }) =>
        answer?.type === 'done' &&
        answer.version > appliedIndex &&
        endMs < startMs - staleMs - toleranceMs,
    ),
  );
}
