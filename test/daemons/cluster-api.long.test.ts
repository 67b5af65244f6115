/**
 * One script for each of five clients, run against ipfs-cluster and against a node with each engine.
 * A step prints the same on all of them, unless it is named `differs WHAT`: that one must work with
 * ipfs-cluster, and raise an error here that names what the manual lists.
 */
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { commandsOf } from '#api/http/compat/kubo/dialect.ts';
import { type Cluster, createCluster, freePorts, until } from '../e2e/cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { nodeBinary } from '../e2e/program.ts';
import { daemonBinary } from './binaries.ts';
import {
  type ForeignDaemon,
  type ForeignKubo,
  startKubo,
  startService,
} from './foreign-daemons.ts';

const scripts = join(import.meta.dirname, 'clients');
const root = join(import.meta.dirname, '../..');
const pythonEnvironment = join(root, 'node_modules/.cache/python-environment');
const python = join(pythonEnvironment, 'bin/python3');
const manual = fs.readFileSync(join(root, 'docs/cluster-api.md'), 'utf8');
const folder = fs.mkdtempSync(join(tmpdir(), 'bellwether-cluster-api-'));
const at = (...names: string[]): string => join(folder, ...names);
const portOf = (url: string): number => Number(new URL(url).port);

interface Server {
  /** Also the folder in which its scripts run. */
  readonly name: string;
  readonly rest: number;
  readonly rpc: number;
  /** The port that speaks as a plain kubo does. */
  readonly kubo: number;
  readonly token: string;
}

const daemons: ForeignDaemon[] = [];
const clusters: Cluster[] = [];
const servers: Server[] = [];
let ownKubo: ForeignKubo;

async function kept<Daemon extends ForeignDaemon>(starting: Promise<Daemon>): Promise<Daemon> {
  const daemon = await starting;
  daemons.push(daemon);
  return daemon;
}

function writeFiles(): void {
  const file = (...names: string[]): string => at('files', ...names);
  fs.mkdirSync(file('site', 'deep', 'empty'), { recursive: true });
  fs.mkdirSync(file('client'));
  fs.writeFileSync(file('site', 'deep', 'large.bin'), randomBytes(700_000));
  fs.writeFileSync(file('site', 'ü +#?.txt'), 'hello');
  fs.writeFileSync(file('site', 'nothing'), '');
  fs.writeFileSync(file('site', '.hidden'), 'left out');
  fs.symlinkSync('nothing', file('site', 'link'));
  fs.writeFileSync(file('small.bin'), randomBytes(5000));
  for (const name of ['a', 'b', 'c', 'd']) fs.writeFileSync(file(name), `file ${name}`);
}

async function startTheirs(): Promise<Server> {
  const kubo = await kept(startKubo(at('their-kubo')));
  const { url, proxy } = await kept(startService({ folder: at('service'), kubo: kubo.url }));
  const hasMetrics = async () =>
    (await (await fetchAsOwner(`${url}/monitor/metrics/freespace`)).text()).includes('peer') ||
    null;
  await until('the peer reports its space', hasMetrics, { deadlineMs: 40_000 });
  return { name: 'theirs', rest: portOf(url), rpc: proxy, kubo: portOf(kubo.url), token: 'none' };
}

async function startOurs(name: string, config: object): Promise<Server> {
  const [port = 0, proxyPort = 0] = await freePorts(2);
  const own = { clusterApi: { port, proxyPort }, replication: { min: 1, max: 100 }, ...config };
  const cluster = await createCluster({ names: ['master-1'], configOf: () => own });
  clusters.push(cluster);
  cluster.startAll();
  await cluster.leader();
  return { name, rest: port, rpc: proxyPort, kubo: proxyPort, token: cluster.token('master-1') };
}

