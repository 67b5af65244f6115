/** Backups to real S3 servers, runs that are killed, and `age` with kubo as the only readers. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { request as send } from 'node:http';
import { delimiter, dirname, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { bytesOf } from '../conformance/content.ts';
import { daemonBinary } from '../daemons/binaries.ts';
import { debianProgram } from '../debian-programs.ts';
import { serve } from '../http-server.ts';
import { createCluster } from './cluster.ts';
import { nodeBinary } from './program.ts';
import type { S3Key } from './s3-requests.ts';
import {
  commandsOn,
  expectTree,
  type Made,
  passphrase,
  writeTree,
} from './shared/backup-target.ts';
import { startGarage, startSeaweedFs } from './shared/s3-servers.ts';

const root = join(import.meta.dirname, '../..');
const cluster = await createCluster({
  names: ['master-1', 'master-8', 'master-9'],
  bare: ['master-8', 'master-9'],
  configOf: () => ({ index: { enabled: false } }),
});
const env: Record<string, string> = {};
const { run, cli, json, keyFile, newFolder, startAlone, expectContent } = commandsOn(cluster, env);
const folder = newFolder();
/** Two packs. */
const tree = { 'film.bin': bytesOf(1, 70_000_000), 'below/größe.txt': 'small', empty: '' };
let cid = '';

beforeAll(async () => {
  await startAlone('master-1');
  writeTree(folder, tree);
  ({ cid } = await json<{ cid: string }>('master-1', 'sync', folder, 'files', '--min', '1'));
});
afterAll(cluster.stop);

test("the manual's commands read a folder with age and kubo alone", async () => {
  const [target, home] = [newFolder(), newFolder()];
  await cli('master-1', 'backup', '--to', target);
  await execa(join(root, 'scripts/install-daemons'), ['--no-path']);
  const programs = [await debianProgram('age'), daemonBinary('ipfs')];
  const PATH = [...programs.map(dirname), process.env.PATH].join(delimiter);
  const how = { cwd: target, env: { PATH, HOME: home, IPFS_PATH: join(home, 'ipfs') } };
  mkdirSync(home);
  await execa(daemonBinary('ipfs'), ['init', '--profile', 'test'], how);
  const manual = readFileSync(join(root, 'docs/backups.md'), 'utf8');
  const [, block = ''] = /without Bellwether\n.*?```sh\n(.*?)```/s.exec(manual) ?? [];
  const [unlock = '', ...rest] = block.split('\n');
  // `age` takes a passphrase only from a terminal.
  await execa(await debianProgram('bsdutils', 'script'), ['-qec', unlock, '/dev/null'], {
    ...how,
    input: `${passphrase}\n`,
  });
  const { stdout } = await execa(
    'sh',
    ['-ec', rest.join('\n').replace('get CID', `get ${cid}`)],
    how,
  );
  expect(stdout).toContain(`{"type":"name","name":"files","cid":"${cid}"`);
  expectTree(join(target, cid), tree);
});

test.for([
  { name: 'Garage', start: startGarage, node: 'master-8' },
  { name: 'SeaweedFS', start: startSeaweedFs, node: 'master-9' },
])('$name takes two generations, and restores the second', async ({ start, node }, context) => {
  const server = await start(newFolder(), context);
  Object.assign(env, server.env);
  // The cluster would take a path that the other server has had for a lost target.
  const target = `s3://backups/${node}/a b/grün+1`;
  const backUp = (...flags: string[]) => json<Made>('master-1', 'backup', '--to', target, ...flags);
  const first = await backUp();
  expect((await backUp()).sentBlocks).toBe(0);
  const next = await backUp('--new-generation');
  expect(next.sentBlocks).toBe(first.sentBlocks);
  await cli('master-1', 'backup', 'prune', '--from', target, '--keep-for', '1ms');
  expect(await json('master-1', 'backup', 'ls', '--from', target)).toMatchObject({
    snapshots: [{ id: next.snapshot, generation: 2, complete: true }],
    generations: [{ number: 2 }],
  });
  await cli(node, 'restore', '--from', target, '--name', node);
  await startAlone(node);
  await expectContent(node, '@files', tree);
  await cluster.signal(node, 'SIGKILL');

  env.AWS_SECRET_ACCESS_KEY = 'f'.repeat(64);
  const refused = await run('master-1', 'backup', '--to', target);
  expect(refused).toMatchObject({ exit: 6, err: expect.stringContaining('AWS_SECRET_ACCESS_KEY') });
  await server.stop();
  const unreached = await run('master-1', 'backup', '--to', target);
  expect(unreached).toMatchObject({ exit: 9, err: expect.stringContaining("can't be reached") });
  expect(refused.err + unreached.err).not.toContain(env.AWS_SECRET_ACCESS_KEY);
});

