/** Runs a job under a granted lock: renews the lock, passes signals on, and releases it. */
import { randomBytes } from 'node:crypto';
import { type Client, ClientError } from '#api/client/index.ts';
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { renewalPauseMs, timetableOf } from '#fleet/locks/rules/timetable.ts';
import { explainFailure } from '../client/failure.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { clean } from '../table.ts';
import type { Grant, LockWanted } from './acquire.ts';
import { type GuardedJob, startGuardedJob } from './guarded-job.ts';
import { instantNow, msSince } from './instant.ts';
import { release } from './release.ts';
import { exitCodeAfter, type SignalWatch } from './signals.ts';

const retryMs: Ms = 100;
/** The limit of one attempt. The agent refuses a `timeoutMs` above a minute. */
const renewalMs = { min: 1500, max: 10_000 } as const;
const leaderPollMs: Ms = 500;
/** After the lead has moved, a job gets this long to end, or its time to live if that is longer. */
const windDownMsMin: Ms = 30_000;

export interface Holding extends LockWanted, Grant {
  readonly client: Client;
  readonly io: Io;
  readonly words: readonly string[];
  readonly lingerMs: Ms;
  readonly signals: SignalWatch;
}

/** Resolves with why the last renewal failed, or with null if it succeeded. */
async function keepRenewing(
  { client, name, fence, ttlMs, sent: granted }: Holding,
  job: GuardedJob,
  signal: AbortSignal,
): Promise<string | null> {
  const { renewMs } = timetableOf(ttlMs);
  const timeoutMs = Math.round(Math.min(Math.max(renewalMs.min, renewMs), renewalMs.max));
  let confirmed = granted;
  let failure: string | null = null;
  for (;;) {
    const usualMs = renewalPauseMs(ttlMs, msSince(confirmed), Date.now());
    await pause(failure === null ? usualMs : retryMs, signal);
    if (signal.aborted) return failure;
    // Only the guard sees the job end, so a frozen one would keep the lock for ever.
    if (!(await job.isWatched())) {
      failure = 'its guard was stopped or killed';
      continue;
    }
    const sent = instantNow();
    try {
      await client.renewLock({ name, timeoutMs, body: { fence } }, { timeoutMs, signal });
      confirmed = sent;
      failure = null;
      job.renewed(sent);
    } catch (thrown) {
      if (signal.aborted) return failure ?? 'the agent has not confirmed a renewal';
      failure = errorText(explainFailure(thrown));
      if (!(thrown instanceof ClientError && thrown.code === 'conflict')) continue;
      // Another job may run already.
      job.signal('SIGKILL');
      return failure;
    }
  }
}

/**
 * Resolves with the reason if it has killed the job. An election without a winner ends no job. If
 * it lasts, the renewals fail.
 */
async function endWithLead(
  holding: Holding,
  job: GuardedJob,
  signal: AbortSignal,
): Promise<string | null> {
  const { client, io, ttlMs } = holding;
  for (; !signal.aborted; await pause(leaderPollMs, signal)) {
    const answer = await client.getLeader({}, { timeoutMs: ttlMs, signal }).catch(() => null);
    if (!answer?.leader || answer.leader.peerId === holding.leader) continue;
    io.err(`bellwether: ${answer.leader.name} leads now, so the job is told to end\n`);
    job.signal('SIGTERM');
    const windDownMs = Math.max(windDownMsMin, ttlMs);
    await pause(windDownMs, signal);
    if (signal.aborted) break;
    job.signal('SIGKILL');
    return `it did not end within ${windDownMs / 1000} s after the lead had moved`;
  }
  return null;
}

/** Resolves with the job's exit code. Throws `outcome unknown` if the job was cut short. */
export async function runUnderLock(holding: Holding): Promise<number> {
  const { io, name, fence, words, sent, ttlMs, lingerMs, signals } = holding;
  const tell = (text: string): void => io.err(`bellwether: ${clean(text)}\n`);
  const env = { ...io.env, BELLWETHER_LOCK: name, BELLWETHER_FENCE: String(fence) };
  const { termMs, killMs } = timetableOf(ttlMs);
  const mark = `BELLWETHER_JOB_${randomBytes(12).toString('hex').toUpperCase()}`;
  const job = await startGuardedJob(words, env, { sent, termMs, killMs, lingerMs, mark }, tell);
  signals.passTo(job);
  const done = new AbortController();
  const renewing = keepRenewing(holding, job, done.signal);
  const following = holding.leader === null ? null : endWithLead(holding, job, done.signal);
  const report = await job.ended;
  done.abort();
  const failure = (await following) ?? (await renewing);
  const wasStopped = signals.stopped.aborted;
  await release({ ...holding, hasStarted: report?.error === undefined });
  if (report?.error) tell(`${words[0]}: ${report.error}`);
  if (report?.ended)
    tell(
      `ended what still ran ${lingerMs / 1000} s after the job's main process (--linger): ` +
        report.ended,
    );
  if (report !== null && !report.hasLapsed) return report.code;
  if (wasStopped) return exitCodeAfter(signals.stopped);
  const why = failure ?? 'it was killed, or this command or its guard was stopped';
  throw new ExitError('outcome unknown', `the job under the lock ${name} was cut short: ${why}`);
}
