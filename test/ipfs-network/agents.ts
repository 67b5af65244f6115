/** Agents for the scenarios and the benchmark, and a gateway behind Caddy. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Client, createClient } from '#api/client/index.ts';
import {
  type Cluster,
  type ClusterOptions,
  createCluster,
  freePorts,
  until,
} from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { type Caddy, startCaddy } from '../sites/caddy.ts';

export interface Agents extends Cluster {
  /** The first node's. */
  readonly client: Client;
  /** Runs a command on the first node. It must succeed. */
  cli(...words: string[]): Promise<string>;
  json<T>(...words: string[]): Promise<T>;
  /** The processes for the IPFS network that this agent has started. */
  networkPids(name: string): number[];
}

export interface Front {
  readonly caddy: Caddy;
  readonly caFile: string;
  /** The section `gateway` of the node behind Caddy. */
  readonly gateway: { readonly url: string; readonly port: number };
}

export async function startFront(dir: string): Promise<Front> {
  const [port = 0] = await freePorts(1);
  const caddy = await startCaddy(dir, port);
  const caFile = join(dir, 'ca.pem');
  writeFileSync(caFile, caddy.ca);
  const url = `https://localhost:${caddy.port}`;
  const gateway = { port, host: '127.0.0.1', domain: 'localhost', url, proxies: ['127.0.0.1'] };
  return { caddy, caFile, gateway };
}

export function writeFolder(folder: string, files: Record<string, string | Uint8Array>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  return folder;
}

export async function startAgents(options: ClusterOptions & { dir: string }): Promise<Agents> {
  const cluster = await createCluster({ logLevel: 'info', isLean: false, ...options });
  cluster.startAll();
  await cluster.leader();
  const [first = ''] = options.names;
  const { url, data } = cluster.node(first);

  async function run(words: readonly string[]) {
    const env = { XDG_CACHE_HOME: options.dir };
    const ended = await runCommand(cluster.program, [...words, '--data', data], { env });
    assert.equal(ended.exit, 0, `${words.join(' ')}: ${ended.out}${ended.err}`);
    return ended;
  }

  function networkPids(name: string): number[] {
    const tasks = `/proc/${cluster.node(name).pid()}/task`;
    const textOf = (path: string): string => {
      try {
        return readFileSync(path, 'utf8');
      } catch {
        return ''; // the thread or process has just ended
      }
    };
    return readdirSync(tasks)
      .flatMap((task) => textOf(join(tasks, task, 'children')).match(/\d+/g) ?? [])
      .filter((pid) => textOf(`/proc/${pid}/cmdline`).includes('network-process'))
      .map(Number);
  }

  return {
    ...cluster,
    client: createClient({ urls: url, token: cluster.token(first) }),
    cli: async (...words) => (await run(words)).out,
    json: async (...words) => jsonOf(await run([...words, '--json'])),
    networkPids,
  };
}

/** Waits until the condition holds. A failure shows what the first node knows. */
export async function eventually(
  agents: Agents,
  what: string,
  holds: () => Promise<unknown> | unknown,
  deadlineMs = 120_000,
): Promise<void> {
  const seen = async () => ({
    incidents: (await agents.client.getStatus()).incidents,
    published: JSON.stringify(await agents.client.listPublic()).slice(0, 2000),
    pins: (await agents.client.listPins({ limit: 20 })).pins
      .filter(({ verified, min }) => (verified ?? 0) < min)
      .map(({ cid, copies }) => [cid, copies]),
  });
  await until(what, async () => ((await holds()) ? true : null), {
    deadlineMs,
    everyMs: 200,
    seen,
  });
}

/** Whether everything that is public by its CID is announced, and that is so many. */
export async function areAnnounced({ client }: Agents, count: number): Promise<boolean> {
  const { names, pins } = await client.listPublic();
  return [...names, ...pins].filter(({ announcement }) => announcement?.announced).length === count;
}
