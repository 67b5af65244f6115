/** Determines why a daemon exited from its exit status, its last output and the kernel. */

import type { DaemonAdapter } from './api.ts';
import { causeOfExit, isCrash, lastOutput } from './cause.ts';
import type { OutputLog } from './output-log.ts';
import { oomKills } from './proc.ts';
import type { ProcessEnd } from './process.ts';
import type { Cause } from './supervise/api.ts';

const tailLines = 40;
const linesMax = 10_000;
const detailMax = 400;
/** Limit per line. Some programs print whole documents on one, and many patterns scan it. */
const charactersMax = 1000;

export interface Course {
  readonly adapter: Pick<DaemonAdapter, 'classify' | 'damageIn'>;
  readonly output: OutputLog;
  /** Where its own output begins. */
  readonly outputFrom: string;
  /** The kernel's count of OOM kills when the daemon started. */
  readonly oomBefore: number | null;
}

export const howOf = ({ code, signal }: ProcessEnd): string =>
  signal ?? (code === null ? 'went away' : `exit code ${code}`);

/** Cuts out the middle, because a Go error ends with its innermost cause. */
function shortened(text: string, max: number): string {
  if (text.length <= max) return text;
  const head = `${text.slice(0, max / 4)} ... `;
  return (head + text.slice(head.length - max)).toWellFormed();
}

export async function exitReason(
  { adapter, output, outputFrom, oomBefore }: Course,
  end: ProcessEnd,
): Promise<{ readonly cause: Cause; readonly detail: string }> {
  const printed = await output.after(outputFrom, linesMax);
  const lines = printed.lines.map((line) => shortened(line, charactersMax));
  // A crashing Go program prints the reason before its stack traces, which may be long.
  // A signal's name may follow the line that explains it.
  const crashes = lines.filter(isCrash);
  const crash = crashes.findLast((line) => !line.startsWith('SIG')) ?? crashes.at(-1);
  const tail = [...(crash === undefined ? [] : [crash]), ...lines.slice(-tailLines)];
  const exit = { ...end, logTail: tail.join('\n') };
  const damage = end.signal === null ? adapter.damageIn?.(exit) : null;
  if (damage) return { cause: 'bad-config', detail: damage };
  const oomKilled = oomBefore !== null && (oomKills() ?? 0) > oomBefore;
  const known = end.signal === null ? adapter.classify(exit) : null;
  const lastLine = crash ?? lastOutput(tail);
  const detail = lastLine === null ? howOf(end) : `${howOf(end)}; last output: ${lastLine}`;
  return { cause: known ?? causeOfExit(exit, oomKilled), detail: shortened(detail, detailMax) };
}