test('a run is killed at each of its writes in turn, and a full bucket harms nothing', async (context) => {
  const garage = await startGarage(newFolder(), context);
  Object.assign(env, garage.env);
  await cli('master-1', 'name', 'rm', 'files');
  let child: ChildProcess | undefined;
  let writesLeft = 0;
  let lastWrite = '';
  const proxy = await serve((request, response) => {
    const { method, url = '', headers } = request;
    const passed = send(garage.env.AWS_ENDPOINT_URL + url, { method, headers }, (answer) => {
      // The file has landed, and the command never learns of it.
      if (method === 'PUT' && --writesLeft === 0) {
        lastWrite = url;
        child?.kill('SIGKILL');
      } else answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    request.pipe(passed.on('error', () => response.destroy()));
  });
  onTestFinished(proxy.close);
  const target = 's3://backups/kills';
  const change = (seed: number) => {
    const next = { file: bytesOf(seed, 1_500_000) };
    const source = newFolder();
    writeTree(source, next);
    return cli('master-1', 'sync', source, 'work', '--keep', '1').then(() => next);
  };
  /** The agent refuses a CAR that lacks a block, whatever it has itself. */
  async function expectRestorable(wanted: Awaited<ReturnType<typeof change>>, ...flags: string[]) {
    await cli('master-1', 'name', 'rm', 'work');
    await cli('master-1', 'restore', '--from', target, '--only', '@work', ...flags);
    await expectContent('master-1', '@work', wanted);
  }

  let saved = await change(100);
  await cli('master-1', 'backup', '--to', target);
  const kinds: string[] = [];
  for (let write = 1; !kinds.includes('snapshots json'); write++) {
    const unsaved = await change(100 + write);
    writesLeft = write;
    const words = [
      'backup',
      '--to',
      target,
      '--key-file',
      keyFile,
      '--data',
      cluster.node('master-1').data,
    ];
    const variables = {
      ...process.env,
      ...env,
      AWS_ENDPOINT_URL: proxy.url,
      XDG_CACHE_HOME: join(cluster.dir, 'cache'),
    };
    child = spawn(nodeBinary(), [cluster.program, ...words], { env: variables, stdio: 'ignore' });
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
    kinds.push(lastWrite.replace(/.*\/(\w+)\/[\w-]+\.(\w+)\.age$/, '$1 $2'));
    if (kinds.includes('snapshots list')) {
      // The cluster never learnt of this complete snapshot, as if its data folder had been set back.
      const [, id = ''] = /([\w-]+)\.\w+\.age$/.exec(lastWrite) ?? [];
      const refused = await run('master-1', 'restore', '--from', target, '--only', '@work');
      expect(refused).toMatchObject({ exit: 4, err: expect.stringContaining(id) });
      await expectRestorable(unsaved, '--snapshot', id);
    } else await expectRestorable(saved);
    saved = await change(100 + write);
    const { complete, sentBlocks } = await json<Made>('master-1', 'backup', '--to', target);
    expect([complete, sentBlocks === 0]).toEqual([true, write > 3]);
  }
  expect(kinds).toEqual([
    'packs car',
    'indexes json',
    'packs car',
    'indexes json',
    'snapshots backup',
    'snapshots spare',
    'snapshots list',
    'snapshots json',
  ]);

  await garage.setQuota('1MB');
  await change(200);
  const full = await run('master-1', 'backup', '--to', target);
  expect(full).toMatchObject({ exit: 1, err: expect.stringContaining('it is full') });
  await cli('master-1', 'backup', 'verify', '--from', target);
  await expectRestorable(saved);
});

test('a bucket of the cluster itself is refused as a target', async () => {
  const key = await json<S3Key>('master-1', 'api-token', 'create', '--s3');
  env.AWS_ACCESS_KEY_ID = key.accessKeyId;
  env.AWS_SECRET_ACCESS_KEY = key.secretAccessKey;
  env.AWS_ENDPOINT_URL = cluster.node('master-1').url;
  const refused = await run('master-1', 'backup', '--to', 's3://files/self');
  expect(refused).toMatchObject({ exit: 2, err: expect.stringContaining('a key of this cluster') });
});
