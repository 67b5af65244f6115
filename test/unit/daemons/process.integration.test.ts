/**
 * Real processes of a daemon's kind: output within its cap and without a stall, found again by
 * whoever comes later, refused when the pid is somebody else's, ended as a whole group, limited.
 */
import {
  constants,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { afterEach, expect, test } from 'vitest';
import { causeInText } from '#daemons/cause.ts';
import { createOutputLog, outputBytesMax } from '#daemons/output-log.ts';
import { diskWork, findProcesses, isAlive, outlives } from '#daemons/proc.ts';
import { adoptProcess, type DaemonProcess, launchProcess, noteFor } from '#daemons/process.ts';
import { needs } from '../../machine.ts';

const started: DaemonProcess[] = [];
const folders: string[] = [];

afterEach(async () => {
  for (const process of started.splice(0)) await process.end(0);
  for (const folder of folders.splice(0))
    rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
});

function folderHere(): string {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-process-'));
  folders.push(folder);
  return folder;
}

async function run(
  folder: string,
  script: string,
  limits: {
    dataKib?: number;
    files?: number;
    processors?: number[];
    env?: Record<string, string>;
    syncsOutput?: boolean;
  } = {},
): Promise<DaemonProcess> {
  const process = await launchProcess({
    folder,
    note: noteFor(['/bin/sh', '-c', script], { api: 1 }, { api: 1 }),
    env: { GREETING: 'hello', ...limits.env },
    dataKib: limits.dataKib ?? null,
    processors: limits.processors ?? null,
    files: limits.files ?? null,
    syncsOutput: limits.syncsOutput === true,
  });
  started.push(process);
  return process;
}

async function until(what: string, done: () => Promise<boolean> | boolean): Promise<void> {
  const endMs = performance.now() + 60_000;
  while (!(await done())) {
    if (performance.now() > endMs) throw new Error(`${what}: not within a minute`);
    await wait(20);
  }
}

const linesOf = async (folder: string): Promise<readonly string[]> =>
  (await createOutputLog(folder).tail(100)).lines;

function standardOutputOf(pid: string): string | null {
  try {
    return readlinkSync(`/proc/${pid}/fd/1`);
  } catch {
    return null;
  }
}

test('it runs with its environment, and its output and exit code are kept', async () => {
  const folder = folderHere();
  const process = await run(folder, 'echo "$GREETING"; echo oops >&2; exit 3');
  expect(await process.ended).toEqual({ code: 3, signal: null });
  await until('its output', async () => (await linesOf(folder)).length === 2);
  expect(await linesOf(folder)).toEqual(['hello', 'oops']);
});

test.for([true, false])(
  'its output is synced only on request: %s',
  async (syncsOutput, context) => {
    needs('/proc', context);
    const folder = folderHere();
    await run(folder, 'echo one; echo two; sleep 600', { syncsOutput });
    await until('its output', async () => (await linesOf(folder)).length === 2);
    const log = join(folder, 'output.log');
    const writer = readdirSync('/proc').find((pid) => standardOutputOf(pid) === log);
    const flags = /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/${writer}/fdinfo/1`, 'utf8'))?.[1];
    expect((Number.parseInt(flags ?? '', 8) & constants.O_DSYNC) !== 0).toBe(syncsOutput);
  },
);

test('100 MB of output stall nobody and stay within the cap, the newest lines last', async () => {
  const folder = folderHere();
  const bytes = Number(globalThis.process.env.BELLWETHER_PRINT_BYTES ?? 100_000_000);
  const process = await run(folder, `yes 0123456789abcdef | head -c ${bytes}; echo; echo the end`);
  let largest = 0;
  const look = (): void => {
    const sizes = readdirSync(folder)
      .filter((name) => name.startsWith('output.log'))
      .map((name) => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0);
    largest = Math.max(
      largest,
      sizes.reduce((sum, size) => sum + size, 0),
    );
  };
  const watching = setInterval(look, 20);
  expect(await process.ended).toEqual({ code: 0, signal: null });
  clearInterval(watching);
  await until('the last line', async () => (await linesOf(folder)).at(-1) === 'the end');
  look();
  expect(largest).toBeLessThanOrEqual(outputBytesMax);
  expect(largest).toBeGreaterThan(1024 * 1024);
});

test.for([
  ['replaced by a folder', 'rm output.log; mkdir output.log', 'rmdir output.log'],
  ['deleted', 'rm output.log', 'true'],
])('a program whose log is %s while it prints lives on', async ([, change, undo], context) => {
  needs('/proc', context);
  const folder = folderHere();
  // More than the loop takes in one turn, and than the pipe holds.
  const much = 'yes 0123456789abcdef | head -c 3000000';
  const script = `cd ${folder}; ${much}; ${change}; ${much}; ${undo}; ${much}; echo; echo the end`;
  const process = await run(folder, script);
  expect(await process.ended).toEqual({ code: 0, signal: null });
  await until('the last line', async () => (await linesOf(folder)).at(-1) === 'the end');
  await until('the end of the loop', async () => !(await outlives(process.pid)));
});

test('a log that can never be written costs its program nothing, and the loop ends with it', async (context) => {
  needs('/proc', context);
  const folder = folderHere();
  mkdirSync(join(folder, 'output.log'));
  const process = await run(folder, 'yes | head -c 3000000');
  expect(await process.ended).toEqual({ code: 0, signal: null });
  await until('the end of the loop', async () => !(await outlives(process.pid)));
});

test('the loop that keeps its output ends with it in every language', async () => {
  const bin = folderHere();
  const dd = '#!/bin/sh\n[ "$LC_ALL" = C ] || printf "read " >&2\nexec /bin/dd "$@"\n';
  writeFileSync(join(bin, 'dd'), dd, { mode: 0o755 });
  const env = { PATH: `${bin}:${globalThis.process.env.PATH}`, LC_ALL: 'de_DE.UTF-8' };
  const process = await run(folderHere(), 'echo x', { env });
  await process.ended;
  await until('the end of the loop', async () => !(await outlives(process.pid)));
});

test('output is followed by a cursor over the change of files', async () => {
  const folder = folderHere();
  const log = createOutputLog(folder);
  const process = await run(
    folder,
    'i=0; while [ $i -lt 4000 ]; do echo line $i; i=$((i+1)); done',
  );
  const seen: string[] = [];
  let cursor = '0:0';
  await until('all lines', async () => {
    const part = await log.after(cursor, 1000);
    seen.push(...part.lines);
    cursor = part.cursor;
    return seen.length >= 4000;
  });
  await process.ended;
  expect(seen).toEqual(Array.from({ length: 4000 }, (_, i) => `line ${i}`));
});

test('a later agent finds the same process, and can end it with its children', async (context) => {
  needs('/proc', context);
  const folder = folderHere();
  const mark = `sleep ${600 + Math.round(performance.now() % 1000)}`;
  const first = await run(folder, `trap '' TERM; ${mark} & while :; do sleep 1; done`);
  const { process: found, refused } = await adoptProcess(folder);
  expect([found?.pid, refused, found?.note.ports]).toEqual([first.pid, null, { api: 1 }]);
  await until('its child', async () => (await children(mark)) === 1);
  await found?.end(200);
  expect(found?.alive()).toBe(false);
  expect(await first.ended).toEqual({ code: null, signal: 'SIGKILL' });
  await until('the end of its child', async () => (await children(mark)) === 0);
  expect((await adoptProcess(folder)).process).toBeNull();
});

const children = async (mark: string): Promise<number> =>
  (await findProcesses((argv) => argv.join(' ') === mark)).length;

/** Seconds of sleep that no other process here sleeps for. */
let marks = 100_000 + Math.round(performance.now() % 100_000) * 10;
const nextMark = (): string => `sleep ${++marks}`;

test('a wrapper script and its program both end at the first signal', async (context) => {
  needs('/proc', context);
  const mark = nextMark();
  const script = await run(folderHere(), `${mark}; echo never`);
  await until('the program', async () => (await children(mark)) === 1);
  await script.end(20_000);
  expect(await children(mark)).toBe(0);
  expect(await script.ended).toEqual({ code: null, signal: 'SIGTERM' });
});

test('a program whose script passes the signal on hears it once', async (context) => {
  needs('/proc', context);
  const folder = folderHere();
  const program = join(folder, 'program.sh');
  // It needs a moment to end cleanly, as one with a repo to close does.
  const text = 'trap "echo heard; left=20" TERM; echo up; while [ "$left" != 0 ]; do sleep 0.05; ';
  writeFileSync(program, `${text} [ -z "$left" ] || left=$((left - 1)); done; echo clean`);
  const script = await run(
    folder,
    `sh ${program} & child=$!; trap 'kill -TERM $child' TERM; wait $child; wait $child`,
  );
  await until('the program', async () => (await linesOf(folder)).length === 1);
  await script.end(60_000);
  await until('its last word', async () => (await linesOf(folder)).at(-1) === 'clean');
  expect(await linesOf(folder)).toEqual(['up', 'heard', 'clean']);
});

test('a program whose script hears the signal and keeps it to itself is ended all the same', async (context) => {
  needs('/proc', context);
  const mark = nextMark();
  const script = await run(folderHere(), `trap : TERM; ${mark}; exit 7`);
  await until('the program', async () => (await children(mark)) === 1);
  await script.end(1000);
  expect(await children(mark)).toBe(0);
  expect(await script.ended).toEqual({ code: 7, signal: null });
});

test('a program whose script was killed is ended by this agent, or by the next one', async (context) => {
  needs('/proc', context);
  for (const later of [false, true]) {
    const [folder, mark] = [folderHere(), nextMark()];
    const script = await run(folder, `${mark}; echo never`);
    await until('the program', async () => (await children(mark)) === 1);
    globalThis.process.kill(script.pid, 'SIGKILL');
    await script.ended;
    expect(await children(mark)).toBe(1);
    const left = later ? (await adoptProcess(folder)).process : script;
    expect([left?.pid, left?.alive()]).toEqual([script.pid, false]);
    await left?.end(20_000);
    expect(await children(mark)).toBe(0);
    expect((await adoptProcess(folder)).process).toBeNull();
  }
});

test('a script that became the real program is found again as what it is now', async (context) => {
  needs('/proc', context);
  const [folder, mark] = [folderHere(), nextMark()];
  const script = await run(folder, `exec ${mark}`);
  await until('the program', async () => (await children(mark)) === 1);
  const { process: found, refused } = await adoptProcess(folder);
  expect([found?.pid, refused]).toEqual([script.pid, null]);
});

test('a pid that now runs something else is refused and left alone', async (context) => {
  needs('/proc', context);
  const [ours, theirs] = [folderHere(), folderHere()];
  const stranger = await run(theirs, 'while :; do sleep 1; done');
  mkdirSync(ours, { recursive: true });
  const stat = readFileSync(`/proc/${stranger.pid}/stat`, 'utf8');
  writeFileSync(join(ours, 'process.stat'), stat);
  writeFileSync(
    join(ours, 'process.json'),
    JSON.stringify(noteFor(['/bin/ipfs', 'daemon'], {}, {})),
  );
  const { process: found, refused } = await adoptProcess(ours);
  expect(found).toBeNull();
  expect(refused).toContain(`pid ${stranger.pid} runs /bin/sh`);
  expect(stranger.alive()).toBe(true);
});

test('the same pid with another start time, or after a reboot, is not our process', async () => {
  const folder = folderHere();
  const process = await run(folder, 'while :; do sleep 1; done');
  const boot = process.note.boot;
  expect(isAlive({ pid: process.pid, started: '1', boot })).toBe(false);
  const note = { ...process.note, boot: 'another boot' };
  writeFileSync(join(folder, 'process.json'), JSON.stringify(note));
  expect((await adoptProcess(folder)).process).toBeNull();
});

test('limits of files and memory hold, and hitting them is a cause of its own', async () => {
  const folder = folderHere();
  const files = await run(
    folder,
    'ulimit -n; i=3; while [ $i -lt 200 ]; do eval "exec $i</dev/null" || exit 9; i=$((i+1)); done',
    { files: 64 },
  );
  await files.ended;
  await until('the limit', async () => (await linesOf(folder)).length > 0);
  expect((await linesOf(folder))[0]).toBe('64');
  const other = folderHere();
  const node = globalThis.process.execPath;
  const memory = await run(
    other,
    `exec ${node} -e "const a=[];for(;;)a.push(Buffer.alloc(1e6,1))"`,
    {
      dataKib: 300 * 1024,
    },
  );
  const end = await memory.ended;
  expect(end.code === 0).toBe(false);
  await until('its last words', async () => (await linesOf(other)).length > 0);
  expect(causeInText((await linesOf(other)).join('\n'))).toBe('out-of-memory');
});

test('disk work is reported for a running process, and not for a missing one', (context) => {
  needs('/proc', context);
  expect(diskWork(process.pid)).toMatch(/^disk \d+$/);
  expect(diskWork(2 ** 30)).toBeNull();
});
