/**
 * The guard of a locked job. It leads a session of its own, starts the job in it, and kills all the
 * job's processes and itself before the lock can run out. So the job ends in time even if the
 * command `lock` is killed or frozen.
 */
import { type SpawnSyncReturns, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { Worker } from 'node:worker_threads';
import type { Ms } from '#base/brand.ts';
import { systemCode } from '#base/error.ts';
import { systemReason } from '#base/system-reason.ts';
import { awake, deadlinePollMs, type GuardOrder, type GuardReport } from './guard-api.ts';
import { type Instant, msSince } from './instant.ts';
import {
  type JobScope,
  leftAfter,
  namesOf,
  processesOf,
  send,
  signalJob,
} from './job-processes.ts';
import { startOf } from './process-table.ts';

/** What is left after `--linger` gets this long between SIGTERM and SIGKILL. */
const leftoverMs: Ms = 5000;
/** A process that outlasts SIGKILL for so long belongs to another user, or hangs in the kernel. */
const sweepMs: Ms = 10_000;
const passedSignals = ['TERM', 'INT', 'HUP', 'QUIT', 'USR1', 'USR2'];
/** Node does not tell the number of a real-time signal. */
const unknownSignalCode = 255;

type End = Pick<GuardReport, 'code' | 'error'>;

/** `spawn` reports death by a real-time signal as exit code 0. `spawnSync` needs a thread. */
const runnerSource = `
  const { parentPort } = process.getBuiltinModule('node:worker_threads');
  const { spawnSync } = process.getBuiltinModule('node:child_process');
  parentPort.once('message', ({ program, args, env }) => {
    const { status, signal, error } = spawnSync(program, args, { stdio: 'inherit', env });
    const fields = error && { ...error, message: error.message };
    parentPort.postMessage({ status, signal, error: fields });
  });`;

function endOf({ status, signal, error }: SpawnSyncReturns<unknown>): End {
  if (!error)
    return { code: status ?? (signal ? 128 + constants.signals[signal] : unknownSignalCode) };
  const thrown = Object.assign(new Error(error.message), error);
  return { code: systemCode(thrown) === 'ENOENT' ? 127 : 126, error: systemReason(thrown) };
}

/**
 * Starts a shell in another session, whose input ends when the guard dies. It then kills the job,
 * in case the command is dead too. The result calls that off.
 */
function startLastResort(job: JobScope): () => Promise<unknown> {
  const ignoring = `trap '' ${passedSignals.join(' ')}`;
  const script = `${ignoring}; read line && exit; kill -s KILL -- -$0; exec "$@"`;
  const sweeper = [process.execPath, String(process.argv[1]), JSON.stringify(job)];
  const { stdin } = spawn('/bin/sh', ['-c', script, String(job.guard), ...sweeper], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  stdin.on('error', () => undefined);
  return () => new Promise((written) => stdin.write('\n', written));
}

async function guard(order: GuardOrder, program: string, args: readonly string[]): Promise<void> {
  const job: JobScope = { guard: process.pid, started: startOf(process.pid), mark: order.mark };
  let { sent } = order;
  let hasLapsed = false;

  function killAll(): void {
    try {
      for (const { pid } of processesOf(job)) send(pid, 'SIGKILL');
    } finally {
      send(-job.guard, 'SIGKILL');
    }
  }

  function lapse(): void {
    if (hasLapsed) return;
    hasLapsed = true;
    signalJob(job, 'SIGTERM');
  }

  process.on('message', (message: Instant | typeof awake) => {
    if (message === awake) process.send?.(awake, () => undefined);
    else if (!hasLapsed) sent = message;
  });
  process.on('disconnect', lapse);
  setInterval(() => {
    const passedMs = msSince(sent);
    if (passedMs >= order.killMs) killAll();
    if (passedMs >= order.termMs) lapse();
  }, deadlinePollMs);

  try {
    const runner = new Worker(runnerSource, { eval: true, stdout: true, stderr: true });
    const callOffLastResort = startLastResort(job);
    await once(runner, 'online');
    if (!process.connected || msSince(sent) >= order.termMs) return;
    // The signals for the job reach the guard too. Until now they have ended it, and no job starts.
    for (const name of passedSignals) process.on(`SIG${name}`, () => undefined);
    runner.postMessage({ program, args, env: { ...process.env, [job.mark]: '1' } });
    const [result] = await once(runner, 'message');
    const left = await leftAfter(job, order.lingerMs);
    const report: GuardReport = { ...endOf(result), hasLapsed, ended: namesOf(left) };
    if (process.connected) await new Promise((told) => process.send?.(report, told));
    if (left.length === 0) await callOffLastResort();
    else {
      if (!hasLapsed) signalJob(job, 'SIGTERM');
      await leftAfter(job, leftoverMs);
    }
  } finally {
    killAll();
  }
}

// Without a job to start, this is the last resort's sweep.
const [orderText = '', program, ...args] = process.argv.slice(2);
if (program === undefined) await leftAfter(JSON.parse(orderText) as JobScope, sweepMs, 'SIGKILL');
else await guard(JSON.parse(orderText) as GuardOrder, program, args);
