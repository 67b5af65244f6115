/**
 * The content engine of the clusters that name none themselves. `.ci/long engines` sets
 * BELLWETHER_ENGINE, so that the tests of backups, restores, recovery and drains run on each.
 */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { adoptProcess } from '#daemons/process.ts';
import { daemonsFolder } from '../daemons/binaries.ts';
import { freePorts } from './ports.ts';

const engines = ['embedded', 'kubo', 'ipfs-cluster'] as const;
const asked = process.env.BELLWETHER_ENGINE ?? 'embedded';
const found = engines.find((engine) => engine === asked);
if (found === undefined) throw new Error(`BELLWETHER_ENGINE is none of ${engines.join(', ')}`);
export const testedEngine = found;

export const portsPerNode = 6;

/** Managed daemons that reach only loopback, each on ports of its own. */
export function localDaemons(ports: readonly number[]) {
  const [swarm, api, cluster, pinning, follow, followSwarm] = ports;
  return {
    ipfs: { mode: 'managed', network: 'local', ports: { swarm } },
    ipfs_cluster_service: { mode: 'by-role', ports: { api, cluster, pinning } },
    ipfs_cluster_follow: { mode: 'by-role', ports: { api: follow, cluster: followSwarm } },
  };
}

type Settings = Readonly<Record<string, unknown>>;

/** A node's configuration with the tested engine and its daemons, unless it has daemons already. */
export async function withTestedEngine(config: Settings): Promise<Settings> {
  if (testedEngine === 'embedded' || Object.keys(config.daemons ?? {}).length > 0) return config;
  process.env.BELLWETHER_DAEMONS_DIR ??= daemonsFolder();
  const all = localDaemons(await freePorts(portsPerNode));
  return {
    ...config,
    content: { engine: testedEngine, ...(config.content as Settings | undefined) },
    daemons: testedEngine === 'kubo' ? { ipfs: all.ipfs } : all,
  };
}

/** Daemons outlive their agent. A test that kills a node means its machine, so they go too. */
export async function killTestedDaemons(data: string): Promise<void> {
  if (testedEngine === 'embedded') return;
  for (const folder of globSync(join(data, 'daemons/*/'))) {
    const { process: daemon } = await adoptProcess(folder);
    if (daemon?.alive()) process.kill(-daemon.pid, 'SIGKILL');
    await daemon?.end(0);
  }
}
