/** What backups leave behind: nothing, whether they are read, refused or given up. */

import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { monitoringRowOf } from '#base/wire/fleet/monitoring-rows.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { openDataFolder } from '#cluster/datadir/data-folder.ts';
import { openStores } from '#cluster/datadir/stores.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import { loadIdentity } from '#cluster/mesh/identity.ts';
import { openBackup } from '#fleet/operations/recovery/backup.ts';
import { restoreBackup, verifyBackup } from '#fleet/operations/recovery/restore.ts';
import { needs } from '../../../../machine.ts';
import { lackingBackup, missingCid, sample } from './lacking-backup.ts';
import { backupAfter } from './later-state.ts';

let dir = '';

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-restore-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(dir, { recursive: true, force: true });
});

test('a backup is verified where nothing can be written', async (context) => {
  needs('/proc', context);
  const aside = join(dir, 'tmp');
  mkdirSync(aside);
  vi.stubEnv('TMPDIR', aside);
  const file = openSync(sample, 'r');
  try {
    // The same file, in a folder that takes no others.
    const facts = await verifyBackup(`/proc/self/fd/${file}`);
    expect(facts.index).toBeGreaterThan(0);
  } finally {
    closeSync(file);
  }
  expect(readdirSync(aside)).toEqual([]);
});

test('a damaged backup is refused, and what was read of it is gone', async () => {
  const file = join(dir, 'cluster.backup');
  writeFileSync(file, readFileSync(sample).subarray(0, -1));
  const options = { file, data: join(dir, 'data'), name: null, wallMs: 0 };
  await expect(restoreBackup(options)).rejects.toMatchObject({ code: 'damaged' });
  await expect(verifyBackup(file)).rejects.toMatchObject({ code: 'damaged' });
  expect(readdirSync(dir)).toEqual(['cluster.backup']);
});

test('a backup names the pins whose blocks are not in it, and is restored without them', async () => {
  const file = join(dir, 'cluster.backup');
  await writeFile(file, await lackingBackup(dir));
  const pinsMissing = { count: 1, first: [missingCid] };
  expect(await verifyBackup(file)).toMatchObject({ pins: 1, pinsWithBlocks: 0, pinsMissing });
  const made = await restoreBackup({ file, data: join(dir, 'data'), name: null, wallMs: 0 });
  expect(made).toMatchObject({ blocks: 0, pinsMissing });
  // One without blocks lacks none.
  expect(await verifyBackup(sample)).toMatchObject({ pins: 1, pinsMissing: null });
});

test('a restored cluster deletes nothing on the word of its backup, and has no pause or backup', async () => {
  const backupRow = monitoringRowOf('backup');
  const value = { last: { snapshot: 'old', atMs: 2 }, schedule: { sinceMs: 1, only: ['site'] } };
  const [removed, data] = ['bafkreiremoved', join(dir, 'data')];
  const file = await backupAfter(dir, [
    pinPut(missingCid, { expiresAtMs: Date.UTC(2026, 0, 2) }),
    pinPut(removed, {}),
    { type: 'pin.rm', cid: removed, expectedVersion: null },
    { type: 'index.put', ...backupRow, value, expectedVersion: null },
    { type: 'pause.set', owner: 'ann', reason: 'moving racks', expiresAtMs: null },
  ]);
  const wallMs = Date.UTC(2026, 0, 10);
  const made = await restoreBackup({ file, data, name: null, wallMs });
  expect(made.pinsKept).toEqual({ count: 1, until: '2026-02-09T00:00:00.000Z' });
  const { peerId: identity } = await loadIdentity(data, { create: false });
  const { newClusterId: clusterId, newEpoch: epoch } = made;
  const { log, catalog, close } = await openStores({
    catalogDir: join(data, 'catalog'),
    log: { dir: join(data, 'log'), clusterId, epoch, identity, mustExist: true },
  });
  try {
    await catalog.apply(log.restored.entries);
    const ask: CatalogQuery = async (name, args) => (await catalog.query(name, args)).value;
    const expiresAtMs = Date.UTC(2026, 1, 9);
    expect(await ask('pins.get', { cid: missingCid })).toMatchObject({ expiresAtMs });
    // Whoever joins with a copy of what was added again keeps it.
    expect(await ask('tombstones.get', { cid: removed })).toBeNull();
    expect(await ask('operations', {})).toEqual({ drains: [], pause: null, stopping: null });
    const schedule = { sinceMs: wallMs, only: ['site'] };
    expect((await ask('index.get', backupRow))?.value).toEqual({
      last: null,
      schedule,
      targets: [],
    });
  } finally {
    await close();
  }
});

