/** What must hold for a cluster after its rolling upgrade. */
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { createClient } from '#api/client/index.ts';
import { programOfCommit, releasedCommits } from './releases.ts';
import { newcomer, type Upgraded } from './rolling-upgrade.ts';

const patience = { timeout: 60_000, interval: 250 };

/** The restarted nodes never hear the version of worker-2. */
export async function expectFeaturesAfterPowerCut({ cluster }: Upgraded): Promise<void> {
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
  expect(await client.acquireLock({ name: 'job' })).toHaveProperty('fence');
  await client.close();
}

/** The log records a later release than the last one. worker-2 must be down. */
export async function expectTurnedAway({ cluster, programs, enrol }: Upgraded): Promise<void> {
  const program = programOfCommit(releasedCommits['0.7.0']);
  programs.set(newcomer, program);
  await enrol(newcomer);
  cluster.start(newcomer);
  await expect.poll(cluster.node(newcomer).running, patience).toBe(false);
  expect(readFileSync(cluster.node(newcomer).logFile, 'utf8')).toContain('needs 0.8 or later');

  programs.set('worker-2', program);
  cluster.start('worker-2');
  await expect
    .poll(() => cluster.status('worker-2'), patience)
    .toMatchObject({ node: { cannotLeadReason: 'version' } });
}
