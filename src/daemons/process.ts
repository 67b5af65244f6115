/**
 * Launches a daemon in its own process group with its limits, adopts one that an earlier agent
 * left, and stops it with SIGTERM and then SIGKILL. The program may be a wrapper script, so the
 * whole group is always stopped.
 *
 * Invariant: a group is signalled only if this folder's records identify its leader by boot id, pid
 * and start time, and it runs the recorded command or writes its output into this folder.
 */
import { existsSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { z } from 'zod';
import { assert } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { systemCode } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { bootId } from '#base/system/process-identity.ts';
import { daemonEnvironment } from './environment.ts';
import { launchScript, outputPipe, statFile } from './launch-script.ts';
import type { Limits } from './limits.ts';
import {
  atSigterm,
  commandLine,
  hasOpen,
  identityOf,
  isAlive,
  isOpenInGroup,
  listenersOf,
  outlives,
  type ProcessId,
  processIdentityIn,
} from './proc.ts';

/** The record that is written before a process starts. */
const noteSchema = z.object({
  boot: z.string(),
  argv: z.array(z.string()),
  ports: z.record(z.string(), z.int()),
  /** The ports that were asked for when these were chosen. */
  wanted: z.record(z.string(), z.int()),
  /** See start-conditions.ts. Releases before 0.6 did not record it. */
  applied: z
    .object({ options: z.record(z.string(), z.string()), program: z.string().nullable() })
    .optional(),
});
export type ProcessNote = z.infer<typeof noteSchema>;

export interface ProcessEnd {
  readonly code: number | null;
  readonly signal: string | null;
}

export interface DaemonProcess {
  readonly pid: number;
  readonly note: ProcessNote;
  /** Resolves when the process has gone; code and signal are null for an adopted one. */
  readonly ended: Promise<ProcessEnd>;
  alive(): boolean;
  /**
   * Sends SIGTERM, then SIGKILL to the group after `graceMs`. Resolves when the whole group has
   * exited. Concurrent calls share one attempt.
   *
   * Each process gets one SIGTERM, because kubo exits immediately on a second. If the group leader
   * handles the signal, only the leader gets it, since a script forwards it. Members that remain
   * after `graceMs` are then signalled directly and get a little more time.
   *
   * `signalEveryMs` repeats the signal, because Lotus discards it while it starts.
   */
  end(graceMs: Ms, signalEveryMs?: Ms | null): Promise<void>;
}

export interface LaunchOptions extends Omit<Limits, 'unenforced'> {
  readonly folder: string;
  readonly note: ProcessNote;
  readonly syncsOutput?: boolean;
}

const noteFile = 'process.json';
const watchMs = 300;
const execWaitMsMax = 5000;
const leavesMsMax = 5000;
const unsignalledMsMax = 3000;

export function readJsonFile<T>(path: string, schema: z.ZodType<T>): T | null {
  if (!existsSync(path)) return null;
  try {
    const parsed = schema.safeParse(JSON.parse(readFileSync(path, 'utf8')));
    return parsed.success ? parsed.data : null;
  } catch (thrown) {
    // A partial file, which older versions could leave after a power cut, counts as absent.
    if (thrown instanceof SyntaxError) return null;
    throw thrown;
  }
}

export const readNote = (folder: string): ProcessNote | null =>
  readJsonFile(join(folder, noteFile), noteSchema);

/**
 * Checks that the identified process runs the recorded command. A script's command line starts with
 * its interpreter. A program that called `exec` shows only the new command, and is recognized by
 * its output pipe instead.
 */
function runsNoted(pid: number, note: ProcessNote): boolean {
  const shown = commandLine(pid) ?? [];
  return note.argv.length > 0 && shown.slice(-note.argv.length).join('\0') === note.argv.join('\0');
}

async function goneWithin(alive: () => boolean | Promise<boolean>, ms: Ms): Promise<boolean> {
  const endMs = performance.now() + ms;
  while (await alive()) {
    if (performance.now() >= endMs) return false;
    // Unreferenced, so a slow daemon does not keep a stopping agent alive.
    await wait(50, undefined, { ref: false });
  }
  return true;
}

function signalTo(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (thrown) {
    // The process ended by itself meanwhile.
    if (systemCode(thrown) !== 'ESRCH') throw thrown;
  }
}

function handle(pid: number, made: Omit<DaemonProcess, 'pid' | 'end'>): DaemonProcess {
  let ending: Promise<void> | null = null;
  const isThere = async (): Promise<boolean> => made.alive() || (await outlives(pid));

  async function endGroup(graceMs: Ms, signalEveryMs: Ms | null): Promise<void> {
    // Check just before signalling that this is still our process group.
    if (!(await isThere())) return;
    const passesOn = atSigterm(pid) === 'handles';
    const endMs = performance.now() + graceMs;
    do {
      signalTo(passesOn ? pid : -pid, 'SIGTERM');
      const leftMs = endMs - performance.now();
      if (await goneWithin(isThere, Math.min(leftMs, signalEveryMs ?? leftMs))) return;
    } while (signalEveryMs !== null && performance.now() < endMs && made.alive());
    if (await goneWithin(isThere, endMs - performance.now())) return;
    const unsignalled = passesOn ? await listenersOf(pid) : [];
    for (const listener of unsignalled) signalTo(listener, 'SIGTERM');
    if (unsignalled.length > 0 && (await goneWithin(isThere, Math.min(graceMs, unsignalledMsMax))))
      return;
    signalTo(-pid, 'SIGKILL');
    if (!(await goneWithin(isThere, leavesMsMax)))
      throw new Error(`pid ${pid} is still there ${leavesMsMax} ms after SIGKILL`);
  }

  return {
    ...made,
    pid,
    end: (graceMs, signalEveryMs = null) => {
      ending ??= endGroup(graceMs, signalEveryMs).finally(() => {
        ending = null;
      });
      return ending;
    },
  };
}

/** Launches the daemon. Throws if the launch shell cannot be spawned. */
export async function launchProcess(options: LaunchOptions): Promise<DaemonProcess> {
  const { folder, note, env, dataKib, files, processors } = options;
  const { execa } = await import('execa');
  rmSync(join(folder, statFile), { force: true });
  await writeDurably(join(folder, noteFile), JSON.stringify(note));
  const limits = [String(dataKib ?? 0), String(files ?? 0), processors?.join(',') ?? '-'];
  const sync = options.syncsOutput === true ? 'sync' : '-';
  const subprocess = execa(
    'sh',
    ['-c', launchScript, 'bellwether', folder, sync, ...limits, ...note.argv],
    {
      detached: true,
      stdio: 'ignore',
      env: daemonEnvironment(env),
      // The daemon outlives an agent that exits or crashes.
      cleanup: false,
      reject: false,
    },
  );
  const { pid, nodeChildProcess: child } = subprocess;
  if (pid === undefined) {
    const { cause, shortMessage } = await subprocess;
    throw cause ?? new Error(shortMessage);
  }
  const ended = new Promise<ProcessEnd>((resolve) => {
    child.once('exit', (code, signal) => resolve({ code, signal }));
  });
  child.unref();
  assert(pid > 1, 'who was started has a pid');
  // Without /proc or a free file descriptor, only the child object tracks the process.
  const id = identityOf(pid);
  let gone = false;
  void ended.then(() => {
    gone = true;
  });
  // Wait until the shell has recorded its identity, so that a later agent can adopt it.
  await goneWithin(() => !gone && !existsSync(join(folder, statFile)), leavesMsMax);
  const alive = (): boolean => !gone && (id === null || isAlive({ ...id, boot: note.boot }));
  return handle(pid, { note, ended, alive });
}

/**
 * Returns the running process that an earlier agent started in this folder, or null. If it has
 * exited but its group survives, it is returned as ended so that the caller stops the group.
 * `refused` explains why the recorded process is not adopted.
 */
export async function adoptProcess(
  folder: string,
): Promise<{ process: DaemonProcess | null; refused: string | null }> {
  const note = readNote(folder);
  const path = join(folder, statFile);
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  const found = text === '' ? null : processIdentityIn(text);
  if (note === null || found === null) return { process: null, refused: null };
  const { pid } = found;
  const id: ProcessId = { ...found, boot: note.boot };
  const alive = (): boolean => isAlive(id);
  const output = join(realpathSync(folder), outputPipe);
  if (!alive()) {
    const leftBehind = note.boot === bootId() && (await isOpenInGroup(pid, output));
    const ended = Promise.resolve({ code: null, signal: null });
    return { process: leftBehind ? handle(pid, { note, ended, alive }) : null, refused: null };
  }
  const isOurs = async (): Promise<boolean> => runsNoted(pid, note) || (await hasOpen(pid, output));
  // The shell may be about to become the daemon.
  const endMs = performance.now() + execWaitMsMax;
  while (!(await isOurs()) && performance.now() < endMs && alive()) await wait(50);
  if (!(await isOurs())) {
    const argv = commandLine(pid)?.join(' ') ?? 'nothing';
    return { process: null, refused: `pid ${pid} runs ${argv}, not ${note.argv.join(' ')}` };
  }
  const ended = (async (): Promise<ProcessEnd> => {
    while (alive()) await wait(watchMs, undefined, { ref: false });
    return { code: null, signal: null };
  })();
  return { process: handle(pid, { note, ended, alive }), refused: null };
}

/** Whether this process writes its output into the pipe that an agent gives its daemons. */
export const isLaunchedByAgent = (pid: number): Promise<boolean> =>
  readlink(`/proc/${pid}/fd/1`).then(
    (path) => basename(path) === outputPipe,
    () => false,
  );

export const noteFor = (
  argv: readonly string[],
  ports: Readonly<Record<string, number>>,
  wanted: Readonly<Record<string, number>>,
): ProcessNote => ({ boot: bootId(), argv: [...argv], ports: { ...ports }, wanted: { ...wanted } });
