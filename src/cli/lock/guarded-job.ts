/** The command's side of the guard. It kills the job's group if the guard is dead or frozen. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { systemCode } from '../../base/error.ts';
import { workerFile } from '../../base/worker-file.ts';
import { outlives } from '../../daemons/proc.ts';
import { deadlinePollMs, type GuardOrder, type GuardReport } from './guard-api.ts';
import { type Instant, msSince } from './instant.ts';

export interface GuardedJob {
  /** Resolves once the whole process group is gone; with null if the job was killed with it. */
  readonly ended: Promise<GuardReport | null>;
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

  function signal(name: NodeJS.Signals): void {
    try {
      if (!isGone) process.kill(-group, name);
    } catch (thrown) {
      // The group is empty, or only processes of another user are left. `ended` waits for those.
      if (!['ESRCH', 'EPERM'].includes(systemCode(thrown) ?? '')) throw thrown;
    }
  }

  async function end(): Promise<GuardReport | null> {
    const poll = setInterval(() => {
      if (msSince(sent) >= order.killMs) signal('SIGKILL');
    }, deadlinePollMs);
    await once(guard, 'close');
    for (signal('SIGKILL'); await outlives(group); signal('SIGKILL')) await wait(10);
    isGone = true;
    clearInterval(poll);
    return report;
  }

  guard.on('message', (message: GuardReport) => {
    report = message;
  });
  return {
    ended: end(),
    signal,
    renewed(next) {
      sent = next;
      // A guard that is gone needs no renewal.
      guard.send(next, () => undefined);
    },
  };
}
