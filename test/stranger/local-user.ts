/**
 * Another user of a cluster's machine. The kernel says which ports and sockets there are, and the
 * APIs say which routes, so nobody has to list a new one.
 */
import { chmodSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import * as clusterApi from '#api/http/compat/cluster/dialect.ts';
import * as kuboApi from '#api/http/compat/kubo/dialect.ts';
import { type Cluster, getJson } from '../e2e/cluster.ts';
import { credentialsIn } from '../e2e/owner.ts';
import { nodeBinary } from '../e2e/program.ts';
import { createTestAgent } from '../unit/api/http/test-agent.ts';
import type { Attempt, Listener, Plan, Seen } from './probe.ts';
import type { Secrets } from './secrets.ts';

/** The processes whose command line or environment names the folder. */
function pidsOf(dir: string): string[] {
  function namesDir(folder: string): boolean {
    try {
      return ['cmdline', 'environ'].some((file) => readFileSync(join(folder, file)).includes(dir));
    } catch {
      return false; // it has just ended
    }
  }
  const others = globSync('/proc/[0-9]*').filter((folder) => folder !== `/proc/${process.pid}`);
  return others.filter(namesDir).map((folder) => folder.slice('/proc/'.length));
}

async function listenersOf(pids: readonly string[]): Promise<Listener[]> {
  const { stdout } = await execa('ss', ['-Hlnp', '--tcp', '--unix']);
  const lines = stdout
    .split('\n')
    .filter((line) => pids.some((pid) => line.includes(`pid=${pid},`)));
  return lines.map((line) => {
    const [kind, , , , address = ''] = line.split(/\s+/);
    if (kind !== 'tcp') return { socketPath: address.replace(/^@/, '\0') };
    const [, host = '', port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
    return { host: ['*', '0.0.0.0', '::'].includes(host) ? '127.0.0.1' : host, port };
  });
}

interface Route extends Attempt {
  /** Whether it may succeed for anybody. */
  readonly isFree?: boolean;
}

type Paths = Record<string, Record<string, { security: object[] }>>;

async function routesOf(url: string): Promise<Route[]> {
  const { paths = {} } = (await getJson<{ paths: Paths }>(`${url}/openapi.json`)) ?? {};
  const own = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { security }]) => ({
      method: method.toUpperCase(),
      path,
      isFree: security.some((needs) => Object.keys(needs).length === 0),
    })),
  );
  // The real daemons have these routes too.
  const imitated = [clusterApi, kuboApi]
    .flatMap(({ createDialect }) => createDialect(createTestAgent(), '0').routes)
    .map(({ method, url }) => ({
      method,
      path: url.startsWith('/api/') ? `${url}?arg={cid}` : url,
    }));
  const mcp = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/list' });
  return [
    ...own,
    ...imitated,
    ...['config/show', 'refs/local'].map((call) => ({ method: 'POST', path: `/api/v0/${call}` })),
    ...['GET', 'PUT', 'DELETE'].map((method) => ({ method, path: '/{name}/{path}' })),
    { method: 'GET', path: '/ipns/{name}/{path}' },
    { method: 'POST', path: '/mcp', body: mcp },
  ];
}

/** Each route once about the content, and once about a member and its daemon. Reads come first. */
function attemptsOf(routes: readonly Route[], { bait }: Secrets, member: string): Route[] {
  const fillings: Record<string, string>[] = [
    { ...bait, type: 'content_metadata' },
    { ...bait, name: member, type: 'ipfs', which: 'service' },
  ];
  const all = routes.flatMap((route) => {
    const filled = fillings.map((values) =>
      route.path.replace(/\{\*?(\w+)\}/g, (_, field) => values[field] ?? bait.cid),
    );
    const body = ['GET', 'DELETE'].includes(route.method) ? {} : { body: route.body ?? '{}' };
    return [...new Set(filled)].map((path) => ({ ...route, ...body, path }));
  });
  const isChange = ({ method, path }: Route): boolean =>
    method !== 'GET' && !/\/(cat|ls|show|local)\b/.test(path);
  return all.sort((a, b) => Number(isChange(a)) - Number(isChange(b)));
}

/** What that user sees or changes, one sentence for each, and how many of its requests got through. */
export async function tryAsLocalUser(cluster: Cluster, secrets: Secrets) {
  const running = cluster.nodes.filter((node) => node.running());
  const [{ url, name } = { url: '', name: '' }] = running;
  const pids = pidsOf(cluster.dir);
  // The data folders must be closed by their own modes.
  chmodSync(cluster.dir, 0o711);
  const plan: Plan = {
    listeners: await listenersOf(pids),
    attempts: attemptsOf(await routesOf(url), secrets, name),
    paths: [
      ...cluster.nodes.map(({ data }) => data),
      ...pids.flatMap((pid) => [`/proc/${pid}/cmdline`, `/proc/${pid}/environ`]),
    ],
  };
  const homes = running.flatMap(({ data }) => globSync(join(data, 'daemons/*/home')));
  const texts = [...secrets.texts, ...homes.flatMap((home) => credentialsIn(home) ?? [])];
  const before = await secrets.state();
  const input = JSON.stringify(plan);
  const { stdout } = await execa(nodeBinary(), [join(import.meta.dirname, 'probe.ts')], { input });
  const seen: (Seen & { attempt?: Route })[] = JSON.parse(stdout);
  const faults = seen.flatMap(({ where, attempt, status, text }) => {
    const what = attempt ? `${attempt.method} ${where}${attempt.path}` : where;
    const isChange = attempt && attempt.method !== 'GET' && !attempt.isFree;
    return [
      ...texts.filter((secret) => text.includes(secret)).map((secret) => `${what} shows ${secret}`),
      ...(isChange && status >= 200 && status < 300 ? [`${what} succeeds`] : []),
    ];
  });
  const changed = (await secrets.state()).filter((line) => !before.includes(line));
  const answering = new Set(seen.filter(({ status }) => status > 0).map(({ where }) => where));
  return {
    faults: [...faults, ...changed.map((line) => `it has changed ${line}`)],
    /** The number of ports that speak HTTP. */
    ports: answering.size,
    readsStatus: seen.some(({ attempt, status }) => attempt?.path === '/status' && status === 200),
  };
}
