/** A managed daemon with real processes and an adapter that only says what to run. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { createSystemClock } from '#base/system/system-clock.ts';
import type { DaemonAdapter } from '#daemons/api.ts';
import { createManagedDaemon, type ManagedDaemon } from '#daemons/managed-daemon.ts';
import type { SupervisePolicy } from '#daemons/supervise/api.ts';
import { needs } from '../../machine.ts';

const policy: SupervisePolicy = {
  coolDownMs: 60_000,
  successMs: 30_000,
  readyMsMax: 60_000,
  silentMsMax: 30_000,
  backoffMsMin: 100,
  backoffMsMax: 1000,
  failuresMax: 4,
  startsMax: 5,
};
const found = { version: '1', detail: '', progress: null, facts: {}, problems: [] };

let folder: string;
let told: string[] = [];
let failures: string[] = [];
let running: ManagedDaemon[] = [];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'bellwether-managed-'));
  [told, failures] = [[], []];
});
afterEach(async () => {
  for (const daemon of running) await daemon.stop({ leave: false });
  running = [];
  rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
});

type Waits = Pick<Parameters<typeof createManagedDaemon>[0], 'missing'> &
  Pick<DaemonAdapter, 'prepare' | 'timeouts'> &
  Partial<Pick<DaemonAdapter, 'check' | 'shutdown'>>;
const atOnce: Waits = {
  missing: () => null,
  prepare: async () => ({ args: ['-c', 'while :; do sleep 1; done'], env: {} }),
};

async function startDaemon({ missing, prepare, ...more }: Waits = atOnce): Promise<ManagedDaemon> {
  const adapter: DaemonAdapter = {
    type: 'lotus',
    title: 'a daemon',
    binaries: ['sh'],
    needs: ['ipfs'],
    ports: {},
    api: 'api',
    checkMsMax: 1000,
    shutdown: null,
    prepare,
    matches: () => false,
    endpoint: () => ({ url: 'http://127.0.0.1:1', authorization: null, tls: null }),
    check: async () => ({ ready: true, ...found }),
    classify: () => null,
    sockets: () => [],
    ...more,
  };
  const daemon = createManagedDaemon({
    adapter,
    policy,
    options: {},
    runFolder: folder,
    checkMs: 100,
    clock: createSystemClock(),
    prng: createPrng(1),
    endpointOf: () => null,
    peerIdOf: () => null,
    missing,
    claimed: () => false,
    emit: (type) => told.push(type),
    onFailure: (text) => failures.push(text),
  });
  running.push(daemon);
  await daemon.start();
  return daemon;
}

async function until(what: string, done: () => boolean): Promise<void> {
  const endMs = performance.now() + 60_000;
  while (!done()) {
    if (performance.now() > endMs) throw new Error(`${what}: not within a minute`);
    await wait(20);
  }
}

const stop = { force: false, timeoutMs: 60_000 };

test("a stop that can't be stored is carried out and reported, and stored when possible", async () => {
  const daemon = await startDaemon();
  await until('it runs', () => daemon.view().state === 'running');
  expect(daemon.view().notes).toEqual([]);
  // Nothing can be written where a folder lies; the full disk of a test.
  const blocked = join(folder, 'supervision.json');
  rmSync(blocked);
  mkdirSync(blocked);
  const stopped = await daemon.ask('stop', stop);
  expect(stopped).toMatchObject({ state: 'stopped', desired: 'stopped', pid: null });
  expect(stopped.notes.join()).toContain('could not save the desired state stopped: EISDIR');
  expect(told.filter((type) => type === 'daemon-not-stored')).toHaveLength(1);
  rmdirSync(blocked);
  await until('it is stored', () => daemon.view().notes.length === 0);
  await daemon.stop({ leave: false });
  const next = await startDaemon();
  expect(next.view()).toMatchObject({ state: 'stopped', desired: 'stopped' });
});

test.each([
  [true, 1],
  [false, 0],
])(
  'whether it is ours that answers at its port: %s; asked there to end: %i times',
  async (ours, asks) => {
    let asked = 0;
    const check = async () => {
      if (!ours) throw new Error('another program answers there');
      return { ready: true, ...found };
    };
    const shutdown = async () => {
      asked += 1;
    };
    const daemon = await startDaemon({ ...atOnce, check, shutdown });
    await until('it was looked at', () => daemon.view().lastCheckAt !== null);
    expect(await daemon.ask('stop', stop)).toMatchObject({ state: 'stopped' });
    expect(asked).toBe(asks);
  },
);

test('an exit whose reason can not be read is an exit, and is healed', async () => {
  const daemon = await startDaemon();
  await until('it runs', () => daemon.view().state === 'running');
  const { pid } = daemon.view();
  // A folder can't be read as output; no more can a file when there are too many open ones.
  const unreadable = join(folder, 'output.log.1');
  mkdirSync(unreadable);
  process.kill(pid ?? 0, 'SIGKILL');
  await until('its end is known', () => told.includes('daemon-failed'));
  rmdirSync(unreadable);
  await until('another one runs', () => {
    const view = daemon.view();
    return view.state === 'running' && view.pid !== pid;
  });
  expect(failures).toEqual(["a daemon: its last output can't be read"]);
});

test("an earlier agent's process is adopted as soon as its record can be read", async (context) => {
  needs('/proc', context);
  const before = await startDaemon();
  await until('it runs', () => before.view().state === 'running');
  await before.stop({ leave: true });
  // A folder can't be read as a note; no more can a file when there are too many open ones.
  const note = join(folder, 'process.json');
  renameSync(note, `${note}.aside`);
  mkdirSync(note);
  const next = await startDaemon();
  expect(next.view().pid).toBeNull();
  expect(failures).toEqual(["a daemon: can't check for a process left by an earlier agent"]);
  rmdirSync(note);
  renameSync(`${note}.aside`, note);
  await until('it is taken over', () => next.view().adopted);
  expect(next.view().pid).toBe(before.view().pid);
});

test('a daemon that needs long to close its store gets that time', async () => {
  const closed = join(folder, 'closed');
  const close = `i=0; while [ $i -lt 75 ]; do i=$((i + 1)); sleep 0.1; done; : > ${closed}; exit`;
  const daemon = await startDaemon({
    ...atOnce,
    prepare: async () => ({
      args: ['-c', `trap '${close}' TERM; while :; do sleep 0.1; done`],
      env: {},
    }),
    timeouts: { stopMs: 120_000 },
  });
  await until('it runs', () => daemon.view().state === 'running');
  await daemon.ask('stop', { ...stop, timeoutMs: 120_000 });
  expect(existsSync(closed)).toBe(true);
});

test('a daemon that waits for other nodes before its start does not delay the stop', async () => {
  const forEver = (signal: AbortSignal) => wait(3_600_000, undefined, { signal });
  const waits: readonly Waits[] = [
    { ...atOnce, missing: () => 'kubo' },
    {
      ...atOnce,
      prepare: async (_, signal) => forEver(signal).then(() => ({ args: [], env: {} })),
    },
  ];
  for (const one of waits) {
    const daemon = await startDaemon(one);
    expect(daemon.view().state).toBe('starting');
    await daemon.stop({ leave: false });
    expect(daemon.view().state).toBe('stopped');
  }
});
