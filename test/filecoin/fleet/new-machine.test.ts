/** A fleet of one node, and a second machine with a small disk that joins it. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { startArchive } from '../../unit/fleet/filecoin/archive.ts';
import { createPadding } from '../../unit/fleet/filecoin/snapshots.ts';
import { exportSnapshot } from '../chain/chain.ts';
import { createFleet, managing, withinEpochs } from './fleet.ts';

const master = 'master-1';
const fresh = 'leecher-1';
const reserveBytes = 100e6;
const fleet = await createFleet([master, fresh], (chain, name) => ({
  ...managing(name === master ? chain.following : chain.alone),
  content: { reserveBytes },
}));
afterAll(fleet.stop);

const renew = (...more: string[]) =>
  fleet.cli(master, 'daemon', 'renew', 'lotus', '--yes', ...more);

test("the fleet's last synced node is renewed only if forced", async () => {
  fleet.start(master);
  await fleet.allIsWell();
  const file = join(fleet.dir, 'snapshot.car');
  await exportSnapshot(fleet.chain.repo, file);
  expect((await renew()).stderr).toContain('no other member reports a synced Lotus');
  expect((await renew('--from', file)).stderr).toContain('last synced');
  const { exitCode, all } = await renew('--from', file, '--force');
  expect(exitCode, all).toBe(0);
  expect(existsSync(file)).toBe(true);
});

test('a new machine gets its chain from a member, and later discards it for room', async () => {
  const blocks = join(fleet.repoOf(fresh), 'datastore/chain');
  mkdirSync(blocks, { recursive: true });
  // Lotus does not initialise a folder that has a datastore.
  mkdirSync(join(fleet.repoOf(fresh), 'keystore'), { mode: 0o700 });
  writeFileSync(
    join(fleet.repoOf(fresh), 'config.toml'),
    '[Chainstore]\nEnableSplitstore = true\n',
  );
  await execa('mount', ['-t', 'tmpfs', '-o', 'size=300m', 'tmpfs', blocks]);
  onTestFinished(async () => void (await execa('umount', ['--lazy', blocks])));
  fleet.start(fresh);
  const order = async () =>
    (await fleet.act(fresh, 'POST', 'lotus/renew', { confirm: true })).status;
  await expect.poll(order, withinEpochs(20)).toBe(200);
  const renewal = async () => (await fleet.lotusOf(fresh)).renewal;
  await expect
    .poll(renewal, withinEpochs(30))
    .toMatchObject({ step: 'done', source: master, detail: null });
  await fleet.allIsWell();

  const archive = await startArchive({
    head: createPadding(),
    padding: createPadding(),
    paddings: 5000,
  });
  onTestFinished(archive.close);
  const refused = await renew('--node', fresh, '--from', archive.url, '--discard-old');
  expect(refused).toMatchObject({ exitCode: 1, stderr: expect.stringMatching(/no\s+room/) });
  expect(archive.sentBytes).toBeLessThan(archive.size() / 100);

  const history = join(blocks, '999999.tmp');
  writeFileSync(history, Buffer.alloc((await freeBytesOf(blocks)) - 20e6));
  const texts = async () => (await fleet.pageOf(master))?.incidents.map(({ text }) => text).join();
  await expect.poll(texts, withinEpochs(30)).toContain(`daemon renew lotus --node ${fresh}`);
  expect((await renew('--node', fresh)).stderr).toContain('--discard-old');
  expect(existsSync(history)).toBe(true);
  const { exitCode, all } = await renew('--node', fresh, '--discard-old');
  expect(exitCode, all).toBe(0);
  expect(await freeBytesOf(blocks)).toBeGreaterThan(2 * reserveBytes);
});
