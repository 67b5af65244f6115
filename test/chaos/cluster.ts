/**
 * Agent processes, each in its network namespace, on its own disk, with its log kept. Knows when a
 * process was killed, stopped or ended by itself. Only processes started here are signalled.
 */
import { EventEmitter, once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  agreedLeader,
  getJson,
  createCluster as launch,
  type Page,
  type Place,
  until,
} from '../e2e/cluster.ts';
import type { EndRecord } from './acting.ts';
import { createDisk, type Disk } from './disk.ts';
import { contentPort, httpPort, meshPort, type Network, s3Port } from './network.ts';

const faketime = '/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1';
const usualConfig = {
  content: { reserveBytes: 1024 * 1024, port: contentPort },
  s3: { port: s3Port },
};

/** The machine's monotonic clock, as the agents log it. */
export const machineMs = (): number => Number(process.hrtime.bigint()) / 1e6;

export interface ChaosNode {
  readonly number: number;
  readonly name: string;
  readonly url: string;
  readonly s3Url: string;
  readonly data: string;
  readonly disk: Disk;
  readonly logFile: string;
  /** A file with the shift of its wall clock; null where the clock is left alone. */
  readonly clockFile: string | null;
}

export interface Cluster {
  /** The program that the agents run. */
  readonly program: string;
  readonly nodes: readonly ChaosNode[];
  readonly ends: readonly EndRecord[];
  /** Processes that ended though nobody asked: name and exit code. */
  readonly surprises: readonly string[];
  running(node: ChaosNode): boolean;
  start(node: ChaosNode): void;
  kill(node: ChaosNode): Promise<void>;
  stop(node: ChaosNode): void;
  resume(node: ChaosNode): void;
  /** Its end is the fault's doing, not a surprise. */
  mayEnd(node: ChaosNode, may: boolean): void;
  /** Resolves with the exit code, or null if it still runs after `ms`. */
  ended(node: ChaosNode, ms: number): Promise<number | null>;
  token(node: ChaosNode): string;
  page(node: ChaosNode): Promise<Page | null>;
  /** All nodes agree on a leader that acts; its name. */
  leader(deadlineMs: number): Promise<string>;
  stopAll(): Promise<void>;
}

export interface ClusterOptions {
  readonly dir: string;
  readonly names: readonly string[];
  readonly network: Network;
  /** Names whose clock will be moved. */
  readonly clocks: readonly string[];
  readonly timing: Readonly<Record<string, number>>;
  readonly diskMegabytes?: number;
  /** Replaces the usual configuration of each node. */
  readonly config?: Readonly<Record<string, unknown>>;
}

function placeOf({ number, data, clockFile }: ChaosNode, network: Network): Place {
  const wrapper = ['nsenter', `--net=/run/netns/${network.namespace(number)}`, '--'];
  const place = { host: network.address(number), httpPort, meshPort, data, wrapper };
  if (clockFile === null) return place;
  const env = {
    LD_PRELOAD: faketime,
    FAKETIME_TIMESTAMP_FILE: clockFile,
    // Only wall time moves; the monotonic clock of a machine doesn't jump.
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
    FAKETIME_NO_CACHE: '1',
    NO_FAKE_STAT: '1',
  };
  return { ...place, env };
}

export async function createCluster(options: ClusterOptions): Promise<Cluster> {
  const { dir, names, timing, network } = options;
  /** Emits a node's name, with its exit code, when its process ends. */
  const exits = new EventEmitter();
  const ends: EndRecord[] = [];
  const surprises: string[] = [];
  const excused = new Set<string>();
  const nodes: ChaosNode[] = [];
  for (const [number, name] of options.names.entries()) {
    const disk = await createDisk(dir, name, options.diskMegabytes);
    const clockFile = options.clocks.includes(name) ? join(dir, `${name}.clock`) : null;
    nodes.push({
      number,
      name,
      disk,
      clockFile,
      data: join(disk.dir, 'data'),
      url: `http://${network.address(number)}:${httpPort}`,
      s3Url: `http://${network.address(number)}:${s3Port}`,
      logFile: join(dir, `${name}.log`),
    });
  }

  const agents = await launch({
    dir,
    names,
    timing,
    places: nodes.map((node) => placeOf(node, network)),
    log: { keepEntries: 500, cutEntries: 1500 },
    configOf: () => options.config ?? usualConfig,
    onlyFirstStarts: true,
    onExit: (name, code, signal) => {
      ends.push({ node: name, atMs: machineMs() });
      if (signal !== 'SIGKILL' && !excused.has(name))
        surprises.push(`${name} ended with ${code ?? signal}`);
      exits.emit(name, code);
    },
  });

  const running = ({ name }: ChaosNode): boolean => agents.node(name).running();

  function start(node: ChaosNode): void {
    if (node.clockFile !== null) writeFileSync(node.clockFile, '+0\n');
    agents.start(node.name);
  }

  async function send(node: ChaosNode, signal: NodeJS.Signals): Promise<void> {
    if (running(node)) await agents.signal(node.name, signal);
  }

  const kill = (node: ChaosNode): Promise<void> => send(node, 'SIGKILL');

  const page = (node: ChaosNode): Promise<Page | null> =>
    getJson<Page>(`${node.url}/status`, { timeoutMs: 3000, token: token(node) });

  const token = (node: ChaosNode): string => {
    try {
      return agents.token(node.name);
    } catch {
      // Not made yet, or its disk is away: the port refuses, and the caller asks again.
      return 'none';
    }
  };

  /** Whoever ended by itself won't agree any more. */
  function mustRun(): void {
    const gone = surprises.length > 0 && nodes.find((node) => !running(node));
    if (gone)
      throw new Error(`${gone.name} ended: ${readFileSync(gone.logFile, 'utf8').slice(-600)}`);
  }

  async function agreed(): Promise<string | null> {
    mustRun();
    return agreedLeader(await Promise.all(nodes.map(page)));
  }

  return {
    program: agents.program,
    nodes,
    ends,
    surprises,
    running,
    start,
    kill,
    stop: (node) => void send(node, 'SIGSTOP'),
    resume: (node) => void send(node, 'SIGCONT'),
    mayEnd: (node, may) => void (may ? excused.add(node.name) : excused.delete(node.name)),
    ended: async (node, ms) => {
      if (!running(node)) return null;
      const signal = AbortSignal.timeout(ms);
      return once(exits, node.name, { signal })
        .then(([code]: (number | null)[]) => code ?? -1)
        .catch(() => null);
    },
    token,
    page,
    leader: (deadlineMs) =>
      until('a leader that acts and that all nodes know', agreed, {
        deadlineMs,
        everyMs: 100,
        seen: async () => {
          const pages = await Promise.all(nodes.map(page));
          return nodes.map(({ name, logFile }, i) => ({
            name,
            election: pages[i]?.election ?? null,
            log: readFileSync(logFile, 'utf8').slice(-400),
          }));
        },
      }),
    stopAll: async () => {
      await Promise.all(nodes.map(kill));
    },
  };
}
