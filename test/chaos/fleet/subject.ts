/** The fleet as a subject of predictions. Its machines go by a power cut, with their daemons. */
import { storedBlocks } from '../../e2e/stored-blocks.ts';
import type { Subject } from '../predictions.ts';
import { machinesOf, nodeNamed } from '../troubles.ts';
import type { FleetFile } from './files.ts';
import { type Fleet, isFollower, isOk } from './machines.ts';
import { fateOf } from './rules.ts';

export function subjectOf(fleet: Fleet, files: readonly FleetFile[]): Subject {
  const { cluster, engine } = fleet;
  const storeOf = (name: string) =>
    storedBlocks(nodeNamed(cluster, name).data, engine === 'embedded' ? 'embedded' : 'kubo');

  async function serves(name: string): Promise<boolean> {
    const node = nodeNamed(cluster, name);
    return !isFollower(node) && isOk(await fleet.peer(node, 'GET', '/id'));
  }

  return {
    ...machinesOf(cluster, fleet.network),
    say: fleet.say,
    ...(fleet.hasPeers && { serves }),
    takeAway: async (names) => {
      const machines = names.map((name) => nodeNamed(cluster, name));
      await fleet.cutPower(machines);
      return async () => machines.forEach(cluster.start);
    },
    watchContent: () => {
      const kept = files.filter(({ steps }) => fateOf(steps, engine) === 'kept');
      return (names) => {
        const stores = names.map(storeOf);
        const isLeft = ({ blocks }: FleetFile) => stores.some((store) => blocks.every(store.has));
        return kept.filter((file) => !isLeft(file)).map(({ cid }) => cid);
      };
    },
  };
}
