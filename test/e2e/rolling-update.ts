/** Five agents under constant writes, which all start `update` at the same moment. */
import { type Cluster, createCluster } from './cluster.ts';
import { type Updated, update } from './releases.ts';
import { createWriter, type Writer } from './writer.ts';

export const voters = ['master-1', 'master-2', 'worker-1', 'worker-2'];
export const names = [...voters, 'leecher-1'];

export async function startFive(): Promise<Cluster> {
  const cluster = await createCluster({ names, configOf: () => ({ index: { enabled: false } }) });
  cluster.startAll();
  return cluster;
}

export async function updateAll(
  cluster: Cluster,
  prefix: string,
): Promise<{ ended: Updated[]; writer: Writer }> {
  // A writer stays with one node, and moves to the next after a refusal.
  let writer: Writer | null = null;
  const target = () => {
    const name = voters[(writer?.refusals() ?? 0) % voters.length] ?? '';
    return { url: cluster.node(name).url, token: cluster.token(name) };
  };
  writer = createWriter({ target, prefix, lanes: 1 });
  const ended = await Promise.all(names.map((name) => update(cluster, name))).finally(writer.stop);
  return { ended, writer };
}
