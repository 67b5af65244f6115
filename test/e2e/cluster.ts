/**
 * The launcher of real agent processes for tests, chaos rounds and benchmarks. They are started,
 * killed, paused and started again on the same ports and folders. Every wait has a deadline, and
 * then reports what each node said last. Only processes started here are ever signalled.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { type Role, roles } from '#base/wire/cluster/member.ts';
import { bootstrapMembers } from '#cluster/trust/bootstrap.ts';
import { getJson, until } from './ask.ts';
import { killTestedDaemons, withTestedEngine } from './engine.ts';
import { own } from './owner.ts';
import { freePorts } from './ports.ts';
import { nodeBinary, programIn } from './program.ts';
import { onSmallDisk, pathInside } from './small-disk.ts';

export { freePorts, getJson, until };

export interface Page {
  readonly node: { name: string; role: string; peerId: string; cannotLeadReason: string | null };
  readonly cluster: { id: string; epochId: string };
  readonly election: {
    state: string;
    acting: boolean;
    /** Why it leads although it should not. */
    degraded: string | null;
    term: number;
    leader: { name: string; peerId: string; role: string } | null;
    /** While they change: the old and the new ones. */
    voters: { name: string; state: string }[];
    /** How many voters may be lost right now. */
    failureTolerance: number;
    learners: { name: string }[];
  };
  readonly members: {
    name: string;
    role: string;
    state: string;
    peerId: string;
    capabilities: string[];
  }[];
  readonly incidents: { code: string; severity: string; text: string }[];
  readonly log: {
    readonly firstIndex: number;
    readonly lastIndex: number;
    readonly commitIndex: number;
    readonly appliedIndex: number;
  };
  readonly replication: { pins: number; underReplicated: number; checking: number | null } | null;
}

export interface ClusterNode {
  readonly name: string;
  readonly role: string;
  readonly url: string;
  readonly data: string;
  /** What it printed, all incarnations together. */
  readonly logFile: string;
  running(): boolean;
  pid(): number | null;
}

