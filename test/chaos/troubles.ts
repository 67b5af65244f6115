/** The lasting faults that heartbeats don't show, for machines in namespaces. */
import { present } from '#base/assert.ts';
import type { ChaosNode, Cluster } from './cluster.ts';
import type { Network } from './network.ts';
import type { Subject, Trouble } from './predictions.ts';

const smallMtu = 1420;

export const nodeNamed = ({ nodes }: Cluster, name: string): ChaosNode =>
  present(
    nodes.find((node) => node.name === name),
    name,
  );

function troublesOf(cluster: Cluster, network: Network): Trouble[] {
  const hangingDisk: Trouble = {
    name: 'a disk that hangs',
    incident: 'disk-stalled',
    begin: async (name) => {
      const { disk } = nodeNamed(cluster, name);
      await disk.freeze();
      return disk.thaw;
    },
  };
  const smallPackets: Trouble = {
    name: 'a small MTU',
    incident: 'packets-lost',
    begin: async (name) => {
      await network.dropLarger(nodeNamed(cluster, name).number, smallMtu);
      return network.heal;
    },
  };
  return network.isRouted ? [hangingDisk, smallPackets] : [hangingDisk];
}

/** The parts of a subject that all clusters in namespaces share. */
export const machinesOf = (
  cluster: Cluster,
  network: Network,
): Pick<Subject, 'names' | 'troubles' | 'endpoint'> => ({
  names: cluster.nodes.map(({ name }) => name),
  troubles: troublesOf(cluster, network),
  endpoint: (name) => {
    const node = nodeNamed(cluster, name);
    return { url: node.url, token: cluster.token(node) };
  },
});
