/** A bounded list of long-running tasks that callers can watch. The oldest finished go first. */

import { randomUUID } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import type { Answer } from '#base/wire/answers/answer.ts';

const tasksMax = 500;

export interface Tasks {
  list(): Task[];
  /** Waits up to `waitMs` for the tasks that are running now. Returns how many still run. */
  finish(kind: Task['kind'], waitMs: Ms): Promise<number>;
  /** Runs `work` as a task; its end is the task's end. A hidden one is awaited, but not listed. */
  run<T>(
    options: {
      kind: Task['kind'];
      bytesTotal: number | null;
      isHidden: boolean;
      /** The part of the work's result that is listed; by default all of it. */
      shown?: (result: T) => unknown;
    },
    work: (task: { readonly id: string; progress(bytes: number): void }) => Promise<T>,
  ): Promise<T>;
}

export function createTasks(wallMs: () => Ms): Tasks {
  const tasks = new Map<string, Task>();
  const ends = new Map<string, { kind: Task['kind']; end: Promise<void> }>();
  const now = (): string => new Date(wallMs()).toISOString();
  const update = (id: string, change: Partial<Task>): void => {
    const task = tasks.get(id);
    if (task !== undefined) tasks.set(id, { ...task, ...change });
  };

  function evictEnded(): void {
    if (tasks.size < tasksMax) return;
    for (const { id, state } of tasks.values())
      if (state !== 'running') return void tasks.delete(id);
  }

  return {
    list: () => [...tasks.values()],
    finish: async (kind, waitMs) => {
      const running = [...ends].filter(([, task]) => task.kind === kind);
      const all = Promise.all(running.map(([, { end }]) => end));
      await Promise.allSettled([within(waitMs, 'the running tasks', all)]);
      return running.filter(([id]) => ends.has(id)).length;
    },
    run: async ({ kind, bytesTotal, isHidden, shown }, work) => {
      const id = randomUUID();
      const task: Task = {
        id,
        kind,
        state: 'running',
        bytesDone: 0,
        bytesTotal,
        startedAt: now(),
        endedAt: null,
        error: null,
        result: null,
      };
      if (!isHidden) {
        evictEnded();
        tasks.set(id, task);
      }
      const end = Promise.withResolvers<void>();
      ends.set(id, { kind, end: end.promise });
      try {
        const result = await work({ id, progress: (bytesDone) => update(id, { bytesDone }) });
        update(id, { state: 'done', endedAt: now(), result: shown?.(result) ?? result });
        return result;
      } catch (thrown) {
        const { code, message } = asAgentError(thrown);
        update(id, { state: 'failed', endedAt: now(), error: `${code}: ${message}` });
        throw thrown;
      } finally {
        ends.delete(id);
        end.resolve();
      }
    },
  };
}

/** Long work that a caller may watch. */
export type Task = Omit<Answer<'Task'>, 'result'> & { readonly result: unknown };
