/**
 * Classifies daemon failures. An adapter supplies the cause if it knows it. Otherwise the cause is
 * derived from the operating system's standard error texts.
 */
import { AgentError, errorText } from '#base/error.ts';
import type { Exit } from './api.ts';
import type { Cause } from './supervise/api.ts';

/** A failure whose cause the thrower knows. */
export class CauseError extends Error {
  override readonly name = 'CauseError';
  readonly why: Cause;
  constructor(why: Cause, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.why = why;
  }
}

/** What the system's own error texts mean, in any program's log; the last match in it counts. */
const systemTexts: readonly (readonly [RegExp, Cause])[] = [
  [/address already in use|EADDRINUSE/i, 'port-in-use'],
  [/no space left on device|ENOSPC|disk quota exceeded/i, 'disk-full'],
  [/too many open files|EMFILE|ENFILE/i, 'file-limit'],
  [/out of memory|cannot allocate memory|ENOMEM/i, 'out-of-memory'],
];

export function causeInText(text: string): Cause | null {
  const lines = text.split('\n').reverse();
  for (const line of lines)
    for (const [pattern, cause] of systemTexts) if (pattern.test(line)) return cause;
  return null;
}

/** The cause behind an exit that the adapter has no name for. */
export function causeOfExit({ signal, logTail }: Exit, oomKilled: boolean): Cause {
  if (signal === 'SIGKILL') return oomKilled ? 'out-of-memory' : 'killed';
  if (signal !== null && signal !== 'SIGABRT') return 'killed';
  return causeInText(logTail) ?? 'exited';
}

/** Cause and text of whatever was thrown while a daemon was prepared or started. */
export function daemonFailureOf(thrown: unknown): { cause: Cause; detail: string } {
  if (thrown instanceof CauseError) return { cause: thrown.why, detail: thrown.message };
  const detail = errorText(thrown);
  if (thrown instanceof AgentError && thrown.code === 'disk-full')
    return { cause: 'disk-full', detail };
  return { cause: causeInText(detail) ?? 'failed', detail };
}

/** Whether this is the line in which a Go program reports why it crashed. */
export const isCrash = (line: string): boolean =>
  /^(fatal error|panic|runtime\/cgo|SIG[A-Z]+): /.test(line);

const stackFrame = /^\s+\S+\.(go|s):\d+/;
const logLine = /^\d{4}[-/]\d\d[-/]\d\d[T ]/;
const messagesMax = 3;

/**
 * Returns the last useful output of a program. It skips Go stack frames, and joins an error that is
 * printed with its causes on several lines, outermost first.
 */
export function lastOutput(lines: readonly string[]): string | null {
  const useful = lines.filter((line, i) => {
    const isFrame = stackFrame.test(line) || stackFrame.test(lines[i + 1] ?? '');
    return line.trim() !== '' && !isFrame;
  });
  const last = useful.at(-1);
  if (last === undefined || !lines.some((line) => stackFrame.test(line))) return last ?? null;
  const messages: string[] = [];
  for (const line of [...useful].reverse()) {
    if (logLine.test(line) || messages.length === messagesMax) break;
    messages.push(line);
  }
  return messages.length === 0 ? last : messages.join(': ');
}