beforeAll(async () => {
  await execa('python3', ['-m', 'venv', pythonEnvironment]);
  await execa(python, ['-m', 'pip', 'install', '--requirement', join(scripts, 'requirements.txt')]);
  writeFiles();
  ownKubo = await kept(startKubo(at('own-kubo')));
  const ipfs = { mode: 'external', url: ownKubo.url };
  servers.push(await startTheirs());
  servers.push(await startOurs('embedded', {}));
  servers.push(await startOurs('kubo', { content: { engine: 'kubo' }, daemons: { ipfs } }));
  for (const { name } of servers)
    fs.cpSync(at('files'), at(name), { recursive: true, verbatimSymlinks: true });
}, 240_000);

afterAll(async () => {
  await Promise.all(clusters.map((cluster) => cluster.stop()));
  await Promise.all(daemons.map((daemon) => daemon.end()));
  fs.rmSync(folder, { recursive: true, force: true });
});

type Script = (server: Server) => [program: string, ...args: string[]];

const inBash =
  (file: string): Script =>
  ({ rest, rpc, kubo }) => {
    const address = (port: number): string => `/ip4/127.0.0.1/tcp/${port}`;
    const lines = fs.readFileSync(join(scripts, file), 'utf8').trim().split('\n').slice(1);
    const text = [
      `ctl() { "$CTL" --host ${address(rest)} --force-http --basic-auth "me:$TOKEN" "$@"; }`,
      `ipfs() { "$IPFS" --api ${address(rpc)} --api-auth "bearer:$TOKEN" "$@"; }`,
      `as_kubo() { "$IPFS" --api ${address(kubo)} --api-auth "bearer:$TOKEN" "$@"; }`,
      'settle() { until ctl status $1 | grep -q " PINNED"; do sleep 0.2; done; }',
      'differs() { echo "== differs $1"; shift; said=$("$@" 2>&1) || echo "raised $said"; }',
      ...lines.map((line, i) => (line.startsWith('differs') ? line : `echo == ${i + 2}; ${line}`)),
    ];
    return ['bash', '-c', text.join('\n')];
  };

const withPort =
  (program: string, file: string): Script =>
  ({ rpc, token }) => [program, join(scripts, file), `${rpc}`, token];

/** Returns the output of each step by its name, without peer ids, node names and times. */
async function stepsOf(script: Script, server: Server) {
  const [program, ...args] = script(server);
  const env = {
    CTL: daemonBinary('ipfs-cluster-ctl'),
    IPFS: daemonBinary('ipfs'),
    IPFS_PATH: at(server.name, 'client'),
    TOKEN: server.token,
    PYTHONDONTWRITEBYTECODE: '1',
  };
  const how = { cwd: at(server.name), env, stdin: 'ignore', timeout: 150_000 } as const;
  const { stdout, stderr } = await execa(program, args, how);
  const steps = `${stdout}\n`
    .replace(/12D3Koo\w+/g, 'PEER')
    .replace(/^ +> \S+ +: /gm, 'NODE: ')
    .replace(/\d{4}-\d\d-\d\d[ T][\d:.]+( \+0000 UTC|Z)?/g, 'TIME')
    .replace(/ \| Priority: \w+/g, '')
    .split('== ')
    .slice(1)
    .map((step) => step.split(/\n(.*)/s, 2) as [string, string]);
  return { steps: new Map(steps), stderr };
}

/** The last column counts the errors of the commands that fail on purpose. */
test.each<[string, Script, number]>([
  ['ipfs-cluster-ctl', inBash('ctl.steps'), 5],
  ['ipfs', inBash('ipfs.steps'), 4],
  ['kubo-rpc-client', withPort(nodeBinary(), 'with-kubo-rpc-client.ts'), 0],
  ['ipfshttpclient', withPort(python, 'with_ipfshttpclient.py'), 0],
  ['aioipfs', withPort(python, 'with_aioipfs.py'), 0],
])('%s gets the same results', async (_client, script, errors) => {
  const runs = await Promise.all(servers.map((server) => stepsOf(script, server)));
  const [theirs = new Map<string, string>()] = runs.map(({ steps }) => steps);
  expect(theirs.size).toBeGreaterThan(20);
  for (const [name, said] of theirs)
    expect.soft(said.startsWith('raised'), `${name}: ${said}`).toBe(name.startsWith('fails:'));
  for (const [i, { steps, stderr }] of runs.entries()) {
    const same = [...steps].filter(([name]) => !name.startsWith('differs '));
    // ipfs-cluster-ctl prints its errors as output.
    const seen = `${stderr}${same}`.match(/^Error: .*|An error occurred|Incorrect Usage/gm) ?? [];
    expect.soft(seen, stderr).toHaveLength(errors);
    expect([...steps.keys()]).toEqual([...theirs.keys()]);
    for (const [name, said] of i === 0 ? [] : steps) {
      const [, what] = /^differs (.*)/.exec(name) ?? [];
      const where = `${servers[i]?.name}, step ${name}`;
      if (what === undefined) expect.soft(said, where).toBe(theirs.get(name));
      else {
        expect.soft(said, where).toMatch(new RegExp(`^raised .*${what}`, 's'));
        expect.soft(manual.includes(what.split(/[=/]/, 1).join()), where).toBe(true);
      }
    }
  }
});

