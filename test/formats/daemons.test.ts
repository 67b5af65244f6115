/** The recording of a data folder's engine and daemons is read. */

import { cpSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { present } from '#base/assert.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { readReplaced, withoutSettings } from '#daemons/kubo/kubo-settings.ts';
import { prepareStore, returnToOldStore } from '#daemons/lotus/chain-store.ts';
import { readNote } from '#daemons/process.ts';
import { changedOptions } from '#daemons/start-conditions.ts';
import { downloadPath, readSnapshotNote } from '#fleet/filecoin/kept-snapshot.ts';
import { createWorld } from '../unit/fleet/filecoin/fetch-model.ts';

test('daemons-1 gives a start without a file its engine, settings and private network', () => {
  const data = join(import.meta.dirname, '../fixtures/formats/daemons-1');
  const ipfs = { mode: 'managed', privateNetwork: true, settings: { 'Gateway.NoFetch': true } };
  expect(loadConfig({ file: null, env: {}, flags: { data, role: 'master' } })).toMatchObject({
    content: { engine: 'kubo' },
    daemons: { ipfs },
  });
});

test('applied-1 undoes its settings, and tells whether they have changed', () => {
  const folder = join(import.meta.dirname, '../fixtures/formats/applied-1');
  const config = { Gateway: { NoFetch: true }, Import: { CidVersion: 1 } };
  expect(withoutSettings(config, readReplaced(folder))).toEqual({
    Gateway: { NoFetch: false },
    Import: {},
  });
  const note = present(readNote(folder), 'the note');
  const settings = { 'Import.CidVersion': 1, 'Gateway.NoFetch': true };
  expect(changedOptions(note, { settings, autoHeal: false }, false)).toEqual([]);
  expect(changedOptions(note, { network: 'local' }, false)).toEqual(['network', 'settings']);
  expect(changedOptions(note, { settings }, true)).toEqual(['ports']);
});

test('snapshot-note-1 continues its download', () => {
  const repo = join(import.meta.dirname, '../fixtures/formats/snapshot-note-1');
  const { plan, copy } = readSnapshotNote(repo);
  const download = readFileSync(downloadPath(repo), 'utf8');
  const world = Object.assign(createWorld(), { copy, download });
  expect(world.run(present(plan, 'the plan')).type).toBe('switch');
  expect(world.sentBy).toEqual({ server: 70 });
});

test('renewal-1 returns to its old chain store', async () => {
  const repo = mkdtempSync(join(tmpdir(), 'bellwether-renewal-'));
  onTestFinished(() => rmSync(repo, { recursive: true }));
  cpSync(join(import.meta.dirname, '../fixtures/formats/renewal-1'), repo, { recursive: true });
  await returnToOldStore(repo);
  await prepareStore(repo);
  const texts = globSync(join(repo, '**/MANIFEST')).map((path) => readFileSync(path, 'utf8'));
  expect(texts).toEqual(['old', 'old']);
});
