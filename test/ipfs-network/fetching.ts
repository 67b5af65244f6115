/** Pins of content that only a stranger's kubo has. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { embeddedBlocks } from '../e2e/stored-blocks.ts';
import { type Agents, eventually, startAgents, writeFolder } from './agents.ts';
import { type Kubo, startDht, startKubo } from './kubos.ts';

export const startFetchers = (dir: string, bootstrap: readonly string[]): Promise<Agents> =>
  startAgents({
    dir,
    names: ['master-1', 'master-2', 'worker-1'],
    configOf: () => ({ ipfsNetwork: { fetch: true, bootstrap, allowPrivateAddresses: true } }),
  });

/** Has the kubo add and announce a folder of files of 200 kB on average. */
export async function provideFolder(kubo: Kubo, folder: string, files: number): Promise<string> {
  mkdirSync(folder);
  // One file in fifty has half of all bytes.
  for (let at = 0; at < files; at++)
    writeFileSync(join(folder, `${at}.bin`), randomBytes(at % 50 === 0 ? 5_100_000 : 100_000));
  const cid = await kubo.run('add', '-r', '-Q', folder);
  await kubo.run('routing', 'provide', cid);
  return cid;
}

export const hasCopies = async ({ client }: Agents, cid: string, count: number): Promise<boolean> =>
  ((await client.getPin({ cid })).verified ?? 0) >= count;

async function resumes(agents: Agents, provider: Kubo): Promise<void> {
  const files = Number(process.env.BELLWETHER_FILES ?? 1000);
  const folder = join(agents.dir, 'large');
  const cid = await provideFolder(provider, folder, files);
  await agents.cli('pin', 'add', cid, '--min', '3', '--max', '3');
  const fetching = async () =>
    (await agents.client.getPin({ cid })).copies.find(
      ({ status }) => status?.source?.startsWith('from 12D3') && status.bytesDone > 0,
    );
  let node: string | undefined;
  await eventually(agents, 'a holder fetches', async () => {
    node = (await fetching())?.node;
    return node;
  });
  await provider.kill();
  assert.ok(node !== undefined && !(await hasCopies(agents, cid, 1)), 'the kills come in time');
  await agents.signal(node, 'SIGKILL');
  agents.start(node);
  await provider.start();
  await agents.leader();
  await eventually(agents, 'three copies', () => hasCopies(agents, cid, 3), 300_000);

  await provider.kill();
  const copy = join(agents.dir, 'copy');
  await agents.cli('get', cid, '--output', copy);
  for (let at = 0; at < files; at++)
    assert.ok(
      readFileSync(join(copy, `${at}.bin`)).equals(readFileSync(join(folder, `${at}.bin`))),
    );
}

async function savesTheRest(agents: Agents, provider: Kubo): Promise<void> {
  const files = Array.from({ length: 600 }, (_, at) => [`${at}`, `file ${at}`]);
  const folder = writeFolder(join(agents.dir, 'damaged'), Object.fromEntries(files));
  const added = await provider.run('add', '-r', '-q', '--pin=false', '--cid-version=1', folder);
  const [lost = '', ...others] = added.split('\n');
  const root = others.at(-1) ?? '';
  await provider.run('block', 'rm', lost);
  await provider.run('routing', 'provide', root);
  await agents.cli('pin', 'add', root);
  const stores = agents.nodes.map(({ data }) => embeddedBlocks(join(data, 'content')));
  await eventually(
    agents,
    'the other files are on two disks',
    () => stores.filter((store) => others.every((cid) => store.has(CID.parse(cid)))).length >= 2,
  );
  assert.ok(!(await hasCopies(agents, root, 1)));
  assert.equal(await agents.cli('cat', `${root}/99`), 'file 99');
}

export async function fetching(dir: string): Promise<void> {
  const bootstrap = (await startDht(dir, 3)).map(({ address }) => address);
  const provider = await startKubo(join(dir, 'provider'), { routing: 'dhtclient', bootstrap });
  const agents = await startFetchers(dir, bootstrap);
  const add = (kubo: Kubo, word: string): Promise<string> =>
    kubo.run('add', '-r', '-Q', writeFolder(join(dir, word), { 'a.txt': word }));

  // No DHT knows this kubo, so only the request's origins lead to it.
  const laptop = await startKubo(join(dir, 'laptop'), { routing: 'none', bootstrap: [] });
  const service = [`${agents.node('master-1').url}/pinning`, agents.token('master-1')];
  await laptop.run('pin', 'remote', 'service', 'add', 'bw', ...service);
  const requested = await add(laptop, 'requested');
  assert.match(
    await laptop.run('--timeout=120s', 'pin', 'remote', 'add', '--service=bw', requested),
    /pinned/,
  );
  await laptop.kill();
  assert.equal(await agents.cli('cat', `${requested}/a.txt`), 'requested');

  const followed = await add(provider, 'followed');
  await provider.run('routing', 'provide', followed);
  const [key = ''] = /k51\w+/.exec(await provider.run('name', 'publish', followed)) ?? [];
  await agents.cli('name', 'follow', 'theirs', `/ipns/${key}`);
  await eventually(agents, 'the followed version has copies', () => hasCopies(agents, followed, 2));
  assert.equal(await agents.cli('cat', '@theirs/a.txt'), 'followed');

  await savesTheRest(agents, provider);
  await resumes(agents, provider);
}
