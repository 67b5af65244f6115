/** Lists the living processes of this machine, from Linux's /proc or else from `ps`. */
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { constants } from 'node:os';
import { basename } from 'node:path';
import { readProcFile, statFields } from '#base/system/process-identity.ts';

export interface ListedProcess {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** Without /proc, its process group. */
  readonly session: number;
  /** In ticks since the boot; 0 without /proc. */
  readonly started: number;
  readonly name: string;
  /** Whether it was started with this variable. False for a process of another user. */
  hasVariable(name: string): boolean;
  /** Whether it has a handler for this signal, or waits for it. True without /proc. */
  handles(signal: NodeJS.Signals): boolean;
}

/** Gives null for a process that has ended, and without /proc. */
export function listedInProc(pid: number): ListedProcess | null {
  const stat = readProcFile(`/proc/${pid}/stat`);
  if (!stat) return null;
  const fields = statFields(stat);
  const [state, parent, group, session] = fields;
  // A process whose first thread has ended looks like a zombie, while its other threads run on.
  if ((state === 'Z' || state === 'X') && Number(fields[17]) <= 1) return null;
  const blocked = Number(fields[29]);
  const caught = Number(fields[31]);
  return {
    pid,
    parent: Number(parent),
    group: Number(group),
    session: Number(session),
    started: Number(fields[19]),
    name: stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')')),
    hasVariable: (name) => `\0${readProcFile(`/proc/${pid}/environ`)}`.includes(`\0${name}=`),
    handles: (signal) => ((blocked | caught) & (1 << (constants.signals[signal] - 1))) !== 0,
  };
}

export function listedByPs(): ListedProcess[] {
  const columns = ['pid', 'ppid', 'pgid', 'state', 'command'].flatMap((one) => ['-o', `${one}=`]);
  const ps = spawnSync('/bin/ps', ['axeww', ...columns], { encoding: 'utf8', maxBuffer: 2 ** 28 });
  return (ps.stdout ?? '').split('\n').flatMap((line): ListedProcess[] => {
    const [pid, parent, group, state = 'Z', program = ''] = line.trim().split(/\s+/, 5);
    if (state.startsWith('Z') || Number(pid) === ps.pid) return [];
    return [
      {
        pid: Number(pid),
        parent: Number(parent),
        group: Number(group),
        session: Number(group),
        started: 0,
        name: basename(program),
        hasVariable: (name) => line.includes(` ${name}=`),
        handles: () => true,
      },
    ];
  });
}

export function processTable(): ListedProcess[] {
  if (listedInProc(process.pid) === null) return listedByPs();
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => listedInProc(Number(pid)) ?? []);
}

/** The start of a running process, as `processTable` gives it. */
export const startOf = (pid: number): number => listedInProc(pid)?.started ?? 0;
