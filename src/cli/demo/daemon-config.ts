/**
 * The daemon configuration of a demo node: a local-only kubo on each, ipfs-cluster-service on
 * masters, and a follower elsewhere. The engine kubo has no ipfs-cluster. Ports are explicit, since
 * five nodes share one machine.
 */
import type { EngineName } from '../../wire/enums.ts';
import type { Role } from '../../wire/member.ts';

/** Shorter than the defaults, to keep the demo quick. */
const timing = { coolDownMs: 20_000, unresponsiveMs: 5000, checkMs: 500 };

export async function daemonConfig(
  { name, role }: { readonly name: string; readonly role: Role },
  takePort: () => Promise<number>,
  engine: EngineName,
): Promise<Record<string, unknown>> {
  const ports = async (names: readonly string[]): Promise<Record<string, number>> => {
    const taken: Record<string, number> = {};
    for (const name of names) taken[name] = await takePort();
    return taken;
  };
  const managed = { mode: 'managed' };
  const kubo = { ...managed, network: 'local', ports: await ports(['rpc', 'gateway', 'swarm']) };
  if (engine === 'kubo') return { daemons: { ...timing, ipfs: kubo } };
  const ofCluster =
    role === 'master'
      ? {
          ipfs_cluster_service: {
            ...managed,
            ports: await ports(['api', 'proxy', 'cluster', 'pinning']),
          },
        }
      : {
          // One follower asks for its default port, which another process may hold.
          ipfs_cluster_follow: {
            ...managed,
            ports: await ports(name === 'worker-1' ? ['cluster'] : ['api', 'cluster']),
          },
        };
  return { daemons: { ...timing, ipfs: kubo, ...ofCluster } };
}