/** Where and how one node runs. */
export interface Place {
  /** The address of both ports. */
  readonly host: string;
  readonly httpPort: number;
  readonly meshPort: number;
  readonly data: string;
  /** These two replace the cluster's options of the same names. */
  readonly wrapper?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface Cluster {
  readonly dir: string;
  /** The program that the agents run. */
  readonly program: string;
  readonly nodes: readonly ClusterNode[];
  node(name: string): ClusterNode;
  start(name: string): void;
  startAll(): void;
  /** Sends a signal; with SIGKILL or SIGTERM resolves when the process is gone. */
  signal(name: string, signal: NodeJS.Signals): Promise<void>;
  status(name: string): Promise<Page | null>;
  /** All running nodes agree on a leader that acts; its name. */
  leader(deadlineMs?: number): Promise<string>;
  /**
   * The named node leads, and all running nodes agree. Rank decides who leads in the end; on a busy
   * machine a lower one may have been faster at first.
   */
  leads(name: string, deadlineMs?: number): Promise<void>;
  /**
   * So many nodes vote, and every running node says that as many of them may be lost as ever with
   * that number: none is being added, replaced or doubted.
   */
  voters(count: number, deadlineMs?: number): Promise<void>;
  token(name: string): string;
  stop(): Promise<void>;
}

export interface ClusterOptions {
  /** Where the mesh listens. @default the host of the node's place */
  readonly meshHost?: string;
  /** How the others name the first node. @default meshHost */
  readonly seedHost?: string;
  readonly names: readonly string[];
  readonly timing?: Readonly<Record<string, number>>;
  readonly log?: Readonly<Record<string, number>>;
  /** Names whose folder the test makes itself; the others are certified beforehand. */
  readonly bare?: readonly string[];
  readonly daemons?: Readonly<Record<string, unknown>>;
  /** Each node's folder is a memory disk of this size while it runs. Linux. */
  readonly diskMegabytes?: number;
  /** A command that is given the agent's command line, and replaces itself with it. */
  readonly wrapper?: readonly string[];
  /** What the node binary is told besides the program. */
  readonly nodeFlags?: readonly string[];
  /** Added to the environment of the agents. */
  readonly env?: Readonly<Record<string, string>>;
  /** What else stands in a node's configuration. */
  readonly configOf?: (name: string) => Readonly<Record<string, unknown>>;
  /** The zone in a node's certificate. @default default */
  readonly zoneOf?: (name: string) => string;
  /**
   * Saves processor time: the agents log at `info`, and index nothing unless their configuration
   * has the section `index`. @default true in the gate's projects, which set BELLWETHER_LEAN
   */
  readonly isLean?: boolean;
  /** @default debug */
  readonly logLevel?: string;
  /** Another program for a node; asked at each start. */
  readonly programOf?: (name: string) => string | undefined;
  /** The program of all nodes. @default a copy of the bundle */
  readonly program?: string;
  /** The folder for logs, configurations and data. @default a new temporary one */
  readonly dir?: string;
  /** One for each name. @default free ports on loopback, and a folder in `dir` */
  readonly places?: readonly Place[];
  /** Only the first node gets `--start-cluster`. */
  readonly onlyFirstStarts?: boolean;
  /** The agents stop by themselves when this process ends. */
  readonly endsWithParent?: boolean;
  readonly onExit?: (name: string, code: number | null, signal: NodeJS.Signals | null) => void;
}

function roleOf(name: string): Role {
  const found = roles.find((role) => role === name.replace(/-\d+$/, ''));
  if (found === undefined) throw new Error(`no role in the name: ${name}`);
  return found;
}

/** The name of the leader that all these pages show, if its own page says that it acts. */
export function agreedLeader(pages: readonly (Page | null)[]): string | null {
  const names = new Set(pages.map((page) => page?.election.leader?.name ?? null));
  const [name = null] = names;
  if (names.size !== 1 || name === null) return null;
  const leads = pages.find((page) => page?.node.name === name);
  return leads?.election.acting ? name : null;
}

interface Process extends ClusterNode {
  readonly role: Role;
  readonly place: Place;
  readonly args: readonly string[];
  child: ChildProcess | null;
}

async function placesOnLoopback(dir: string, names: readonly string[]): Promise<Place[]> {
  const ports = await freePorts(names.length * 2);
  return names.map((name, i) => ({
    host: '127.0.0.1',
    httpPort: ports[i * 2] ?? 0,
    meshPort: ports[i * 2 + 1] ?? 0,
    data: join(dir, name),
  }));
}

/** Also writes the node's configuration. */
async function makeNode(
  options: ClusterOptions,
  { dir, name, place, first }: { dir: string; name: string; place: Place; first: Place },
): Promise<Process> {
  const { timing = {}, log = {}, daemons = {}, configOf } = options;
  const { isLean = process.env.BELLWETHER_LEAN === '1' } = options;
  const { logLevel = isLean ? 'info' : 'debug' } = options;
  const shared = { timing, log, daemons, ...(isLean && { index: { enabled: false } }) };
  const config = join(dir, `${name}.yaml`);
  writeFileSync(config, JSON.stringify(await withTestedEngine({ ...shared, ...configOf?.(name) })));
  const { host, httpPort, meshPort, data } = place;
  const role = roleOf(name);
  const seed = `${options.seedHost ?? options.meshHost ?? first.host}:${first.meshPort}`;
  const node: Process = {
    name,
    role,
    data,
    place,
    url: `http://${host}:${httpPort}`,
    logFile: join(dir, `${name}.log`),
    running: () => node.child !== null,
    pid: () => node.child?.pid ?? null,
    child: null,
    args: [
      'agent',
      ...['--role', role, '--node-id', name, '--data', data, '--config', config],
      // On loopback the flag is left out, so that a test can set the host in the configuration.
      ...(options.places === undefined ? [] : ['--http-host', host]),
      ...['--http-port', String(httpPort), '--log-level', logLevel],
      ...['--mesh-host', options.meshHost ?? host, '--mesh-port', String(meshPort)],
      ...(place === first || !options.onlyFirstStarts ? ['--start-cluster'] : []),
      ...(place === first ? [] : ['--peers', seed]),
      ...(options.endsWithParent ? ['--parent-pipe'] : []),
    ],
  };
  return node;
}

export async function createCluster(options: ClusterOptions): Promise<Cluster> {
  const dir = options.dir ?? mkdtempSync(join(tmpdir(), 'bellwether-e2e-'));
  const program = options.program ?? programIn(dir);
  const places = options.places ?? (await placesOnLoopback(dir, options.names));
  const processes: Process[] = [];
  for (const [i, name] of options.names.entries()) {
    const place = present(places[i], `the place of ${name}`);
    processes.push(await makeNode(options, { dir, name, place, first: places[0] ?? place }));
  }

  // Certified beforehand by the library that `init` uses, so that all start at the same time.
  const certified = processes
    .filter(({ name }) => options.bare?.includes(name) !== true)
    .map(({ name, role, data, place }) => ({
      name,
      role,
      data,
      zone: options.zoneOf?.(name),
      mesh: `/ip4/${place.host}/tcp/${place.meshPort}`,
    }));
  if (certified.length > 0) await bootstrapMembers(certified, Date.now());

  const find = (name: string): Process => {
    const found = processes.find((node) => node.name === name);
    if (found === undefined) throw new Error(`no node ${name}`);
    return found;
  };

  function start(name: string): void {
    const node = find(name);
    if (node.child !== null) throw new Error(`${name} runs already`);
    const entry = options.programOf?.(name) ?? program;
    const { wrapper = [], nodeFlags = [], env: ownEnv } = { ...options, ...node.place };
    const plain = [...wrapper, nodeBinary(), ...nodeFlags, entry, ...node.args];
    const { diskMegabytes: size } = options;
    const [file = '', ...args] = size === undefined ? plain : onSmallDisk(node.data, size, plain);
    const env = { ...process.env, ...ownEnv };
    const log = openSync(node.logFile, 'a');
    const input = options.endsWithParent ? 'pipe' : 'ignore';
    const child = spawn(file, args, { stdio: [input, log, log], env });
    closeSync(log);
    child.on('exit', (code, signal) => {
      if (existsSync(node.logFile)) appendFileSync(node.logFile, `--- ended: ${code ?? signal}\n`);
      if (node.child === child) node.child = null;
      options.onExit?.(name, code, signal);
    });
    node.child = child;
  }

  async function signal(name: string, which: NodeJS.Signals): Promise<void> {
    const { child } = find(name);
    if (child === null) throw new Error(`${name} does not run`);
    const ends = which === 'SIGKILL' || which === 'SIGTERM';
    const gone = ends ? once(child, 'exit') : null;
    child.kill(which);
    await gone;
    if (which === 'SIGKILL') await killTestedDaemons(find(name).data);
  }

  function token(name: string): string {
    const { data, child } = find(name);
    const mounted = options.diskMegabytes !== undefined && child?.pid !== undefined;
    const folder = mounted ? pathInside(child.pid, data) : data;
    return readFileSync(join(folder, 'http.token'), 'utf8').trim();
  }

  const disowners = processes.map((node) => own(node, () => token(node.name)));
  const status = (name: string): Promise<Page | null> => getJson<Page>(`${find(name).url}/status`);

  /** What a wait for a leader tells when it was in vain. */
  const seen = (): Promise<unknown> =>
    Promise.all(
      processes.map(async ({ name, logFile }) => ({
        name,
        election: (await status(name))?.election ?? null,
        log: existsSync(logFile) ? readFileSync(logFile, 'utf8').slice(-600) : null,
      })),
    );

  async function agreed(): Promise<string | null> {
    const running = processes.filter((node) => node.running());
    return agreedLeader(await Promise.all(running.map((node) => status(node.name))));
  }

  return {
    dir,
    program,
    nodes: processes,
    node: find,
    start,
    startAll: () => {
      for (const node of processes) if (node.child === null) start(node.name);
    },
    signal,
    status,
    leader: (deadlineMs = 60_000) =>
      until('a leader that acts and that all running nodes know', agreed, { deadlineMs, seen }),
    leads: async (name, deadlineMs = 240_000) => {
      const wanted = async () => ((await agreed()) === name ? true : null);
      await until(`${name} leads and all running nodes know`, wanted, { deadlineMs, seen });
    },
    voters: async (count, deadlineMs = 120_000) => {
      const spare = Math.floor((count - 1) / 2);
      const settled = async () => {
        const running = processes.filter((node) => node.running());
        const pages = await Promise.all(running.map((node) => status(node.name)));
        const good = pages
          .map((page) => page?.election)
          .every((seen) => seen?.voters.length === count && seen.failureTolerance === spare);
        return good ? true : null;
      };
      await until(`${count} vote, and ${spare} may be lost`, settled, { deadlineMs, seen });
    },
    token,
    stop: async () => {
      for (const disown of disowners) disown();
      await Promise.all(
        processes.map(async ({ child }) => {
          if (child === null) return;
          const gone = once(child, 'exit');
          child.kill('SIGKILL');
          await gone;
        }),
      );
      for (const { data } of processes) await killTestedDaemons(data);
      // The child processes of a killed agent may write for another moment.
      if (process.env.BELLWETHER_KEEP === undefined)
        await rm(dir, { recursive: true, force: true, maxRetries: 10 });
    },
  };
}
