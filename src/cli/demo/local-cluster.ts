/**
 * Runs agents as child processes. Each watches a pipe that the kernel closes when this process
 * exits, so none outlives the demo. Only processes started here are signalled.
 */

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { connect } from '#api/client/connect.ts';
import type { Client } from '#api/client/index.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { tokenFileName } from '../connection.ts';
import { ExitError } from '../exit-code.ts';

/** The agents end within this, or are killed. */
const stopMsMax = 45_000;

export interface NodePlan {
  readonly name: string;
  readonly role: Role;
  readonly httpPort: number;
  readonly meshPort: number;
  readonly data: string;
  readonly configFile: string;
  readonly s3Url?: string | null;
}

export interface LocalNode extends NodePlan {
  readonly statusUrl: string;
  /** Made when the agent has written its token. */
  client(): Client;
  pid(): number;
  alive(): boolean;
  /** The last line of its log. */
  lastLogLine(): string;
}

export interface LocalCluster {
  readonly nodes: readonly LocalNode[];
  node(name: string): LocalNode;
  living(): LocalNode[];
  start(name: string): void;
  /** kill -9; resolves when the process is gone, with the instant of the signal. */
  kill(name: string): Promise<number>;
  /** Ends every process; resolves when all are gone. */
  stop(): Promise<void>;
}

export interface LocalClusterOptions {
  readonly folder: string;
  /** The path of this program, which the agents run too. */
  readonly program: string;
  readonly plans: readonly NodePlan[];
  /** Called when an agent exits unexpectedly. */
  readonly onLost: (name: string, how: string) => void;
}

function argumentsFor(plan: NodePlan, first: NodePlan, options: LocalClusterOptions): string[] {
  const mesh = `/ip4/127.0.0.1/tcp/${first.meshPort}`;
  return [
    options.program,
    'agent',
    '--role',
    plan.role,
    '--node-id',
    plan.name,
    '--data',
    plan.data,
    '--http-host',
    '127.0.0.1',
    '--http-port',
    String(plan.httpPort),
    '--mesh-host',
    '127.0.0.1',
    '--mesh-port',
    String(plan.meshPort),
    '--config',
    plan.configFile,
    ...(plan === first ? [] : ['--peers', mesh]),
    '--start-cluster',
    '--parent-pipe',
  ];
}

function tokenIn(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch (cause) {
    throw new ExitError('no agent', `there is no token in ${file} yet`, { cause });
  }
}

function createNode(plan: NodePlan, first: NodePlan, options: LocalClusterOptions) {
  const statusUrl = `http://127.0.0.1:${plan.httpPort}`;
  const log = join(options.folder, `${plan.name}.log`);
  let child: ChildProcess | null = null;
  let known: Client | null = null;
  let ending = false;
  const alive = (): boolean =>
    child !== null && child.exitCode === null && child.signalCode === null;
  const running = (): ChildProcess => {
    if (child === null || child.pid === undefined)
      throw new ExitError('failure', `${plan.name} was not started`);
    return child;
  };

  const node: LocalNode = {
    ...plan,
    statusUrl,
    alive,
    pid: () => running().pid ?? 0,
    client() {
      known ??= connect({ url: statusUrl, token: tokenIn(join(plan.data, tokenFileName)) });
      return known;
    },
    lastLogLine: () => readFileSync(log, 'utf8').trimEnd().split('\n').at(-1) ?? '',
  };
  return {
    node,
    start() {
      const out = openSync(log, 'a');
      ending = false;
      // A separate process group, so that Ctrl-C reaches only the demo, which stops them in order.
      child = execa(process.execPath, argumentsFor(plan, first, options), {
        // execa takes any descriptor, although its types name only the standard ones.
        stdio: ['pipe', out as 1, out as 2],
        detached: true,
        reject: false,
      }).nodeChildProcess;
      closeSync(out);
      child.on('error', (error) => options.onLost(plan.name, error.message));
      child.on('exit', (code, signal) => {
        if (!ending) options.onLost(plan.name, signal ?? `exit code ${code}`);
      });
      // A broken pipe is expected once the agent has exited.
      child.stdin?.on('error', (error: Error) => {
        if (alive()) options.onLost(plan.name, error.message);
      });
    },
    async kill(): Promise<number> {
      const gone = once(running(), 'exit');
      ending = true;
      const atMs = performance.now();
      running().kill('SIGKILL');
      await gone;
      return atMs;
    },
    async stop(): Promise<void> {
      await known?.close();
      if (!alive()) return;
      ending = true;
      const gone = once(running(), 'exit');
      running().kill('SIGTERM');
      const slow = setTimeout(() => running().kill('SIGKILL'), stopMsMax);
      await gone;
      clearTimeout(slow);
    },
  };
}

export function createLocalCluster(options: LocalClusterOptions): LocalCluster {
  const [first] = options.plans;
  if (!first) throw new ExitError('usage', 'a cluster needs a node');
  const handles = new Map(
    options.plans.map((plan) => [plan.name, createNode(plan, first, options)] as const),
  );
  const at = (name: string) => {
    const handle = handles.get(name);
    if (!handle) throw new ExitError('not found', `there is no node '${name}' in the demo`);
    return handle;
  };
  const nodes = [...handles.values()].map(({ node }) => node);
  return {
    nodes,
    node: (name) => at(name).node,
    living: () => nodes.filter((node) => node.alive()),
    start: (name) => at(name).start(),
    kill: (name) => at(name).kill(),
    async stop() {
      await Promise.all([...handles.values()].map((handle) => handle.stop()));
    },
  };
}
