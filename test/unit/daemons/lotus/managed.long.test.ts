/** A managed Filecoin node from its first start to its stop, with a stand-in for Lotus. */
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { readStored } from '#base/system/stored-file.ts';
import { createSystemClock } from '#base/system/system-clock.ts';
import { supervisionPolicyOf } from '#daemons/local-daemons.ts';
import { createLotus } from '#daemons/lotus/lotus.ts';
import { createManagedDaemon, type ManagedDaemon } from '#daemons/managed-daemon.ts';
import type { DaemonOptions } from '#daemons/options.ts';
import { timeoutsOf } from '#daemons/timeouts.ts';

// As on macOS, which has no /proc.
vi.mock(import('#daemons/proc.ts'), async (original) => ({
  ...(await original()),
  diskWork: () => null,
}));

let root: string;
let home: string;
let daemon: ManagedDaemon;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'bellwether-lotus-'));
  home = join(root, 'home');
  for (const folder of ['home/keystore', 'installed', 'path'])
    mkdirSync(join(root, folder), { recursive: true });
  const standIn = `exec '${process.execPath}' '${join(import.meta.dirname, 'stand-in.ts')}' "$@"`;
  writeFileSync(join(root, 'path/lotus'), `#!/bin/sh\n${standIn}\n`, { mode: 0o755 });
  // The install folder comes before PATH, but the repo is Lotus's.
  writeFileSync(join(root, 'installed/forest'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  vi.stubEnv('BELLWETHER_DAEMONS_DIR', join(root, 'installed'));
  vi.stubEnv('PATH', `${join(root, 'path')}:${process.env.PATH}`);
});
afterEach(async () => {
  await daemon.stop({ leave: false });
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
});

async function start(settings: DaemonOptions['settings'] = {}, readyMs = 600_000): Promise<void> {
  const adapter = createLotus();
  const timing = { coolDownMs: 60_000, unresponsiveMs: 10_000, checkMs: 100 };
  daemon = createManagedDaemon({
    adapter,
    options: { snapshot: 'https://snapshots.example/latest', settings },
    runFolder: root,
    policy: supervisionPolicyOf(timing, { ...timeoutsOf(adapter), readyMs }),
    checkMs: timing.checkMs,
    clock: createSystemClock(),
    prng: createPrng(1),
    endpointOf: () => null,
    peerIdOf: () => null,
    missing: () => null,
    claimed: () => false,
    emit: () => undefined,
    onFailure: (text) => expect.fail(text),
  });
  await daemon.start();
}

const steps = (): string[] => (readStored(join(home, 'steps')) ?? '').trim().split('\n');

async function startImport(): Promise<void> {
  writeFileSync(join(home, 'hold'), '');
  await start();
  await expect.poll(steps).toEqual(['import']);
}

test('it imports once, keeps its chain and stays up', async () => {
  await start({ 'remove-existing-chain': false, 'halt-after-import': true });
  await expect.poll(() => daemon.view().state).toBe('running');
  const again = await daemon.ask('restart', { force: false, timeoutMs: 50_000 });
  expect(again).toMatchObject({ state: 'running', failures: 0, binary: join(root, 'path/lotus') });
  expect(steps()).toEqual(['import', 'closed']);
});

test('a running import is named, and a stop interrupts it', async () => {
  await startImport();
  await expect.poll(() => daemon.view().checkError).toContain('it is importing');
  await daemon.stop({ leave: false });
  expect([daemon.view().state, steps().at(-1)]).toEqual(['stopped', 'interrupted']);
});

test('without /proc, an import goes on while its store grows, and ends when that stops', async () => {
  const readyMs = 4000;
  writeFileSync(join(home, 'hold'), '');
  await start({}, readyMs);
  const file = join(home, 'datastore/chain/000002.sst');
  await expect.poll(() => readStored(file)).toBe('');
  const pieces = (3 * readyMs) / 100;
  let written = 0;
  function grow(): number {
    appendFileSync(file, Buffer.alloc(8192, 1));
    written += 1;
    return written;
  }
  await expect.poll(grow, { interval: 100, timeout: 60_000 }).toBe(pieces);
  expect([daemon.view().state, steps()]).toEqual(['starting', ['import']]);
  await expect.poll(steps, { timeout: 60_000 }).toContain('interrupted');
});

test('one that never answered is killed long before its five minutes are over', async () => {
  await startImport();
  process.kill(daemon.view().pid ?? Number.NaN, 'SIGSTOP');
  await daemon.stop({ leave: false });
  expect(daemon.view()).toMatchObject({ state: 'stopped', pid: null });
  expect(steps()).not.toContain('closed');
});
