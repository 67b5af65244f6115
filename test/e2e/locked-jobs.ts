/** Jobs under `bellwether lock` that ignore SIGTERM, have a child, and write their own timestamps. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { nodeBinary } from './program.ts';

/** Each line has the fence, the time in ms, and the pid of the guard. */
const stamp = 'now=$(date +%s%3N); echo "$BELLWETHER_FENCE $now $GUARD" >>"$0"';
/** The child outlasts the main process by a moment. */
const child = `end=$((now + $1 + 300)); while [ $now -lt $end ]; do ${stamp}; sleep 0.05; done`;
const script = `trap '' TERM; ${stamp}; (${child}) & sleep "$1"e-3`;

/** What a job is started through. All but the first leave the guard's process group. */
export const wrappers = ['env', 'timeout 1h', 'setsid', 'setsid --fork'] as const;
export type Wrapper = (typeof wrappers)[number];

export interface Run {
  readonly fence: number;
  readonly fromMs: number;
  readonly toMs: number;
  readonly guard: number;
}

export interface Contender {
  readonly child: ChildProcess;
  /** The pid of its guard; 0 while it has none. Linux. */
  guard(): number;
  readonly ended: Promise<{ readonly exit: number | null; readonly err: string }>;
}

/** `flags` come between `lock` and the job. */
export function contend(
  program: string,
  flags: string[],
  file: string,
  seconds: number,
  wrapper: Wrapper,
): Contender {
  const start = ['sh', '-c', `export GUARD=$PPID; exec ${wrapper} "$@"`, 'start'];
  const job = ['sh', '-c', script, file, String(seconds * 1000)];
  const words = [program, 'lock', ...flags, '--', ...start, ...job];
  const child = spawn(nodeBinary(), words, { stdio: ['ignore', 'ignore', 'pipe'] });
  const ended = Promise.all([once(child, 'exit'), text(child.stderr)]);
  const children = `/proc/${child.pid}/task/${child.pid}/children`;
  const guard = (): number => (existsSync(children) ? Number(readFileSync(children, 'utf8')) : 0);
  return { child, guard, ended: ended.then(([[exit], err]) => ({ exit, err })) };
}

/** The jobs that have run, in the order of their starts. */
export function runsIn(file: string): Run[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  const runs = new Map<number, Run>();
  for (const line of lines.filter((one) => /^\d+ \d+ \d+$/.test(one))) {
    const [fence = 0, atMs = 0, guard = 0] = line.split(' ').map(Number);
    const { fromMs = atMs, toMs = atMs } = runs.get(fence) ?? {};
    runs.set(fence, { fence, guard, fromMs: Math.min(fromMs, atMs), toMs: Math.max(toMs, atMs) });
  }
  return [...runs.values()].sort((a, b) => a.fromMs - b.fromMs);
}

/** The jobs that began before the one before them had ended, or that have a lower fence. */
export const overlapsIn = (runs: readonly Run[]): string[] =>
  runs.flatMap((run, at) => {
    const before = runs[at - 1];
    if (before === undefined || (before.toMs <= run.fromMs && before.fence < run.fence)) return [];
    return `two jobs at once: ${JSON.stringify([before, run])}`;
  });
