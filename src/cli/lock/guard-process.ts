/**
 * The guard of a locked job. It leads a session and a process group of its own, starts the job in
 * that group, and kills the whole group, itself included, before the lock can run out. So the job
 * ends in time even if the command `lock` is killed or frozen.
 */
import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../../base/brand.ts';
import { systemCode } from '../../base/error.ts';
import { systemReason } from '../../base/system-reason.ts';
import { listenersOf } from '../../daemons/proc.ts';
import { awake, deadlinePollMs, type GuardOrder, type GuardReport } from './guard-api.ts';
import { type Instant, msSince } from './instant.ts';

/** What a job leaves behind, such as the reader of its log, gets this long before each signal. */
const leftoverMs: Ms = 500;
const passedSignals = ['TERM', 'INT', 'HUP', 'QUIT', 'USR1', 'USR2'];

const [orderText = '', program = '', ...args] = process.argv.slice(2);
const order = JSON.parse(orderText) as GuardOrder;
let { sent } = order;
let hasLapsed = false;

const signalGroup = (signal: NodeJS.Signals): void => void process.kill(-process.pid, signal);

function lapse(): void {
  if (hasLapsed) return;
  hasLapsed = true;
  signalGroup('SIGTERM');
}

function checkDeadlines(): void {
  const passedMs = msSince(sent);
  if (passedMs >= order.killMs) signalGroup('SIGKILL');
  if (passedMs >= order.termMs) lapse();
}

async function leftoversEnd(): Promise<boolean> {
  for (const endMs = performance.now() + leftoverMs; performance.now() < endMs; await wait(20))
    if ((await listenersOf(process.pid)).length === 0) return true;
  return false;
}

async function finish(end: Omit<GuardReport, 'hasLapsed'>): Promise<void> {
  const report: GuardReport = { ...end, hasLapsed };
  if (process.connected) await new Promise((sent) => process.send?.(report, sent));
  if (!(await leftoversEnd())) {
    signalGroup('SIGTERM');
    await leftoversEnd();
  }
}

function runJob(): Promise<Omit<GuardReport, 'hasLapsed'>> {
  return new Promise((resolve) => {
    const job = spawn(program, args, { stdio: 'inherit' });
    job.on('exit', (code, signal) =>
      resolve({ code: code ?? 128 + (signal === null ? 0 : constants.signals[signal]) }),
    );
    job.on('error', (thrown) =>
      resolve({ code: systemCode(thrown) === 'ENOENT' ? 127 : 126, error: systemReason(thrown) }),
    );
  });
}

// The signals for the job reach the whole group.
for (const name of passedSignals) process.on(`SIG${name}`, () => undefined);
process.on('message', (message: Instant | typeof awake) => {
  if (message === awake) process.send?.(awake, () => undefined);
  else if (!hasLapsed) sent = message;
});
process.on('disconnect', lapse);
// If the guard and the command are killed together, this shell's input ends. It kills the group.
const lastResort = `trap '' ${passedSignals.join(' ')}; read line; kill -s KILL 0`;
spawn('/bin/sh', ['-c', lastResort], { stdio: ['pipe', 'ignore', 'ignore'] });
setInterval(checkDeadlines, deadlinePollMs);

try {
  if (process.connected && msSince(sent) < order.termMs) await finish(await runJob());
} finally {
  signalGroup('SIGKILL');
}
