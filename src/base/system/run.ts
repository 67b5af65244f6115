/**
 * Runs a short command to its end, without a shell. execa is imported on first use, so commands
 * that start no process do not pay for loading it.
 */
import type { Ms } from '../brand.ts';

const outputBytesDefault = 16 * 1024 * 1024;

export interface RunOptions {
  /** The command is killed after this time. */
  readonly timeoutMs?: Ms;
  /** Added to the environment of this process. `undefined` removes a variable. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** The command fails if it prints more. @default 16 MiB */
  readonly outputBytesMax?: number;
}

export interface RunResult {
  /** null if the command could not start or was killed. */
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** Why the command failed, in one line; null on success. */
  readonly failure: string | null;
  /** The system's error code if it could not start, such as `ENOENT`. */
  readonly code: string | null;
}

/** Reports a failure in its result instead of throwing. */
export async function tryRun(
  program: string,
  args: readonly string[],
  { timeoutMs = 0, env = {}, outputBytesMax = outputBytesDefault }: RunOptions = {},
): Promise<RunResult> {
  const { execa } = await import('execa');
  const child = execa(program, args, {
    env,
    stdin: 'ignore',
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
    maxBuffer: outputBytesMax,
    stripFinalNewline: false,
    reject: false,
  });
  // execa waits for the pipes to close, and a child of the killed command may hold them open.
  const closePipes = (): void => {
    child.stdout.destroy();
    child.stderr.destroy();
  };
  const timer = timeoutMs > 0 ? setTimeout(closePipes, timeoutMs) : undefined;
  const result = await child;
  clearTimeout(timer);
  const { stdout = '', stderr = '' } = result;
  const why = result.timedOut
    ? `not done within ${Math.round(timeoutMs)} ms`
    : stderr.trim().split('\n').at(-1) || result.originalMessage || result.shortMessage;
  return {
    status: result.exitCode ?? null,
    stdout,
    stderr,
    failure: result.failed ? `${program} ${args[0] ?? ''}: ${why}` : null,
    code: result.code ?? null,
  };
}

/** Returns the standard output; throws an error that names the command and the cause. */
export async function runExecutable(
  program: string,
  args: readonly string[],
  options?: RunOptions,
): Promise<string> {
  const { stdout, failure } = await tryRun(program, args, options);
  if (failure !== null) throw new Error(failure);
  return stdout;
}
