/** Debian's nginx with the configurations of docs/deploy.md. Only their addresses are replaced. */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { debianServer } from '../debian-programs.ts';
import { type Cluster, createCluster, freePorts, getJson, until } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';

const manual = readFileSync(new URL('../../docs/deploy.md', import.meta.url), 'utf8');
const [atRoot = '', belowPath = ''] = [...manual.matchAll(/```nginx\n(.*?)```/gs)].map(
  ([, text]) => text,
);
const [port, plainPort] = await freePorts(2);
const url = `http://127.0.0.1:${port}`;
const plainUrl = `http://127.0.0.1:${plainPort}`;
const patience = { deadlineMs: 60_000 };
const stops: (() => Promise<unknown>)[] = [];
let live: Cluster;
let staging: Cluster;

async function startAgent(name: string, config: Record<string, unknown>): Promise<Cluster> {
  const env = { BELLWETHER_INDEX_EMBEDDER: 'none' };
  const cluster = await createCluster({ names: [name], env, configOf: () => config });
  stops.push(() => cluster.stop());
  cluster.startAll();
  const leads = () => getJson(`${agentOf(cluster).url}/leader`, { token: tokenOf(cluster) });
  const hasToken = () => existsSync(join(agentOf(cluster).data, 'http.token'));
  await until(`${name} leads`, () => (hasToken() ? leads() : null), patience);
  return cluster;
}

const agentOf = (cluster: Cluster) => cluster.nodes[0] ?? expect.unreachable();
const tokenOf = (cluster: Cluster) => cluster.token(agentOf(cluster).name);
const through = (base: string, cluster: Cluster, ...words: string[]) =>
  runCommand(cluster.program, [...words, '--url', base, '--token', tokenOf(cluster)]);

function configuration(dir: string): string {
  const to = (text: string, cluster: Cluster) =>
    text.replace('http://127.0.0.1:9099', agentOf(cluster).url);
  const sharedLines = atRoot.split('\n').slice(2, -2).join('\n');
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${dir}/nginx-${kind};`,
  );
  return `daemon off; master_process off; pid ${dir}/nginx.pid; events {}
    http {
      access_log off; ${folders.join(' ')}
      server {
        listen 127.0.0.1:${port};
        ${to(atRoot, live)}
        ${to(belowPath, staging).replace('{\n', () => `{\n${sharedLines}\n`)}
      }
      server {
        listen 127.0.0.1:${plainPort};
        location / { proxy_pass ${agentOf(staging).url}; }
      }
    }`;
}

beforeAll(async () => {
  live = await startAgent('master-1', { readToken: 'always' });
  staging = await startAgent('master-2', {});
  const file = join(live.dir, 'nginx.conf');
  writeFileSync(file, configuration(live.dir));
  const { program, env } = await debianServer('nginx', []);
  const words = ['-e', 'stderr', '-c', file];
  await execa(program, ['-t', ...words], { env });
  const nginx = execa(program, words, { env, reject: false });
  stops.unshift(async () => nginx.kill() && (await nginx));
  await until('nginx answers', () => fetch(url).catch(() => null), patience);
}, 300_000);

afterAll(async () => {
  for (const stop of stops) await stop();
});

test('nothing private is read without a token, also through a default nginx', async () => {
  for (const base of [url, `${url}/staging`, plainUrl])
    expect((await fetch(`${base}/v1/names`)).status, base).toBe(401);
});

test('a command reaches the cluster below its path, and not the one at the root', async () => {
  expect((await through(url, live, 'leader')).out).toContain('master-1');
  expect((await through(`${url}/staging/`, staging, 'leader')).out).toContain('master-2');
});

test('a large file goes through the recipe, and the default limit is named', async () => {
  const file = join(live.dir, 'large');
  const bytes = randomBytes(3_000_000);
  writeFileSync(file, bytes);
  const add = ['add', file, '--min', '1', '--json'];
  const { cid } = jsonOf<{ cid: string }>(await through(`${url}/staging`, staging, ...add));
  const headers = { authorization: `Bearer ${tokenOf(staging)}` };
  const stored = await fetch(`${agentOf(staging).url}/ipfs/${cid}`, { headers });
  expect(Buffer.from(await stored.arrayBuffer()).equals(bytes)).toBe(true);
  expect((await through(plainUrl, staging, ...add)).err).toContain('client_max_body_size');
});

test("the gateway's redirects stay below the path", async () => {
  const headers = { authorization: `Bearer ${tokenOf(staging)}` };
  const file = join(live.dir, 'page');
  writeFileSync(file, 'walrus');
  const put = await through(`${url}/staging`, staging, 'put', file, '@site/a b/page');
  expect(put).toMatchObject({ exit: 0 });
  const folder = await fetch(`${url}/staging/ipfs/@site/a%20b`, { headers });
  expect([folder.status, folder.url]).toEqual([
    200,
    expect.stringMatching(/\d\/staging\/ipfs\/baf\w+\/(a%20b\/)?$/),
  ]);
  expect(await (await fetch(new URL('page', folder.url), { headers })).text()).toBe('walrus');
});
