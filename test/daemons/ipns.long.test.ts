/** IPNS with real kubos: as a client of the public port, as a member's daemon, and as a publisher. */
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Name } from '#api/client/index.ts';
import { createCa } from '../certificates.ts';
import { type Cluster, createCluster, freePorts, getJson } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { scratchHome } from '../unit/cli/command-line.ts';
import { startKubo } from './foreign-daemons.ts';

const deadline = { timeout: 60_000, interval: 200 };

function commandsOf(cluster: Cluster) {
  return async (node: string, ...words: string[]): Promise<string> => {
    const all = [...words, '--data', cluster.node(node).data];
    const env = { XDG_CACHE_HOME: cluster.dir };
    const { exit, out, err } = await runCommand(cluster.program, all, { env });
    if (exit !== 0) throw new Error(err);
    return out;
  };
}

test('a kubo without peers resolves a name and reads it, after a rotation, a failover and a restore', async () => {
  const [port = 0] = await freePorts(1);
  const ca = createCa(scratchHome().home);
  const tls = ca.issue('gateway', 'IP:127.0.0.1');
  const cluster = await createCluster({
    names: ['master-1', 'master-2', 'worker-1', 'master-9'],
    bare: ['master-9'],
    configOf: (name) =>
      name === 'worker-1' || name === 'master-9'
        ? { gateway: { port, host: '127.0.0.1', tls } }
        : {},
  });
  onTestFinished(cluster.stop);
  for (const name of ['master-1', 'master-2', 'worker-1']) cluster.start(name);
  const kubo = await startKubo(join(cluster.dir, 'kubo'), {
    env: { SSL_CERT_FILE: ca.certFile },
    config: {
      Routing: { Type: 'delegated', DelegatedRouters: [`https://127.0.0.1:${port}`] },
      Provide: { Enabled: false },
      HTTPRetrieval: { Enabled: true },
    },
  });
  onTestFinished(kubo.end);
  await cluster.voters(3);
  const cli = commandsOf(cluster);
  const folder = join(cluster.dir, 'site');
  const large = randomBytes(64_000_000);
  mkdirSync(folder);
  writeFileSync(join(folder, 'large.bin'), large);
  async function publish(node: string, text: string, min = '2'): Promise<string> {
    writeFileSync(join(folder, 'note.txt'), text);
    const flags = ['--public', '--no-index', '--min', min, '--max', min, '--wait', '--json'];
    return `/ipfs/${JSON.parse(await cli(node, 'sync', folder, 'site', ...flags)).cid}`;
  }

  const first = await publish('master-1', 'one');
  const nameAt = () => getJson<Name>(`${cluster.node('worker-1').url}/v1/names/site`);
  await expect.poll(async () => (await nameAt())?.ipns, deadline).toMatch(/^k51/);
  const id = (await nameAt())?.ipns ?? '';
  const resolved = () => kubo.ipfs('name', 'resolve', '--nocache', id);
  const sequence = async (): Promise<number> => {
    const file = join(cluster.dir, 'record');
    const answer = await fetchAsOwner(`${kubo.url}/api/v0/name/get?arg=${id}`, { method: 'POST' });
    writeFileSync(file, Buffer.from(await answer.arrayBuffer()));
    return JSON.parse(await kubo.ipfs('name', 'inspect', '--enc=json', file)).Entry.Sequence;
  };
  expect(await resolved()).toBe(first);
  const copy = join(cluster.dir, 'copy');
  await kubo.ipfs('get', '--timeout=90s', '-o', copy, `/ipns/${id}/large.bin`);
  expect(hash('sha256', readFileSync(copy))).toBe(hash('sha256', large));

  const keyFile = join(cluster.dir, 'site.key');
  const backup = join(cluster.dir, 'cluster.backup');
  await expect(cli('worker-1', 'name', 'export', 'site', keyFile)).rejects.toThrow('only masters');
  await cli('master-1', 'name', 'export', 'site', keyFile);
  expect(await kubo.ipfs('key', 'import', 'site', keyFile)).toBe(id);
  await cli('master-1', 'backup', backup, '--catalog-only');
  await cli('master-1', 'authority', 'rotate');
  await cluster.signal(await cluster.leader(), 'SIGKILL');
  await cluster.leader();
  const second = await publish('worker-1', 'two', '1');
  await expect.poll(resolved, deadline).toBe(second);
  const lost = await sequence();

  for (const { name, running } of cluster.nodes)
    if (running()) await cluster.signal(name, 'SIGKILL');
  await cli('master-9', 'restore', backup, '--name', 'master-9');
  cluster.start('master-9');
  await cluster.leader();
  await cli('master-9', 'suspended', '--resume', '@site');
  await cli('master-9', 'name', 'import', 'site', keyFile);
  expect([await resolved(), (await sequence()) > lost]).toEqual([first, true]);
});

test("a member's kubo gets the records, and gives those of a name that is followed", async () => {
  const config = { Routing: { Type: 'dht' } };
  const kubo = await startKubo(join(scratchHome().home, 'kubo'), { config });
  onTestFinished(kubo.end);
  const cluster = await createCluster({
    names: ['master-1'],
    configOf: () => ({ daemons: { ipfs: { mode: 'external', url: kubo.url } } }),
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  const cli = (...words: string[]) => commandsOf(cluster)('master-1', ...words);
  const file = join(cluster.dir, 'note.txt');
  writeFileSync(file, 'theirs');
  const cid = await kubo.ipfs('add', '-Q', '--cid-version=1', file);
  const theirs = await kubo.ipfs('key', 'gen', 'theirs');
  await kubo.ipfs('name', 'publish', '--allow-offline', '--key=theirs', cid);
  await expect
    .poll(() => cli('name', 'follow', 'copy', `/ipns/${theirs}`), deadline)
    .toContain(cid);
  await expect.poll(() => cli('cat', '@copy'), deadline).toBe('theirs');

  const keyFile = join(cluster.dir, 'old.key');
  const old = await kubo.ipfs('key', 'gen', '--type=rsa', 'old');
  await kubo.ipfs('key', 'export', 'old', '-o', keyFile);
  await cli('name', 'set', 'site', cid);
  expect(await cli('name', 'import', 'site', keyFile)).toContain(old);
  await cli('name', 'set', 'site', '--public');
  const resolved = () => kubo.ipfs('name', 'resolve', '--offline', '--nocache', old);
  await expect.poll(resolved, deadline).toBe(`/ipfs/${cid}`);
});
