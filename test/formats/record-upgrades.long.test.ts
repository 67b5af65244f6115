/** Records what releases 0.2.0 to 0.4.0 leave behind. `recorded-clusters.ts` opens it. */
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { writeSparse } from '../daemons/encoder-oracle.ts';
import { createCluster, getJson } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { startEmbedder } from '../e2e/embedder.ts';
import { blocksOf, storedBlocks } from '../e2e/stored-blocks.ts';
import { programOfCommit } from '../upgrade/releases.ts';
import { packData } from './recorded-data.ts';

const commits = { '0.2.0': '2dd68d22', '0.3.0': 'b188ba50', '0.4.0': '27eccfe7' };
const patience = { timeout: 120_000, interval: 250 };
const first = 'master-1';

async function start(release: keyof typeof commits, names: string[], env = {}) {
  let program = programOfCommit(commits[release]);
  const options = { names, bare: names, env, logLevel: 'info', timing: { holdMs: 1000 } };
  const cluster = await createCluster({ ...options, programOf: () => program });
  onTestFinished(cluster.stop);
  async function runOn(name: string, ...words: string[]) {
    const how = { env: { XDG_CACHE_HOME: join(cluster.dir, 'cache') }, deadlineMs: 500_000 };
    const args = [...words, '--json', '--data', cluster.node(name).data];
    const { exit, out, err } = await runCommand(program, args, how);
    expect(exit, out + err).toBe(0);
    return JSON.parse(out);
  }
  const run = (...words: string[]) => runOn(first, ...words);
  await run('init', '--name', first);
  cluster.start(first);
  await cluster.leader();
  for (const { name, role } of cluster.nodes.slice(1)) {
    const { token } = await run('token', 'create', '--role', role);
    await runOn(name, 'join', token, '--name', name, '--no-start');
    cluster.start(name);
  }
  await cluster.voters(names.length);

  const site = join(cluster.dir, 'site');
  for (const path of ['same', 'src', 'tests']) mkdirSync(join(site, path), { recursive: true });
  for (const path of ['twice', 'same/twice'])
    writeFileSync(join(site, path), Buffer.alloc(1_200_000, 'wool'));
  // The link to `src` claims no more bytes than its own block has.
  for (const path of ['src', 'tests']) writeFileSync(join(site, path, '__init__.py'), '');
  writeFileSync(join(site, 'tests/test_all.py'), 'pass');
  let syncs = 0;
  async function sync(keep: number): Promise<string> {
    syncs += 1;
    writeFileSync(join(site, 'changed'), `version ${syncs}`);
    const copies = `${names.length}`;
    const how = ['--min', copies, '--max', copies, '--keep', `${keep}`, '--no-index', '--wait'];
    return (await run('sync', site, 'site', ...how)).cid;
  }
  async function restart(next: keyof typeof commits): Promise<void> {
    await cluster.signal(first, 'SIGTERM');
    program = programOfCommit(commits[next]);
    cluster.start(first);
    await cluster.leader();
  }
  function listRows(): number {
    const path = join(cluster.node(first).data, 'content/content.sqlite');
    using db = new DatabaseSync(path, { readOnly: true });
    return Number(db.prepare('SELECT count(*) AS n FROM pin_blocks').get()?.n);
  }
  async function save(recording: string, facts: object): Promise<void> {
    const dir = join(import.meta.dirname, '../fixtures/formats', recording);
    mkdirSync(dir);
    await Promise.all(names.map((name) => cluster.signal(name, 'SIGTERM')));
    for (const name of names) packData(cluster, name, join(dir, `${name}.tar.gz`));
    const all = { names, endedAtMs: Date.now(), ...facts };
    writeFileSync(join(dir, 'facts.json'), `${JSON.stringify(all, null, 1)}\n`);
  }
  return { cluster, site, run, sync, restart, listRows, save };
}

