/** Runs one command of the program to its end, as a person would, and tells how it ended. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { isCopyOfBundle, nodeBinary } from './program.ts';

export interface Ended {
  readonly exit: number;
  readonly out: string;
  readonly err: string;
}

interface CommandOptions {
  readonly input?: string;
  readonly deadlineMs?: number;
  readonly env?: Readonly<Record<string, string>>;
}

/** These commands only call an agent, and print through `Io`. */
const callers = new Set(
  `add alerts api-token audit cp drain forget gc health leave mkdir mv name pause pin public resume
  revoke rm safe-to-stop share switchover sync token undrain usage what-if why why-not`.split(
    /\s+/,
  ),
);

/** A process costs ten times as much as such a command, so the gate's lean projects start none. */
const needsNoProcess = (program: string, args: readonly string[], how: CommandOptions): boolean =>
  process.env.BELLWETHER_LEAN === '1' &&
  isCopyOfBundle(program) &&
  callers.has(args[0] ?? '') &&
  !args.includes('-') &&
  how.input === undefined &&
  how.deadlineMs === undefined &&
  how.env?.LD_PRELOAD === undefined;

async function runHere(args: readonly string[], env: NodeJS.ProcessEnv): Promise<Ended> {
  const { runProgram } = await import('#cli/program.ts');
  const out: string[] = [];
  const err: string[] = [];
  const exit = await runProgram(args, {
    out: (text) => void out.push(text),
    err: (text) => void err.push(text),
    watched: false,
    env,
  });
  return { exit, out: out.join(''), err: err.join('') };
}

export async function runCommand(
  program: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<Ended> {
  const env = { ...process.env, ...options.env };
  if (needsNoProcess(program, args, options)) return runHere(args, env);
  const child = spawn(nodeBinary(), [program, ...args], { stdio: 'pipe', env });
  const timer = setTimeout(() => child.kill('SIGKILL'), options.deadlineMs ?? 120_000);
  child.stdin.end(options.input ?? '');
  const [out, err, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'exit') as Promise<[number | null]>,
  ]);
  clearTimeout(timer);
  return { exit: code ?? -1, out, err };
}

/** The last line of the output, which `--json` makes one object. */
export const jsonOf = <T>({ out }: Ended): T =>
  JSON.parse(out.trim().split('\n').at(-1) ?? '') as T;