test('a folder that is there is filled and not replaced: it may be a mount', async () => {
  const data = join(dir, 'data');
  mkdirSync(join(data, 'lost+found'), { recursive: true });
  const { ino } = statSync(data);
  await restoreBackup({ file: sample, data, name: 'first', wallMs: 0 });
  expect(statSync(data).ino).toBe(ino);
  expect(readdirSync(dir)).toEqual(['data']);
  expect(readdirSync(data)).not.toContain('.restoring');
  const folder = openDataFolder(data);
  expect(folder.node()).toMatchObject({ state: 'member', name: 'first' });
  folder.release();
});

test('the folder of a node that gave up its key takes a backup, and keeps its blocks', async () => {
  const data = join(dir, 'data');
  mkdirSync(join(data, 'content'), { recursive: true });
  writeFileSync(join(data, 'content', 'blocks'), 'here');
  const file = join(dir, 'cluster.backup');
  await writeFile(file, await lackingBackup(dir));
  const options = { file, data, name: null, wallMs: 0, withBlocks: false };
  await expect(restoreBackup(options)).rejects.toThrow('repair --as-new-node --force');
  mkdirSync(join(data, 'archive'));
  expect(await restoreBackup(options)).toMatchObject({ data, blocks: null });
  expect(readFileSync(join(data, 'content', 'blocks'), 'utf8')).toBe('here');
  await expect(restoreBackup(options)).rejects.toThrow('is not empty');
});

test('a wrong name is refused before anything is made', async () => {
  const options = { file: sample, data: join(dir, 'data'), name: 'M1', wallMs: 0 };
  await expect(restoreBackup(options)).rejects.toMatchObject({
    code: 'bad-request',
    message: expect.stringMatching(/^name M1: must be 1 to 63 of a-z/),
  });
});

test("a backup takes ipfs-cluster's pins in before its snapshot, and notes a failure", async () => {
  const path = join(dir, '1.snapshot');
  const steps: string[] = [];
  const snapshot = async () => {
    steps.push('snapshot');
    writeFileSync(path, 'catalog');
    return { path, index: 1 };
  };
  const node = {
    replica: { read: async () => steps.push('read'), snapshotMeta: () => ({}) },
    stores: { catalog: { snapshot } },
    certificate: () => ({ name: 'master-1', peerId: 'a' }),
    member: {},
  };
  const catchUpPinset = async () => {
    steps.push('catch up');
    return 'the service is stopped';
  };
  const deps = { node: () => node, clock: { wallMs: () => 0 }, catchUpPinset };
  const bytes = await openBackup(deps as unknown as Parameters<typeof openBackup>[0], false);
  expect(Buffer.concat(await Array.fromAsync(bytes)).includes('the service is stopped')).toBe(true);
  expect(steps).toEqual(['read', 'catch up', 'read', 'snapshot']);
});

test('a backup that nobody waits for any more leaves no snapshot', async () => {
  const path = join(dir, '1.snapshot');
  const node = {
    replica: { read: async () => undefined, snapshotMeta: () => ({}) },
    stores: {
      catalog: {
        snapshot: async () => {
          writeFileSync(path, 'tokens');
          return { path, index: 1 };
        },
      },
    },
    certificate: () => ({ name: 'master-1', peerId: 'a' }),
    member: {},
  };
  const deps = { node: () => node, clock: { wallMs: () => 0 }, catchUpPinset: async () => null };
  const bytes = await openBackup(deps as unknown as Parameters<typeof openBackup>[0], false);
  expect(readdirSync(dir)).toEqual(['1.snapshot']);
  const body = Readable.from(bytes, { objectMode: false });
  body.destroy();
  await expect(finished(body)).rejects.toThrow();
  await vi.waitFor(() => expect(readdirSync(dir)).toEqual([]), { timeout: 60_000 });
});
