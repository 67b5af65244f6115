/** A follower gives up a removed pin although no service remembers the entry that it has. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { userOf } from './engine-cluster.ts';
import { createSharedFleet, poll, service } from './shared-fleet.ts';

const master = 'master-1';
const leecher = 'leecher-1';

test('a follower starts anew after the only service has lost its pinset', async () => {
  const fleet = await createSharedFleet([master, leecher]);
  onTestFinished(fleet.cluster.end);
  fleet.cluster.startAll();
  await fleet.cluster.runs(master, service);
  await fleet.cluster.runs(leecher, 'ipfs_cluster_follow');
  const user = userOf(fleet.cluster);
  const add = async (seed: number): Promise<string> => {
    const words = ['add', user.file(seed, 1000), '--everywhere', '--min', '1', '--json'];
    return JSON.parse(await fleet.cli(master, ...words)).cid;
  };
  const [kept, removed] = [await add(1), await add(2)];
  const followed = () => user.kuboPins(leecher);
  await poll(followed).toEqual(expect.arrayContaining([kept, removed]));

  await fleet.cli(master, 'daemon', 'stop', service);
  fleet.wipePinset(master);
  await fleet.cli(master, 'pin', 'rm', removed);
  await fleet.cli(master, 'daemon', 'start', service);
  await expect.poll(followed, { timeout: 180_000, interval: 1000 }).not.toContain(removed);
  expect(await followed()).toContain(kept);
  const { folder } = (await fleet.cluster.daemon(leecher, 'ipfs_cluster_follow')) ?? {};
  expect(existsSync(join(folder ?? '', 'bellwether/pebble.before'))).toBe(true);
  const facts = async () =>
    (await fleet.cluster.daemon(leecher, 'ipfs_cluster_follow'))?.finding?.facts;
  await poll(facts).toMatchObject({ pin_count: 1, pinset_in_sync: true });
});
