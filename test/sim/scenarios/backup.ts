/** A directed scenario of a cluster that is restored from a backup. */
import { present } from '#base/assert.ts';
import { takeBackup } from '../backup.ts';
import { createSimClient } from '../client.ts';
import { certificate } from '../roster.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { Backup, World } from '../world.ts';
import type { Scenario } from './setup.ts';
import { broken, masters, runFor, runUntil, withLeader } from './setup.ts';

function writeFor(world: World, ms: number, nodes: () => readonly SimNode[]): void {
  const client = createSimClient(world, 5, nodes);
  client.start();
  runFor(world, ms);
  client.finish();
  runUntil(world, 2000, client.idle);
}

/** The old cluster writes on after the backup, and goes on beside the new one. */
function restoredBesideTheOld(seed: number): boolean {
  return withLeader(seed, masters(3), (world) => {
    const source = present(
      world.nodes.find((node) => !node.leads()),
      'a follower',
    );
    const old = [...world.nodes];
    writeFor(world, 300, () => old);
    const taken: Backup[] = [];
    takeBackup(world, source, (backup) => {
      if (backup !== null) taken.push(backup);
    });
    writeFor(world, 300, () => old);
    const [backup] = taken;
    if (backup === undefined) return broken(world, 'no-backup', `${source.id} gave no backup`);
    world.end(0, 'power');
    const first = world.restore(0, certificate('r0', 'master', 0), backup);
    first.admitted = true;
    world.start(0);
    if (!runUntil(world, 5000, () => first.core()?.mayAct(first.now()) != null))
      broken(world, 'not-restored', 'the new cluster has no leader');
    writeFor(world, 300, () => [first]);
    runFor(world, 1000);
    world.settle();
    return true;
  });
}

export const backupScenarios: readonly Scenario[] = [
  { name: 'a backup holds what there was and nothing later', play: restoredBesideTheOld },
];
