/**
 * Machines with default settings join a fleet of release 0.7 whose kubo has no network key. Their
 * kubos are private and can't reach that one, and they get their copies all the same.
 */
import { expect, onTestFinished, test } from 'vitest';
import { addFile } from '../daemons/add-file.ts';
import { createSharedFleet, poll, service } from '../daemons/shared-fleet.ts';
import { freePorts } from '../e2e/cluster.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const [old, master, leecher] = ['master-1', 'master-2', 'leecher-1'];
const everywhere = { min: 1, max: 100 };

/** It says nothing about its network, and listens only on loopback. */
async function defaultKubo(): Promise<object> {
  const [swarm] = await freePorts(1);
  const settings = { 'Addresses.Swarm': [`/ip4/127.0.0.1/tcp/${swarm}`] };
  return { ports: { swarm }, settings };
}

test('a new master and a new follower get their copies in a fleet of 0.7', async () => {
  const released = programOfCommit(releasedCommits['0.7.0']);
  const [first, second] = [await defaultKubo(), await defaultKubo()];
  const { cluster, ...fleet } = await createSharedFleet([old, master, leecher], {
    programOf: (name) => (name === old ? released : undefined),
    daemonsOf: (name) => (name === old ? {} : { ipfs: name === master ? first : second }),
  });
  onTestFinished(cluster.end);
  cluster.start(old);
  await cluster.runs(old, service);
  const files = new Map<string, string>();
  async function add(through: string, text: string): Promise<void> {
    files.set(await addFile(cluster, through, text, everywhere), text.repeat(1000));
  }
  async function expectFiles(name: string): Promise<void> {
    const texts = [...files.values()];
    const lacking = async () =>
      (await fleet.storedIn(name, [...files.keys()])).filter((it, i) => it !== texts[i]).length;
    await poll(lacking).toBe(0);
  }

  // The follower comes first, so that no private kubo can give it the blocks.
  for (const [name, peer] of [
    [leecher, 'ipfs_cluster_follow'],
    [master, service],
  ] as const) {
    await add(old, `before-${name}`);
    cluster.start(name);
    await cluster.runs(name, peer);
    expect((await cluster.daemon(name, 'ipfs'))?.network).toBe('private');
    await expectFiles(name);
  }
  await add(master, 'after');
  for (const name of [old, master, leecher]) await expectFiles(name);
});
