/**
 * Commits the changes that all write one row, such as the count of a pin's holds. They would use up
 * each other's attempts, so a node makes them one after the other. Only nodes then compete, and a
 * change is planned again for as long as its time limit allows.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { commit, overloadedBy, type Plan, type Propose } from './commit.ts';

/**
 * The leader sees each change first, so it would win every race while it has changes waiting. A
 * node therefore rests after each such streak.
 */
const streak = { workMs: 200, restMs: 100 };
const waitingMax = 4096;

interface Queue {
  last: Promise<unknown>;
  waiting: number;
  restedMs: Ms;
}

export interface QueuedCommit {
  /** Stands for this node. */
  readonly node: object;
  /** What the changes have in common, for the text of a refusal. Each has a queue of its own. */
  readonly subject: string;
  /** No attempt begins after this time. */
  readonly timeoutMs: Ms;
}

const queuesOfNodes = new WeakMap<object, Map<string, Queue>>();

/** Like `commit`. */
export async function commitInOrder<T>(
  { node, subject, timeoutMs }: QueuedCommit,
  propose: Propose,
  plan: (attempt: number) => Promise<Plan<T>>,
): Promise<T> {
  const nowMs = performance.now();
  const queues = queuesOfNodes.get(node) ?? new Map<string, Queue>();
  const queue = queues.get(subject) ?? { last: Promise.resolve(), waiting: 0, restedMs: nowMs };
  queuesOfNodes.set(node, queues.set(subject, queue));
  if (queue.waiting >= waitingMax) throw overloadedBy(subject);
  const hasTime = (): boolean => performance.now() < nowMs + timeoutMs;
  async function run(): Promise<T> {
    if (performance.now() - queue.restedMs > streak.workMs) {
      await wait(streak.restMs);
      queue.restedMs = performance.now();
    }
    if (!hasTime()) throw overloadedBy(subject);
    return commit(propose, plan, subject, hasTime);
  }
  queue.waiting += 1;
  const done = queue.last.then(run, run);
  queue.last = done;
  try {
    return await done;
  } finally {
    queue.waiting -= 1;
    if (queue.waiting === 0) queues.delete(subject);
  }
}
