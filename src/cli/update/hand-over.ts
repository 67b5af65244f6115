/** Chooses what a start runs in a data folder that has had updates. */
import { existsSync, lstatSync, statSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { errorText } from '#base/error.ts';
import { ownProgram, ownRelease, updateFolder, updateStateFile } from '#base/system/release.ts';
import {
  type Attempt,
  isRunning,
  programStampOf,
  readState,
  trialVariable,
  type UpdateState,
} from '#fleet/operations/update/state.ts';
import { exitCodes } from '../exit-code.ts';
import { processIo } from '../io.ts';
import { become, releaseProgram } from './program.ts';

const say = (text: string): void => processIo.err(`bellwether: ${text}\n`);

/** Whether only this user can have written the releases of the folder. */
const isOwn = (data: string): boolean =>
  [statSync(data), lstatSync(updateFolder(data)), lstatSync(updateStateFile(data))].every(
    ({ uid }) => uid === process.geteuid?.(),
  );

/** Ends the release of a trial that was killed. It may hang, and hold the data folder. */
async function endOrphan({ child }: Attempt): Promise<void> {
  if (child === null || !isRunning(child)) return;
  process.kill(child.pid, 'SIGKILL');
  for (let polls = 0; polls < 100 && isRunning(child); polls++) await wait(50);
}

/** Returns if this program is to run the command; with an exit code if nothing is. */
export async function handOver(data: string, words: string[]): Promise<number | null> {
  const part = process.env[trialVariable];
  const runsAgent = ['agent', 'join'].includes(words[0] ?? '') && !words.includes('--service');
  if (part === 'tried') return null;
  if (!isOwn(data)) {
    if (runsAgent) say(`${data} belongs to another user, so its updates are not run`);
    return null;
  }
  let state: UpdateState | null;
  try {
    state = readState(data);
  } catch (thrown) {
    say(`${errorText(thrown)}; automatic updates are not run`);
    return null;
  }
  if (state === null) return null;
  const { attempt, current, installed } = state;
  if (runsAgent && attempt !== null) {
    if (part === 'watch') {
      const { runTrial } = await import('./trial.ts');
      return runTrial(data, { ...state, attempt }, words);
    }
    if (attempt.owner.pid !== process.pid && isRunning(attempt.owner)) {
      say(`another agent uses the data folder ${data}, and is updating`);
      return exitCodes.failure;
    }
    await endOrphan(attempt);
  }
  // A program that was installed by hand since the update takes precedence.
  if (current === null || ownRelease !== null || installed.stamp !== programStampOf(ownProgram))
    return null;
  const program = releaseProgram(data, current.id);
  if (existsSync(program[1])) become(program, words);
  else say(`${program[1]} is missing; version ${installed.version} runs instead`);
  return null;
}