async function answerOf(port: number, path: string, init: RequestInit = {}) {
  const { token } = servers.find(({ rest, rpc, kubo }) => [rest, rpc, kubo].includes(port)) ?? {};
  const headers = { authorization: `Bearer ${token}`, ...init.headers };
  const answer = await fetch(`http://127.0.0.1:${port}${path}`, {
    method: 'POST',
    ...init,
    headers,
  });
  const origin = answer.headers.get('access-control-allow-origin');
  return { status: answer.status, origin, text: await answer.text() };
}

const emptyFolder = 'bafyaabakaieac';
const preflight = { origin: 'http://localhost:3000', 'access-control-request-method': 'POST' };

test.each<[string, RequestInit?]>([
  ['/api/v0/nothing'],
  ['/api/v0/id', { method: 'GET' }],
  ['/api/v0/add', { method: 'OPTIONS', headers: preflight }],
  ['/api/v0/id', { headers: { origin: preflight.origin } }],
  ['/api/v0/cat'],
  [`/api/v0/cat?arg=${emptyFolder}`],
  [`/api/v0/ls/${emptyFolder}?s=True&size=F`],
  [`/api/v0/ls?arg=${emptyFolder}&size=maybe&resolve-type=false`],
  ['/api/v0/block/stat?arg=nothing'],
])("%s %j gets kubo's status", async (path, init) => {
  const answers = await Promise.all(servers.map(({ kubo }) => answerOf(kubo, path, init)));
  const [theirs, ...ours] = answers.map(({ status, origin }) => ({ status, origin }));
  expect(ours).toEqual([theirs, theirs]);
});

test("every short name of a served command's options is kubo's", async () => {
  const flags = await ownKubo.ipfs('commands', '--flags');
  for (const { name, options = [] } of commandsOf({} as never, '0')) {
    const words = `ipfs ${name.replaceAll('/', ' ')}`;
    const pairs = flags.matchAll(new RegExp(`^${words} --(\\S+) / ${words} --?(\\S+)$`, 'gm'));
    const theirs = Object.fromEntries([...pairs].map(([, long, short]) => [short, long]));
    expect(Object.assign({}, ...options.map(({ short }) => short)), name).toMatchObject(theirs);
  }
});

test('a node with a kubo describes that kubo, and leaves its configuration, keys and files', async () => {
  const { rest = 0, rpc = 0 } = servers.at(-1) ?? {};
  expect(JSON.parse((await answerOf(rpc, '/api/v0/id')).text).ID).toBe(ownKubo.peerId);
  const repo = JSON.parse((await answerOf(rpc, '/api/v0/repo/stat')).text);
  expect(repo).toMatchObject({ RepoPath: ownKubo.folder, StorageMax: 10e9 });
  const metrics = await answerOf(rest, '/monitor/metrics/freespace', { method: 'GET' });
  expect(Number(JSON.parse(metrics.text)[0].value)).toBeLessThan(repo.StorageMax);
  for (const words of ['files ls', 'key list', 'config show'])
    expect(await ownKubo.ipfs(...words.split(' '))).not.toContain('made');
});
