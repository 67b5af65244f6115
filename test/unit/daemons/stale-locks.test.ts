/** A lock that a living process holds is respected, also where that process can't be seen. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { removeStale } from '#daemons/kubo/kubo.ts';
import { watchStartConditions } from '#daemons/start-conditions.ts';
import { needs } from '../../machine.ts';

let folder: string;
let owner: ChildProcess | null = null;
const lock = (): string => join(folder, 'repo.lock');
const api = (): string => join(folder, 'api');

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'bellwether-lock-'));
  writeFileSync(lock(), '');
  writeFileSync(api(), '/ip4/127.0.0.1/tcp/5001');
});

async function endOwner(): Promise<void> {
  if (owner === null) return;
  const gone = once(owner, 'exit');
  owner.kill('SIGKILL');
  await gone;
  owner = null;
}

afterEach(async () => {
  await endOwner();
  rmSync(folder, { recursive: true });
});

/** Another process takes an fcntl lock on the file, as kubo does. */
async function hold(): Promise<number> {
  const script = `const { DatabaseSync } = require('node:sqlite');
    const file = new DatabaseSync(process.argv[1]);
    file.exec('BEGIN EXCLUSIVE');
    console.log('held');
    setInterval(() => file.isOpen, 1000);`;
  owner = spawn(process.execPath, ['-e', script, lock()], { stdio: ['ignore', 'pipe', 'inherit'] });
  if (owner.stdout !== null) await once(owner.stdout, 'data');
  return owner.pid ?? 0;
}

test('what a killed daemon left goes; its lock file binds nobody and stays', async () => {
  await removeStale(lock(), [api()]);
  expect([existsSync(lock()), existsSync(api())]).toEqual([true, false]);
});

test('a living owner is named, and nothing of it is touched', async (context) => {
  needs('/proc', context);
  const pid = await hold();
  await expect(removeStale(lock(), [api()])).rejects.toMatchObject({
    why: 'repo-locked',
    message: expect.stringContaining(`held by pid ${pid}`),
  });
  expect([existsSync(lock()), existsSync(api())]).toEqual([true, true]);
  await endOwner();
  await removeStale(lock(), [api()]);
  expect(existsSync(api())).toBe(false);
});

test('the lock of a daemon in another container counts, although nobody here has it open', async () => {
  await hold();
  await expect(removeStale(lock(), [api()], async () => [])).rejects.toMatchObject({
    why: 'repo-locked',
    message: expect.stringContaining('another container'),
  });
  expect([existsSync(lock()), existsSync(api())]).toEqual([true, true]);
});

test('a daemon that waits for the lock gets one new chance when its owner ends', async () => {
  const onCauseGone = vi.fn();
  const watch = watchStartConditions({
    options: () => ({}),
    next: async () => ({ options: {}, withheld: [] }),
    folder,
    isClosed: () => false,
    binary: () => process.execPath,
    awaitedLock: lock,
    onCauseGone,
  });
  await watch.look(0);
  await hold();
  await watch.look(5000);
  await watch.look(10_000);
  expect(onCauseGone).not.toHaveBeenCalled();
  await endOwner();
  await watch.look(15_000);
  await watch.look(20_000);
  expect(onCauseGone).toHaveBeenCalledOnce();
});
