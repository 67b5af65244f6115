/** A round of renewals from an archive, whose snapshot of the real chain is padded to 5 GB. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startArchive } from '../../unit/fleet/filecoin/archive.ts';
import { createPadding } from '../../unit/fleet/filecoin/snapshots.ts';
import { exportSnapshot } from '../chain/chain.ts';
import { createFleet, managing, withinEpochs } from './fleet.ts';

const master = 'master-1';
const names = [master, 'worker-1', 'worker-2'];
const gigabyte = 1e9;

test('--all downloads once, through broken connections and a kill, within 300 MB', {
  timeout: 2_400_000,
}, async () => {
  const fleet = await createFleet(names, (chain) => managing(chain.following));
  onTestFinished(fleet.stop);
  fleet.startAll();
  await fleet.allIsWell();
  const file = join(fleet.dir, 'export.car');
  await exportSnapshot(fleet.chain.repo, file);
  const padding = createPadding();
  const paddings = Math.ceil((5 * gigabyte) / padding.length);
  const archive = await startArchive({ head: readFileSync(file), padding, paddings });
  onTestFinished(archive.close);
  archive.breaks = [0.5, 1, 2, 4, 4.9].map((share) => share * gigabyte);
  archive.stallsAt = 3 * gigabyte;

  const startedMs = performance.now();
  const words = ['daemon', 'renew', 'lotus', '--all', '--yes', '--json', '--from', archive.url];
  const round = fleet.cli(master, ...words);
  const stalled = async (): Promise<string | undefined> => {
    const views = await Promise.all(names.map(fleet.lotusOf));
    return names.find((_, at) => views[at]?.renewal?.bytes === archive.stallsAt);
  };
  const first = await vi.waitUntil(stalled, withinEpochs(100));
  const peaks = [fleet.peakMegabytesOf(first)];
  await fleet.signal(first, 'SIGKILL');
  archive.goOn();
  fleet.start(first);
  const { exitCode, stdout, all } = await round;

  peaks.push(...names.map(fleet.peakMegabytesOf));
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  console.log(`peaks: ${peaks.join(', ')} MB; ${seconds} s; sent ${archive.sentBytes} bytes`);
  expect(exitCode, all).toBe(0);
  expect(JSON.parse(stdout).renewed.sort()).toEqual(names);
  expect(archive.offsets).toHaveLength(7);
  expect(archive.sentBytes).toBeLessThan(1.001 * archive.size());
  expect(Math.max(...peaks)).toBeLessThan(300);
  for (const name of names) {
    expect(fleet.outputOf(name)).toContain('importing chain from');
    expect(fleet.outputOf(name)).not.toContain('export started');
  }
  expect(fleet.leftovers()).toEqual([]);
  await fleet.allIsWell();
});
