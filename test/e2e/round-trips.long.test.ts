/** `doctor` on a node that does not vote knows the round trips between those that do. */
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from './cluster.ts';
import { runCommand } from './command.ts';

test('the voters measure their round trips, and gossip them', async () => {
  const cluster = await createCluster({ names: ['master-1', 'worker-1', 'worker-2', 'leecher-1'] });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.voters(3);
  const words = ['doctor', '--data', cluster.node('leecher-1').data];
  const doctor = async () => (await runCommand(cluster.program, words)).out;
  await expect
    .poll(doctor, { timeout: 90_000, interval: 2000 })
    .toMatch(
      /ok +round trips +up to \d+ ms between voters \((master|worker)-\d and (master|worker)/,
    );
});
