/** The command's side of the guard. It ends the job's group if the guard is dead or frozen. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { systemCode } from '../../base/error.ts';
import { workerFile } from '../../base/worker-file.ts';
import { outlives } from '../../daemons/proc.ts';
import { awake, deadlinePollMs, type GuardOrder, type GuardReport } from './guard-api.ts';
import { type Instant, msSince } from './instant.ts';

export interface GuardedJob {
  /** Resolves once the whole process group is gone; with null if the job was killed with it. */
  readonly ended: Promise<GuardReport | null>;
  /**
   * Waits for the guard's answer, and gives false if it dies without one. After its death this
   * process watches the group itself. Takes one call at a time.
   */
  isWatched(): Promise<boolean>;
  renewed(sent: Instant): void;
  signal(signal: NodeJS.Signals): void;
}

export async function startGuardedJob(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  order: GuardOrder,
): Promise<GuardedJob> {
  const file = fileURLToPath(workerFile('guard-process', import.meta.url));
  const guard = spawn(process.execPath, [file, JSON.stringify(order), ...words], {
    detached: true,
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    env,
  });
  await once(guard, 'spawn');
  const group = Number(guard.pid);
  let { sent } = order;
  let report: GuardReport | null = null;
  let isGone = false;
  let hasLapsed = false;
  /** Set while the guard owes an answer. */
  let answer: ((isAwake: boolean) => void) | null = null;

  function signal(name: NodeJS.Signals): void {
    try {
      if (!isGone) process.kill(-group, name);
    } catch (thrown) {
      // The group is empty, or only processes of another user are left. `ended` waits for those.
      if (!['ESRCH', 'EPERM'].includes(systemCode(thrown) ?? '')) throw thrown;
    }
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
    for (signal('SIGKILL'); await outlives(group); signal('SIGKILL')) await wait(10);
    isGone = true;
    clearInterval(poll);
    return report;
  }

  guard.on('message', (message: GuardReport | typeof awake) => {
    if (message === awake) settle(true);
    else report = { ...message, hasLapsed: message.hasLapsed || hasLapsed };
  });
  return {
    ended: end(),
    signal,
    isWatched,
    renewed(next) {
      if (hasLapsed) return;
      sent = next;
      // A guard that is gone needs no renewal.
      guard.send(next, () => undefined);
    },
  };
}
