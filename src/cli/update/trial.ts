/**
 * The trial of a new release. The old program runs it in place of the stopped agent, under the same
 * pid, and starts the release as its child. So the old program is still there if the release exits
 * or hangs, with or without a supervisor. Afterwards this process becomes the new release if it
 * passed, and the old one otherwise.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as wait } from 'node:timers/promises';
import { errorText } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { filecoinStopMs } from '#daemons/timeouts.ts';
import { isFull } from '#fleet/operations/update/disk-budget.ts';
import {
  type Attempt,
  processMarkOf,
  releaseText,
  trialVariable,
  type UpdateState,
  updateDetailCharactersMax,
  writeState,
} from '#fleet/operations/update/state.ts';
import { watchForEnd } from '../commands/agent.ts';
import { exitCodes } from '../exit-code.ts';
import { processIo } from '../io.ts';
import { type Probe, probeAgent } from './local-agent.ts';
import { become, passedEnv, releaseProgram, thisProgram } from './program.ts';

const probeEveryMs = 250;
/** How long the release gets to stop. When the operator stops it, its daemons stop too. */
const stopMs = { passed: 20_000, failed: 5000, asked: filecoinStopMs + 15_000 };

type Verdict = Pick<Attempt, 'verdict' | 'detail'>;

const say = (text: string): void => processIo.err(`update: ${text}\n`);

/** Resolves with how the child ended. */
const endOf = (child: ChildProcess): Promise<string> =>
  new Promise((resolve) => {
    child.on('error', (error) => resolve(`it can't be started: ${error.message}`));
    child.on('exit', (code, signal) =>
      resolve(signal === null ? `it exited with code ${code}` : `it was ended by ${signal}`),
    );
  });

/** Passes the release once it has been ready without a break for `settleMs`. */
async function observe(data: string, attempt: Attempt, signal: AbortSignal): Promise<Verdict> {
  const { release, readyMs, settleMs } = attempt;
  const endMs = performance.now() + readyMs;
  let readySinceMs: number | null = null;
  let probe: Probe;
  do {
    await pause(probeEveryMs, signal);
    probe = await probeAgent(data, release.id);
    const nowMs = performance.now();
    readySinceMs = probe.state === 'ready' ? (readySinceMs ?? nowMs) : null;
    if (readySinceMs !== null && nowMs - readySinceMs >= settleMs)
      return { verdict: 'passed', detail: '' };
  } while (!signal.aborted && (readySinceMs !== null || performance.now() < endMs));
  return {
    verdict: probe.state === 'unready' ? 'unready' : 'broken',
    detail: `it was not ready within ${readyMs / 1000} s: ${probe.detail}`,
  };
}

/** Returns only if the operator stopped the agent meanwhile. */
export async function runTrial(
  data: string,
  state: UpdateState & { readonly attempt: Attempt },
  words: readonly string[],
): Promise<number> {
  delete process.env[trialVariable];
  let { attempt } = state;
  async function record(change: Partial<Attempt>): Promise<boolean> {
    attempt = { ...attempt, ...change };
    try {
      await writeState(data, { ...state, attempt });
      return true;
    } catch (thrown) {
      say(`the trial can't be recorded: ${errorText(thrown)}`);
      return false;
    }
  }

  let isStopped = false;
  const stopped = watchForEnd(words.includes('--parent-pipe')).ended.then((): Verdict => {
    isStopped = true;
    return { verdict: 'stopped', detail: 'the agent was stopped during the trial' };
  });
  const program = releaseProgram(data, attempt.release.id);
  const [node, entry] = program;
  say(`trying ${releaseText(attempt.release)}`);
  // The child's own process group keeps Ctrl-C from it, and the pipe ends it if this process is
  // killed.
  const child = spawn(node, [...process.execArgv, entry, ...words, '--parent-pipe'], {
    stdio: ['pipe', 'inherit', 'inherit'],
    detached: true,
    env: { ...passedEnv(), [trialVariable]: 'tried' },
  });
  const ended = endOf(child);
  if (child.pid !== undefined) await record({ child: processMarkOf(child.pid) });

  const over = new AbortController();
  let { verdict, detail } = await Promise.race([
    stopped,
    ended.then((how): Verdict => ({ verdict: 'broken', detail: how })),
    observe(data, attempt, over.signal),
  ]);
  over.abort();
  if (verdict !== 'passed' && (await isFull(data)))
    ({ verdict, detail } = { verdict: 'stopped', detail: `the disk is full, and ${detail}` });
  const isRecorded = await record({ verdict, detail: detail.slice(0, updateDetailCharactersMax) });
  const passed = isRecorded && verdict === 'passed';

  child.kill('SIGTERM');
  const graceMs = isStopped ? stopMs.asked : stopMs[passed ? 'passed' : 'failed'];
  await Promise.race([ended, wait(graceMs, null, { ref: false })]);
  child.kill('SIGKILL');
  await ended;
  if (isStopped) {
    if (passed) await record(await stopped);
    process.exit(exitCodes.ok);
  }
  say(passed ? 'it passed, and starts again' : `${detail}; ${attempt.from} starts again`);
  become(passed ? program : thisProgram, words);
  return exitCodes.failure;
}
