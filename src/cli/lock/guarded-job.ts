/** The command's side of the guard. It ends the job if the guard is dead or frozen. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Ms } from '#base/brand.ts';
import { workerFile } from '#base/worker-file.ts';
import { awake, deadlinePollMs, type GuardOrder, type GuardReport } from './guard-api.ts';
import { type Instant, msSince } from './instant.ts';
import { type JobScope, leftAfter, namesOf, notifyJob, signalJob } from './job-processes.ts';
import { startOf } from './process-table.ts';
import type { SignalTarget } from './signals.ts';

/** Processes that outlast SIGKILL for so long are named. */
const dyingMs: Ms = 5000;

export interface GuardedJob extends SignalTarget {
  /** Resolves once all the job's processes are gone; with null if the job was killed. */
  readonly ended: Promise<GuardReport | null>;
  /**
   * Waits for the guard's answer, and gives false if it dies without one. After its death this
   * process watches the job itself. Takes one call at a time.
   */
  isWatched(): Promise<boolean>;
  renewed(sent: Instant): void;
}

export async function startGuardedJob(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  order: GuardOrder,
  tell: (text: string) => void,
): Promise<GuardedJob> {
  const file = fileURLToPath(workerFile('guard-process', import.meta.url));
  const guard = spawn(process.execPath, [file, JSON.stringify(order), ...words], {
    detached: true,
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    env,
  });
  await once(guard, 'spawn');
  const pid = Number(guard.pid);
  const job: JobScope = { guard: pid, started: startOf(pid), mark: order.mark };
  let { sent } = order;
  let report: GuardReport | null = null;
  let isGone = false;
  let hasLapsed = false;
  /** Set while the guard owes an answer. */
  let answer: ((isAwake: boolean) => void) | null = null;

  function signal(name: NodeJS.Signals): void {
    if (!isGone) signalJob(job, name);
  }

  function checkDeadlines(): void {
    const passedMs = msSince(sent);
    if (passedMs >= order.killMs) signal('SIGKILL');
    // A guard that answers sends SIGTERM itself, and a job may take a second one for SIGKILL.
    if (passedMs < order.termMs || answer === null || hasLapsed) return;
    hasLapsed = true;
    signal('SIGTERM');
  }

  function settle(isAwake: boolean): void {
    answer?.(isAwake);
    answer = null;
  }

  function isWatched(): Promise<boolean> {
    if (!guard.connected) return Promise.resolve(true);
    return new Promise((resolve) => {
      answer = resolve;
      guard.send(awake, () => undefined);
    });
  }

  async function end(): Promise<GuardReport | null> {
    const poll = setInterval(checkDeadlines, deadlinePollMs);
    await once(guard, 'close');
    settle(false);
    clearInterval(poll);
    signal('SIGKILL');
    // From now on, the id of the guard's group may be given to another process.
    isGone = true;
    const left = await leftAfter(job, dyingMs, 'SIGKILL');
    if (left.length > 0) {
      tell(`waiting for the processes of the job that can't be killed: ${namesOf(left)}`);
      await leftAfter(job, Number.POSITIVE_INFINITY, 'SIGKILL');
    }
    return report;
  }

  guard.on('message', (message: GuardReport | typeof awake) => {
    if (message === awake) settle(true);
    else report = { ...message, hasLapsed: message.hasLapsed || hasLapsed };
  });
  return {
    ended: end(),
    signal,
    notify: (name) => notifyJob(job, name),
    isWatched,
    renewed(next) {
      if (hasLapsed) return;
      sent = next;
      // A guard that is gone needs no renewal.
      guard.send(next, () => undefined);
    },
  };
}
