/** Starts a cluster in the middle of an upgrade. A new cluster would refuse the older member. */
import { type Cluster, type ClusterOptions, createCluster } from './cluster.ts';

/** `programs` has the older program of each node that runs one. Tests may change it. */
export async function createMixedCluster(
  options: ClusterOptions,
  programs: ReadonlyMap<string, string>,
): Promise<Cluster & { startMixed(): Promise<void> }> {
  let [founding] = programs.values();
  const programOf = (name: string) => founding ?? programs.get(name);
  const cluster = await createCluster({ ...options, programOf });

  async function startMixed(): Promise<void> {
    cluster.startAll();
    await cluster.leader();
    if (founding === undefined) return;
    founding = undefined;
    for (const name of options.names.filter((one) => !programs.has(one))) {
      await cluster.signal(name, 'SIGTERM');
      cluster.start(name);
      await cluster.leader();
    }
  }
  return Object.assign(cluster, { startMixed });
}
