/** Two of the operator's own services are connected, and take no changes from each other. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { type ForeignService, startService } from './foreign-daemons.ts';
import { openLab } from './kubo-engines.ts';
import { poll } from './shared-fleet.ts';

const names = ['master-1', 'master-2'];
const emptyFolder = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn';

test('a pin that only one external service has is reported, and a backup is incomplete', async () => {
  const lab = await openLab();
  onTestFinished(lab.close);
  const kubos = await Promise.all(names.map(lab.kubo));
  const secret = randomBytes(32).toString('hex');
  const services: ForeignService[] = [];
  for (const [i, kubo] of kubos.entries()) {
    const [first] = services;
    const service = await startService({
      folder: join(lab.base, `service-${i}`),
      kubo: kubo.url,
      secret,
      // No service has this id.
      env: { CLUSTER_CRDT_TRUSTEDPEERS: kubo.peerId },
      ...(first && { peer: `/ip4/127.0.0.1/tcp/${first.swarm}/p2p/${first.peerId}` }),
    });
    onTestFinished(service.end);
    services.push(service);
  }
  const cluster = await createCluster({
    names,
    configOf: (name) => ({
      content: { engine: 'ipfs-cluster' },
      index: { enabled: false },
      daemons: {
        ipfs: { mode: 'external', url: kubos[names.indexOf(name)]?.url },
        ipfs_cluster_service: { mode: 'external', url: services[names.indexOf(name)]?.url },
      },
    }),
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.voters(names.length);
  const leader = await cluster.leader();
  const { data } = cluster.node(leader);
  const run = (...words: string[]) => runCommand(cluster.program, [...words, '--data', data]);

  const other = services[1 - names.indexOf(leader)];
  expect((await fetchAsOwner(`${other?.url}/pins/${emptyFolder}`, { method: 'POST' })).status).toBe(
    200,
  );
  await poll(async () => (await cluster.status(leader))?.incidents).toContainEqual(
    expect.objectContaining({ code: 'daemon-pinset-behind' }),
  );
  expect(await run('backup', join(lab.base, 'backup'))).toMatchObject({
    exit: 9,
    out: expect.stringContaining('is behind'),
  });
});
