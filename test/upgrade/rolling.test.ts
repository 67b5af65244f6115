/**
 * The rolling upgrades from the latest releases. rolling.long.test.ts has the earlier ones. The
 * gate's sample leaves out 0.3.0, whose cluster sharing.test.ts upgrades node by node.
 */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createClient } from '../../src/client/index.ts';
import { sampleOf } from '../tables.ts';
import { newcomer, type Upgraded, upgradeFrom } from './rolling-upgrade.ts';

const patience = { timeout: 60_000, interval: 250 };

/** The restarted nodes never hear the version of worker-2. */
async function expectFeaturesAfterPowerCut({ cluster }: Upgraded): Promise<void> {
  const running = cluster.nodes.filter((node) => node.running());
  await Promise.all(running.map(({ name }) => cluster.signal(name, 'SIGKILL')));
  for (const name of ['master-1', 'worker-1']) cluster.start(name);
  await cluster.leader();
  const { url } = cluster.node('master-1');
  const client = createClient({ urls: [url], token: cluster.token('master-1') });
  const changes = [{ type: 'put' as const, path: 'after.txt', text: 'the power cut' }];
  const edit = () => client.editNameFiles({ name: 'synced', body: { changes } });
  await expect.poll(edit, patience).toHaveProperty('cid');
  const { cid } = await client.getName({ name: 'synced' });
  await client.createShare({ body: { path: '@synced', ttlSeconds: 60 } });
  const hidden = await client.putName({ name: 'synced', body: { cid, listing: false } });
  expect(hidden).toMatchObject({ listing: false });
  await client.close();
}

async function expectOldReleaseIsTurnedAway({ cluster, upgraded, enrol }: Upgraded): Promise<void> {
  await enrol(newcomer);
  cluster.start(newcomer);
  await expect.poll(cluster.node(newcomer).running, patience).toBe(false);
  expect(readFileSync(cluster.node(newcomer).logFile, 'utf8')).toContain('needs 0.6 or later');

  upgraded.delete('worker-2');
  cluster.start('worker-2');
  await expect
    .poll(() => cluster.status('worker-2'), patience)
    .toMatchObject({ node: { cannotLeadReason: 'version' } });
}

test.for(sampleOf(['0.3.0', '0.4.0'] as const, (release) => release !== '0.3.0'))(
  'a rolling upgrade from %s loses nothing, and the log records the new release',
  async (release) => {
    const upgraded = await upgradeFrom(release);
    await expectFeaturesAfterPowerCut(upgraded);
    await expectOldReleaseIsTurnedAway(upgraded);
  },
);

test('a rolling upgrade from 0.5.0 loses nothing', async () => {
  await expectFeaturesAfterPowerCut(await upgradeFrom('0.5.0'));
});
