/**
 * Finds and signals the processes of a locked job: those in its guard's session, those that have
 * the job's mark in their environment, and the descendants of both. A process group is not enough,
 * because `timeout`, `setsid` and shells with job control leave it.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { systemCode } from '#base/error.ts';
import { type ListedProcess, processTable } from './process-table.ts';

/** A list misses a process that forks and exits meanwhile, so two lists must agree. */
const secondLookMs: Ms = 10;
const pollMsMax: Ms = 250;

export interface JobScope {
  /** The guard's pid, which is also the id of its session and its process group. */
  readonly guard: number;
  /** The guard's start, as `ListedProcess.started`. */
  readonly started: number;
  /** The name of a variable that only this job has. Under nested locks, a job has one for each. */
  readonly mark: string;
}

/** The guard is not among them. Environments are read last, because such a read can block. */
export function* processesOf(
  { guard, started, mark }: JobScope,
  table: readonly ListedProcess[] = processTable(),
): Generator<ListedProcess> {
  const isReused = table.some((one) => one.pid === guard && one.started !== started);
  const younger = table.filter((one) => one.started >= started && one.pid !== guard);
  const children = Map.groupBy(younger, (one) => one.parent);
  const found = new Set<number>();
  function* family(one: ListedProcess): Generator<ListedProcess> {
    if (found.has(one.pid)) return;
    found.add(one.pid);
    yield one;
    for (const child of children.get(one.pid) ?? []) yield* family(child);
  }
  for (const one of younger) if (one.session === guard && !isReused) yield* family(one);
  for (const one of younger) if (!found.has(one.pid) && one.hasVariable(mark)) yield* family(one);
}

/** A negative pid is a process group. */
export function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (thrown) {
    // It has ended, or it belongs to another user.
    if (!['ESRCH', 'EPERM'].includes(systemCode(thrown))) throw thrown;
  }
}

/** Signals each process once, and the guard too. */
export function signalJob(job: JobScope, signal: NodeJS.Signals): void {
  const table = processTable();
  send(-job.guard, signal);
  for (const one of processesOf(job, table)) if (one.group !== job.guard) send(one.pid, signal);
}

/**
 * Passes a signal that is no order to stop, such as one to reload. It goes to the processes that
 * handle it, since it would end the others. A parent that handles it decides for its children.
 */
export function notifyJob(job: JobScope, signal: NodeJS.Signals): void {
  const handlers = [...processesOf(job)].filter((one) => one.handles(signal));
  const pids = new Set(handlers.map((one) => one.pid));
  for (const one of handlers) if (!pids.has(one.parent)) send(one.pid, signal);
}

/** Waits for the end of all the job's processes. Resolves with those that outlast `limitMs`. */
export async function leftAfter(
  job: JobScope,
  limitMs: Ms,
  signal?: NodeJS.Signals,
): Promise<ListedProcess[]> {
  const startMs = performance.now();
  for (let wasEmpty = false; ;) {
    const left: ListedProcess[] = [];
    for (const one of processesOf(job)) {
      if (signal !== undefined) send(one.pid, signal);
      left.push(one);
    }
    const passedMs = performance.now() - startMs;
    if (left.length === 0 ? wasEmpty : passedMs >= limitMs) return left;
    wasEmpty = left.length === 0;
    await wait(wasEmpty ? secondLookMs : Math.min(secondLookMs + passedMs / 4, pollMsMax));
  }
}

const namesMax = 10;

/** Without their arguments, which may hold secrets. */
export function namesOf(processes: readonly ListedProcess[]): string {
  const names = processes.slice(0, namesMax).map(({ name, pid }) => `${name} (pid ${pid})`);
  const more = processes.length - names.length;
  return names.join(', ') + (more > 0 ? ` and ${more} more` : '');
}
