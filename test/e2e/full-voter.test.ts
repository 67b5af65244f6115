/** The disk of a voter fills up while the cluster rests, so that no write shows it. */
import { expect, onTestFinished, test } from 'vitest';
import { needs } from '../machine.ts';
import { createCluster } from './cluster.ts';
import { runCommand } from './command.ts';
import { fill, makeRoom, pathInside } from './small-disk.ts';

const deadline = { timeout: 90_000, interval: 200 };

test('a witness with a full disk stops counting, and counts again with room', async (context) => {
  needs('mounts of its own for a process (unshare --mount)', context);
  const cluster = await createCluster({
    names: ['master-1', 'master-2', 'witness-1'],
    diskMegabytes: 400,
    logLevel: 'warn',
    configOf: () => ({ index: { enabled: false } }),
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leads('master-1');
  await cluster.voters(3);
  const status = () => cluster.status('master-1');
  const indexes: unknown[] = [];
  async function rests(): Promise<boolean> {
    indexes.unshift((await status())?.log.lastIndex);
    return indexes[0] === indexes[25];
  }
  await expect.poll(rests, deadline).toBe(true);
  // The other master alone could not give a write its two copies.
  const stop = ['safe-to-stop', '--url', cluster.node('master-2').url];
  const refused = await runCommand(cluster.program, [...stop, '--wait']);
  expect(refused).toMatchObject({ exit: 9, err: expect.stringContaining('writes would fail') });
  const accepted = await runCommand(cluster.program, [...stop, '--wait', '--allow-downtime']);
  expect(accepted).toMatchObject({ exit: 0 });

  const witness = cluster.node('witness-1');
  const disk = pathInside(witness.pid() ?? 0, witness.data);
  fill(disk, 0);

  await expect.poll(status, deadline).toMatchObject({ election: { failureTolerance: 0 } });
  const incident = { severity: 'critical', nodes: ['witness-1'] };
  const incidents = async () => (await status())?.incidents;
  await expect.poll(incidents, deadline).toContainEqual(expect.objectContaining(incident));
  expect(await runCommand(cluster.program, [...stop, '--allow-downtime'])).toMatchObject({
    exit: 9,
  });

  // The leader keeps its lease, since full voters answer its heartbeats.
  const second = cluster.node('master-2');
  const secondDisk = pathInside(second.pid() ?? 0, second.data);
  fill(secondDisk, 0);
  await expect.poll(status, deadline).toMatchObject({ degradedReason: 'no-quorum' });
  expect((await fetch(`${cluster.node('master-1').url}/leader`)).status).toBe(503);

  makeRoom(secondDisk);
  makeRoom(disk);
  await cluster.voters(3, 120_000);
});
