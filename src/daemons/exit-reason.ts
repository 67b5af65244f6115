/**
 * Why a daemon has ended, as far as its exit, its own last words and the kernel tell.
 */

import type { DaemonAdapter } from './api.ts';
import { causeOfExit, isCrash, lastOutput } from './cause.ts';
import type { OutputLog } from './output-log.ts';
import { oomKills } from './proc.ts';
import type { ProcessEnd } from './process.ts';
import type { Cause } from './supervise/api.ts';

const tailLines = 40;
const linesMax = 10_000;
const detailMax = 400;
/** Of a line; some programs print whole documents in one, and it is searched for many texts. */
const charactersMax = 1000;

export interface Course {
  readonly adapter: Pick<DaemonAdapter, 'classify'>;
  readonly output: OutputLog;
  /** Where its own output begins. */
  readonly outputFrom: string;
  /** What the kernel had ended for want of memory when it began. */
  readonly oomBefore: number | null;
}

export const howOf = ({ code, signal }: ProcessEnd): string =>
  signal ?? (code === null ? 'went away' : `exit code ${code}`);

export async function exitReason(
  { adapter, output, outputFrom, oomBefore }: Course,
  end: ProcessEnd,
): Promise<{ readonly cause: Cause; readonly detail: string }> {
  const printed = await output.after(outputFrom, linesMax);
  const lines = printed.lines.map((line) => line.slice(0, charactersMax));
  // A program in Go that crashes says why before it prints its stacks, which may be long.
  const crash = lines.findLast(isCrash);
  const tail = [...(crash === undefined ? [] : [crash]), ...lines.slice(-tailLines)];
  const exit = { ...end, logTail: tail.join('\n') };
  const oomKilled = oomBefore !== null && (oomKills() ?? 0) > oomBefore;
  const known = end.signal === null ? adapter.classify(exit) : null;
  const said = crash ?? lastOutput(tail);
  const detail = said === null ? howOf(end) : `${howOf(end)}; last said: ${said}`;
  return { cause: known ?? causeOfExit(exit, oomKilled), detail: detail.slice(0, detailMax) };
}
