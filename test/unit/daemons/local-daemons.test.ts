/** The daemons of a node together: who waits for whom, and how long each kind may take. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { createSystemClock } from '#base/system/system-clock.ts';
import {
  createDaemons,
  type Daemons,
  type DaemonsDeps,
  supervisionPolicyOf,
} from '#daemons/local-daemons.ts';
import { createLotus } from '#daemons/lotus/lotus.ts';
import { createSupervisor } from '#daemons/supervise/supervisor.ts';
import { timeoutsOf } from '#daemons/timeouts.ts';

let dataFolder: string;
let daemons: Daemons | null = null;
beforeEach(() => {
  dataFolder = mkdtempSync(join(tmpdir(), 'bellwether-daemons-'));
});
afterEach(async () => {
  await daemons?.stop({ leave: false });
  daemons = null;
  rmSync(dataFolder, { recursive: true, force: true });
});

const times = { coolDownMs: 300_000, unresponsiveMs: 10_000, checkMs: 50 };

test('ipfs-cluster waits for a kubo that does not answer, and is neither started nor failed', async () => {
  const told: string[] = [];
  const config = {
    role: 'master',
    workersMayLead: false,
    daemons: {
      ...times,
      ipfs: { mode: 'external', url: 'http://127.0.0.1:1' },
      ipfs_cluster_service: { mode: 'managed', binary: '/bin/false' },
    },
  };
  daemons = createDaemons({
    config: config as unknown as DaemonsDeps['config'],
    adapters: { role: 'master', swarmHost: '127.0.0.1' } as DaemonsDeps['adapters'],
    clock: createSystemClock(),
    dataFolder,
    event: (type, data) => told.push(`${Reflect.get(data, 'daemon')} ${type}`),
    onFailure: (text, error) => {
      throw new Error(text, { cause: error });
    },
  });
  await daemons.start();
  const { one } = daemons;
  await vi.waitFor(() => expect(one('ipfs').view().checkError).not.toBeNull(), 60_000);
  expect(one('ipfs_cluster_service').view()).toMatchObject({
    state: 'starting',
    held: 'waits for kubo',
    failures: 0,
    pid: null,
  });
  expect(told).toContain('ipfs_cluster_service daemon-waits');
});

test('a Filecoin node that answers nobody for minutes is at work, and hangs after that', () => {
  const policy = supervisionPolicyOf(times, timeoutsOf(createLotus()));
  const record = { failures: 0, restarts: 0, lastHealMs: null };
  const wanted = { desired: 'started', autoHeal: true, ...record } as const;
  const machine = createSupervisor(policy, wanted, createPrng(1));
  machine.step({ type: 'found', pid: 5 }, 0);
  machine.step({ type: 'checked', pid: 5, answer: 'ready', progress: null }, 0);
  let nowMs = 0;
  const silentUntil = (endMs: number): string => {
    for (; nowMs < endMs; nowMs += 500) machine.step({ type: 'tick' }, nowMs);
    return machine.view(nowMs).state;
  };
  expect(silentUntil(240_000)).toBe('running');
  expect(silentUntil(600_000)).toBe('stopping');
});

test('a daemon that is probed rarely does not count as silent between probes', () => {
  const policy = supervisionPolicyOf({ ...times, checkMs: 30_000 }, timeoutsOf(createLotus()));
  expect(policy.silentMsMax).toBeGreaterThan(2 * 30_000);
});