test('a stopped cluster of release 0.3.0', async () => {
  const { cluster, run, sync, save } = await start('0.3.0', [first, 'master-2', 'worker-1']);
  const versions = [await sync(20), await sync(20), await sync(20)];
  const files: Record<string, string> = {};
  for (let at = 0; at < 6; at++) {
    const path = join(cluster.dir, `note-${at}.txt`);
    writeFileSync(path, `note ${at}`);
    files[(await run('add', path, '--max', '2', '--no-index', '--wait')).cid] = `note ${at}`;
  }
  const images = join(cluster.dir, 'images');
  mkdirSync(join(images, 'old'), { recursive: true });
  writeSparse(join(images, 'old/disk.img'), 2 ** 31 + 200);
  writeFileSync(join(images, 'notes.txt'), 'two disks');
  const policy = ['--min', '1', '--max', '1', '--on', first];
  const folder = (await run('add', images, ...policy, '--no-index')).cid;
  const own = ['--name', 'disk.img', '--label', 'owner=ann', '--public', '--expire-in', '30d'];
  const file = (await run('pin', 'add', `${folder}/old/disk.img`, ...policy, ...own, '--wait')).cid;
  await run('name', 'set', 'images', folder, '--keep', '1');
  await run('pin', 'rm', folder);
  await save('stopped-cluster-1', { versions, files, malformed: { file, folder } });
});

test('a store that release 0.3.0 has listed again after 0.4.0', async () => {
  const { sync, restart, listRows, save } = await start('0.3.0', [first]);
  const versions = [await sync(20)];
  await restart('0.4.0');
  await expect.poll(listRows, patience).toBe(0);
  versions.push(await sync(20));
  await restart('0.3.0');
  versions.push(await sync(20));
  await save('listed-again-1', { versions });
});

test('a store that has lost its empty block in the upgrade to 0.4.0', async () => {
  const { cluster, site, run, sync, restart, listRows, save } = await start('0.3.0', [first]);
  await sync(1);
  await restart('0.4.0');
  await expect.poll(listRows, patience).toBe(0);
  writeFileSync(join(site, 'tests/__init__.py'), 'import os');
  const cid = await sync(1);
  const isWholeAfterCollection = async () =>
    run('gc').then(() => blocksOf(cid, [storedBlocks(cluster.node(first).data)]) !== null);
  await expect.poll(isWholeAfterCollection, patience).toBe(false);
  await save('lost-leaf-1', { versions: [cid] });
});

test('search results that release 0.2.0 has in the log', async () => {
  const embedder = await startEmbedder();
  const { cluster, run, save } = await start('0.2.0', [first], embedder.env);
  const folder = join(cluster.dir, 'files');
  for (const name of ['office-files-unsearched', 'pdf-cjk-no-text', 'mcp-hit-unreadable'])
    cpSync(join(import.meta.dirname, '../fixtures/search', name), folder, { recursive: true });
  writeFileSync(join(folder, 'long.txt'), 'A narwhal has one tusk. '.repeat(40));
  await run('add', folder);
  type Page = { entries: { key: string; value: { path?: string } }[] };
  const rowsOf = async (path: string) =>
    (await getJson<Page>(`${cluster.node(first).url}/v1/index/${path}/&limit=1000`))?.entries ?? [];
  const kept = async () =>
    [
      ...(await rowsOf('content_metadata?prefix=$bw/text')),
      ...(await rowsOf('embeddings?prefix=$bw/vector')),
    ]
      .filter(({ value }) => value.path === 'a.pdf' || value.path === 'long.txt')
      .map(({ key, value }) => ({ key, value }));
  await expect.poll(kept, patience).toHaveLength(4);
  for (const kind of ['queue', 'embed', 'job'])
    await expect.poll(() => rowsOf(`content_metadata?prefix=$bw/${kind}`), patience).toEqual([]);
  await save('results-in-log-1', { rows: await kept() });
});
