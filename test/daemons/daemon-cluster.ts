/**
 * Agents with real daemons for the tests: kubo on every node, ipfs-cluster by role, everything on
 * loopback and on ports of its own. Daemons outlive a killed agent, so the end is graceful first,
 * and whatever is left of ours is ended by its pid.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { DaemonView } from '#daemons/api.ts';
import {
  type Cluster,
  type ClusterOptions,
  createCluster,
  freePorts,
  getJson,
  until,
} from '../e2e/cluster.ts';
import { localDaemons, portsPerNode } from '../e2e/engine.ts';
import { daemonsFolder } from './binaries.ts';

export interface DaemonCluster extends Cluster {
  daemons(name: string): Promise<DaemonView[]>;
  daemon(name: string, type: string): Promise<DaemonView | null>;
  /** Waits until that daemon runs. */
  runs(name: string, type: string): Promise<void>;
  end(): Promise<void>;
}

export interface DaemonClusterOptions extends Pick<ClusterOptions, 'bare' | 'env' | 'programOf'> {
  readonly names: readonly string[];
  readonly workersMayLead: boolean;
  /** With `kubo`, no ipfs-cluster daemon runs. @default embedded */
  readonly engine?: string;
  /** The `content` section of a node's configuration, instead of just the engine. */
  readonly contentOf?: (name: string) => Readonly<Record<string, unknown>>;
  /** Added to what every kubo is set to. */
  readonly kubo?: Readonly<Record<string, unknown>>;
  /** Added to every node's configuration. */
  readonly more?: Readonly<Record<string, unknown>>;
  /** Goes over what the node's daemons are set to. */
  readonly daemonsOf?: (name: string) => Readonly<Record<string, unknown>>;
}

const daemonsConfig = (ports: readonly number[]) => ({
  coolDownMs: 20_000,
  unresponsiveMs: 5000,
  checkMs: 500,
  ...localDaemons(ports),
});

export async function createDaemonCluster(options: DaemonClusterOptions): Promise<DaemonCluster> {
  const { names, workersMayLead, engine } = options;
  process.env.BELLWETHER_DAEMONS_DIR ??= daemonsFolder();
  const ports = await freePorts(names.length * portsPerNode);
  const cluster = await createCluster({
    ...options,
    timing: { holdMs: 3000, voterGraceMs: 3000, repairGraceMs: 5000 },
    configOf: (name) => {
      const at = names.indexOf(name) * portsPerNode;
      const own = ports.slice(at, at + portsPerNode);
      const daemons = daemonsConfig(own);
      const ipfs = { ...daemons.ipfs, ...options.kubo };
      const peers = engine === 'kubo' ? { ipfs_cluster_service: {}, ipfs_cluster_follow: {} } : {};
      const all = { ...daemons, ipfs, ...peers, ...options.daemonsOf?.(name) };
      const content = options.contentOf?.(name) ?? { engine };
      return { workersMayLead, content, daemons: all, ...options.more };
    },
  });
  const pids = new Set<number>();

  async function daemons(name: string): Promise<DaemonView[]> {
    const url = `${cluster.node(name).url}/v1/daemons`;
    const page = await getJson<{ daemons: DaemonView[] }>(url);
    for (const { pid } of page?.daemons ?? []) if (pid !== null) pids.add(pid);
    return page?.daemons ?? [];
  }

  function endLeftOver(): void {
    for (const pid of pids)
      try {
        process.kill(-pid, 'SIGKILL');
      } catch (thrown) {
        if ((thrown as NodeJS.ErrnoException).code !== 'ESRCH') throw thrown;
      }
  }

  return {
    ...cluster,
    daemons,
    daemon: async (name, type) => (await daemons(name)).find((one) => one.type === type) ?? null,
    runs: async (name, type) => {
      const isRunning = async () =>
        (await daemons(name)).some((one) => one.type === type && one.state === 'running') || null;
      const seen = () => daemons(name);
      await until(`${type} of ${name} runs`, isRunning, { deadlineMs: 90_000, everyMs: 200, seen });
    },
    end: async () => {
      const living = cluster.nodes.filter((node) => node.running());
      await Promise.all(living.map(({ name }) => daemons(name)));
      await Promise.race([
        Promise.all(living.map(({ name }) => cluster.signal(name, 'SIGTERM'))),
        wait(30_000),
      ]);
      endLeftOver();
      await cluster.stop();
    },
  };
}
