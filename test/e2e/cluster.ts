/**
 * Real agent processes on loopback for the tests: started, killed, paused and started again on the
 * same ports and folders. Waiting is always for a condition with a deadline, and a deadline that
 * passes tells what every node said last. Only processes started here are ever signalled.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bootstrapMembers } from '../../src/node/trust/bootstrap.ts';
import { type Role, roles } from '../../src/wire/member.ts';
import { getJson, until } from './ask.ts';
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
  readonly members: { name: string; role: string; state: string; peerId: string }[];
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
  /** Where the mesh listens. @default 127.0.0.1 */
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
  /** @default debug */
  readonly logLevel?: string;
  /** Another program for a node; asked at each start. */
  readonly programOf?: (name: string) => string | undefined;
}

export function checkedRole(role: string): Role {
  const found = roles.find((each) => each === role);
  if (found === undefined) throw new Error(`no role in the name: ${role}`);
  return found;
}

interface Process extends ClusterNode {
  readonly args: readonly string[];
  child: ChildProcess | null;
}

function makeNode(
  cluster: { dir: string; first: number; config: string; meshHost: string; seedHost: string },
  spec: { name: string; http: number; mesh: number; starts: boolean; logLevel: string },
): Process {
  const { name, http, mesh, starts } = spec;
  const role = name.replace(/-\d+$/, '');
  const data = join(cluster.dir, name);
  const node: Process = {
    name,
    role,
    data,
    url: `http://127.0.0.1:${http}`,
    logFile: join(cluster.dir, `${name}.log`),
    running: () => node.child !== null,
    pid: () => node.child?.pid ?? null,
    child: null,
    args: [
      'agent',
      '--role',
      role,
      '--node-id',
      name,
      '--data',
      data,
      '--config',
      cluster.config,
      '--http-port',
      String(http),
      '--mesh-host',
      cluster.meshHost,
      '--mesh-port',
      String(mesh),
      '--log-level',
      spec.logLevel,
      '--start-cluster',
      ...(starts ? [] : ['--peers', `${cluster.seedHost}:${cluster.first}`]),
    ],
  };
  return node;
}

export async function createCluster(options: ClusterOptions): Promise<Cluster> {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-e2e-'));
  const program = programIn(dir);
  const configFor = (name: string): string => {
    const file = join(dir, `${name}.yaml`);
    const { timing = {}, log = {}, daemons = {}, configOf } = options;
    writeFileSync(file, JSON.stringify({ timing, log, daemons, ...configOf?.(name) }));
    return file;
  };
  const ports = await freePorts(options.names.length * 2);
  const first = ports[1] ?? 0;
  const { meshHost = '127.0.0.1', logLevel = 'debug' } = options;
  const processes = options.names.map((name, i) =>
    makeNode(
      { dir, first, config: configFor(name), meshHost, seedHost: options.seedHost ?? meshHost },
      { name, http: ports[i * 2] ?? 0, mesh: ports[i * 2 + 1] ?? 0, starts: i === 0, logLevel },
    ),
  );

  // Certified beforehand by the library that `init` uses, so that all start at the same time.
  const certified = processes
    .map(({ name, role, data }, i) => ({
      name,
      role: checkedRole(role),
      data,
      mesh: `/ip4/127.0.0.1/tcp/${ports[i * 2 + 1] ?? 0}`,
    }))
    .filter(({ name }) => options.bare?.includes(name) !== true);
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
    const { wrapper = [], nodeFlags = [] } = options;
    const plain = [...wrapper, nodeBinary(), ...nodeFlags, entry, ...node.args];
    const { diskMegabytes: size } = options;
    const [file = '', ...args] = size === undefined ? plain : onSmallDisk(node.data, size, plain);
    const env = { ...process.env, ...options.env };
    const child = spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'], env });
    const log = createWriteStream(node.logFile, { flags: 'a' });
    child.stdout.pipe(log, { end: false });
    child.stderr.pipe(log, { end: false });
    child.on('exit', (code, signal) => {
      log.end(`--- ended: ${code ?? signal}\n`);
      if (node.child === child) node.child = null;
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
  }

  const status = (name: string): Promise<Page | null> => getJson<Page>(`${find(name).url}/status`);

  /** What a wait for a leader tells when it was in vain. */
  const seen = (): Promise<unknown> =>
    Promise.all(
      processes.map(async ({ name, logFile }) => ({
        name,
        election: (await status(name))?.election ?? null,
        log: readFileSync(logFile, 'utf8').slice(-600),
      })),
    );

  async function agreed(): Promise<string | null> {
    const running = processes.filter((node) => node.running());
    const pages = await Promise.all(running.map((node) => status(node.name)));
    const names = new Set(pages.map((page) => page?.election.leader?.name ?? null));
    const [name = null] = names;
    if (names.size !== 1 || name === null) return null;
    const leads = pages.find((page) => page?.node.name === name);
    return leads?.election.acting ? name : null;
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
    token: (name) => {
      const { data, child } = find(name);
      const mounted = options.diskMegabytes !== undefined && child?.pid !== undefined;
      const folder = mounted ? pathInside(child.pid, data) : data;
      return readFileSync(join(folder, 'http.token'), 'utf8').trim();
    },
    stop: async () => {
      await Promise.all(
        processes.map(async ({ child }) => {
          if (child === null) return;
          const gone = once(child, 'exit');
          child.kill('SIGKILL');
          await gone;
        }),
      );
      // The child processes of a killed agent may write for another moment.
      if (process.env.BELLWETHER_KEEP === undefined)
        await rm(dir, { recursive: true, force: true, maxRetries: 10 });
    },
  };
}
