/**
 * Prepares a demo's folder, ports, keys and certificates, and the lock against a second demo.
 * Problems are reported here, before any agent starts.
 */

import { existsSync, linkSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { errorText, systemCode } from '#base/error.ts';
import { freeBytesOfSync } from '#base/system/disk-space.ts';
import { makeFolder } from '#base/system/make-folder.ts';
import { readProcFile, statFields } from '#base/system/process-identity.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { EngineName } from '#base/wire/enums.ts';
import { ExitError } from '../exit-code.ts';
import { sizeOf } from '../table.ts';
import type { NodePlan } from './local-cluster.ts';

const members: readonly (readonly [string, Role])[] = [
  ['master-1', 'master'],
  ['master-2', 'master'],
  ['worker-1', 'worker'],
  ['worker-2', 'worker'],
  ['leecher-1', 'leecher'],
];

/** The demo waits less than a real cluster would; everything else is as usual. */
export const demoTiming = { holdMs: 3000, voterGraceMs: 3000, repairGraceMs: 5000 };

/** The walk-through kills the leader, so the public gateway is on a worker. */
export const gatewayName = 'worker-1';

const httpPortFirst = 9099;
const meshPortFirst = 4101;
const s3PortFirst = 9000;
/** Three copies of the files, and room for logs and databases beside them. */
const copiesOnDisk = 3;
const spareBytes = 256 * 1024 * 1024;

export interface Workspace {
  readonly folder: string;
  readonly plans: readonly NodePlan[];
  /** The node that creates the cluster; null if an earlier demo did. */
  readonly founder: string | null;
  /** Removes the folder unless it is kept. */
  leave(): void;
}

/** Shorter than the defaults, to keep the demo quick. */
const daemonTiming = { coolDownMs: 20_000, unresponsiveMs: 5000, checkMs: 500 };

/**
 * The daemons of a demo node: a local-only kubo on each, ipfs-cluster-service on masters, and a
 * follower elsewhere. The engine kubo has no ipfs-cluster. Ports are explicit, since five nodes
 * share one machine.
 */
async function daemonConfig(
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
  const kubo = { ...managed, network: 'local', ports: await ports(['swarm']) };
  if (engine === 'kubo') return { daemons: { ...daemonTiming, ipfs: kubo } };
  const ofCluster =
    role === 'master'
      ? {
          ipfs_cluster_service: {
            ...managed,
            ports: await ports(['api', 'cluster', 'pinning']),
          },
        }
      : {
          // One follower asks for its default port, which another process may hold.
          ipfs_cluster_follow: {
            ...managed,
            ports: await ports(name === 'worker-1' ? ['cluster'] : ['api', 'cluster']),
          },
        };
  return { daemons: { ...daemonTiming, ipfs: kubo, ...ofCluster } };
}

/** Returns the port if it is free, or any free port for 0; otherwise null. */
async function freePort(preferred: number): Promise<number | null> {
  const server = createServer();
  const { promise, resolve: settle } = Promise.withResolvers<number | null>();
  server.on('error', () => settle(null));
  server.listen({ host: '127.0.0.1', port: preferred, exclusive: true }, () => {
    const address = server.address();
    const port = typeof address === 'object' && address ? address.port : null;
    server.close(() => settle(port));
  });
  return promise;
}

async function portFor(preferred: number | null, taken: Set<number>): Promise<number> {
  for (const port of preferred === null ? [0, 0, 0] : [preferred, 0, 0, 0]) {
    const free = taken.has(port) ? null : await freePort(port);
    if (free === null || taken.has(free)) continue;
    taken.add(free);
    return free;
  }
  throw new ExitError('failure', 'there is no free port on 127.0.0.1');
}

function checkDisk(folder: string, bytes: number): void {
  const free = freeBytesOfSync(folder);
  const wanted = bytes * copiesOnDisk + spareBytes;
  if (free < wanted)
    throw new ExitError(
      'failure',
      `not enough space in ${folder}: ${sizeOf(wanted)} wanted, ${sizeOf(free)} free`,
    );
}

function folderFor(keep: string | null): string {
  try {
    if (keep === null) return mkdtempSync(join(tmpdir(), 'bellwether-demo-'));
    makeFolder(keep);
    return resolve(keep);
  } catch (cause) {
    const why = errorText(cause);
    throw new ExitError('failure', `no folder for the demo's data: ${why}`, { cause });
  }
}

export interface WorkspaceOptions {
  readonly keep: string | null;
  readonly bytes: number;
  /** Take the usual ports where they are free, for a person to remember. */
  readonly usualPorts: boolean;
  /** Real daemons on every node. */
  readonly daemons: boolean;
  /** Another engine than embedded runs the daemons that it needs. @default embedded */
  readonly engine?: EngineName;
}

export async function prepareWorkspace(options: WorkspaceOptions): Promise<Workspace> {
  const { keep, bytes, usualPorts, daemons, engine = 'embedded' } = options;
  const folder = folderFor(keep);
  const leave = (): void => {
    if (keep === null) rmSync(folder, { recursive: true, force: true });
  };
  try {
    checkDisk(folder, bytes);
    const [first] = members[0] ?? [];
    const founder = first && !existsSync(join(folder, first)) ? first : null;
    const taken = new Set<number>();
    const plans: NodePlan[] = [];
    for (const [i, [name, role]] of members.entries()) {
      const configFile = join(folder, `${name}.yaml`);
      const takePort = () => portFor(null, taken);
      const s3Port =
        usualPorts && role !== 'leecher' ? await portFor(s3PortFirst + i, taken) : null;
      const more = {
        s3: { port: s3Port },
        content: { engine },
        ...(name === gatewayName && usualPorts
          ? { gateway: { port: await takePort(), host: '127.0.0.1', domain: 'localhost' } }
          : {}),
        ...(daemons ? { workersMayLead: false } : {}),
        ...(daemons || engine !== 'embedded'
          ? await daemonConfig({ name, role }, takePort, engine)
          : {}),
      };
      // JSON is YAML, too.
      writeFileSync(configFile, `${JSON.stringify({ timing: demoTiming, ...more }, null, 2)}\n`);
      plans.push({
        configFile,
        s3Url: s3Port === null ? null : `http://127.0.0.1:${s3Port}`,
        name,
        role,
        httpPort: await portFor(usualPorts ? httpPortFirst + i : null, taken),
        meshPort: await portFor(usualPorts ? meshPortFirst + i : null, taken),
        data: join(folder, name),
      });
    }
    // Loaded on demand: commands that only call the HTTP API do not need it.
    const { bootstrapMembers } = await import('#cluster/trust/bootstrap.ts');
    const folders = plans.map((plan) => ({
      ...plan,
      mesh: `/ip4/127.0.0.1/tcp/${plan.meshPort}`,
    }));
    await bootstrapMembers(folders, Date.now());
    return { folder, plans, founder, leave };
  } catch (thrown) {
    leave();
    throw thrown;
  }
}

const startOf = (pid: number): string | null =>
  statFields(readProcFile(`/proc/${pid}/stat`) ?? '')[19] ?? null;

/** Whether the process of a lock is still there. */
function holds(pid: number, start: string): boolean {
  if (!Number.isSafeInteger(pid) || pid < 1) return false;
  try {
    process.kill(pid, 0);
  } catch (thrown) {
    // EPERM: there is a process, of another user.
    return systemCode(thrown) === 'EPERM';
  }
  return start === '' || startOf(pid) === start;
}

/**
 * Allows one demo per user at a time; a lock whose process is gone is ignored. Returns the function
 * that releases it.
 */
export function lockDemo(folder: string = tmpdir()): () => void {
  const file = join(folder, `bellwether-demo-${process.getuid?.() ?? 0}.lock`);
  const own = `${process.pid} ${startOf(process.pid) ?? ''}`;
  const draft = `${file}.${process.pid}`;
  writeFileSync(draft, own);
  try {
    for (let attempt = 0; attempt < 2; attempt++) {
      try {
        linkSync(draft, file);
        return () => rmSync(file, { force: true });
      } catch (cause) {
        if (systemCode(cause) !== 'EEXIST') throw cause;
        const [pid = '0', start = ''] = readFileSync(file, 'utf8').split(' ');
        if (!holds(Number(pid), start)) rmSync(file, { force: true });
        else
          throw new ExitError(
            'failure',
            `a demo is already running as process ${pid}; stop it first`,
            {
              cause,
            },
          );
      }
    }
    throw new ExitError('failure', `the lock ${file} can't be had`);
  } finally {
    rmSync(draft, { force: true });
  }
}
