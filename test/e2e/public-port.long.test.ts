/** The public port of real agents: under visitors that take all they can, and after a withdrawal. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createCluster, freePorts } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';

const largeBytes = 24 * 1024 * 1024;
const names = ['master-1', 'master-2', 'worker-1'];
const ports = await freePorts(names.length);
const cluster = await createCluster({
  names,
  configOf: (name) => ({
    rank: name === 'master-1' ? 9 : 0,
    gateway: { port: ports[names.indexOf(name)], host: '127.0.0.1', proxies: ['127.0.0.1'] },
  }),
});
let cid = '';

beforeAll(async () => {
  const folder = join(cluster.dir, 'site');
  mkdirSync(folder);
  writeFileSync(join(folder, 'large.zip'), randomBytes(largeBytes));
  writeFileSync(join(folder, 'index.html'), 'home');
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leads('master-1');
  const words = ['sync', folder, 'site', '--public', '--min', '3', '--wait', '--json'];
  const all = [...words, '--data', cluster.node('master-1').data];
  const env = { XDG_CACHE_HOME: cluster.dir };
  ({ cid } = jsonOf<{ cid: string }>(await runCommand(cluster.program, all, { env })));
});
afterAll(cluster.stop);

const ask = (visitor: number, file: string, port = ports[0]) =>
  get(`http://127.0.0.1:${port}/ipfs/${cid}/${file}`, {
    agent: false,
    headers: { 'x-forwarded-for': `192.0.2.${visitor}` },
  });

const visit = async (...how: Parameters<typeof ask>): Promise<IncomingMessage> =>
  (await once(ask(...how), 'response'))[0];

const setPublic = (node: string, isPublic: boolean): Promise<Response> =>
  fetch(`${cluster.node(node).url}/v1/names/site`, {
    method: 'PUT',
    headers: { authorization: `Bearer ${cluster.token(node)}`, 'content-type': 'application/json' },
    body: JSON.stringify({ cid, public: isPublic }),
  });

/** Five visitors with as many requests as each may run. */
const crowd = Array.from({ length: 80 }, (_, at) => 1 + Math.floor(at / 16));

async function expectOthersServed(): Promise<void> {
  expect(`${await buffer(await visit(9, ''))}`).toBe('home');
  expect((await buffer(await visit(9, 'large.zip'))).length).toBe(largeBytes);
  const own = await fetchAsOwner(`${cluster.node('master-1').url}/ipfs/${cid}/large.zip`);
  expect((await own.bytes()).length).toBe(largeBytes);
  expect((await setPublic('master-1', true)).status).toBe(200);
}

test('five visitors that read nothing leave room for another, and for the API', async () => {
  const stalled = await Promise.allSettled(crowd.map((visitor) => visit(visitor, 'large.zip')));
  onTestFinished(() => {
    for (const one of stalled) if (one.status === 'fulfilled') one.value.destroy();
  });
  await expectOthersServed();
});

test('five visitors that read all they can cost the leader no lease', async () => {
  const electionOf = async () => (await cluster.status('master-1'))?.election;
  const term = (await electionOf())?.term;
  let downloads = 0;
  let isOver = false;
  async function download(visitor: number): Promise<void> {
    const response = await visit(visitor, 'large.zip');
    await finished(response.resume());
    if (response.statusCode === 200) downloads += 1;
  }
  // A download beyond the visitor's share is refused or cut.
  const greedy = crowd.map(async (visitor) => {
    while (!isOver) await download(visitor).catch(() => undefined);
  });
  try {
    while (downloads < crowd.length) {
      await expectOthersServed();
      expect(await electionOf()).toMatchObject({ term, acting: true });
    }
  } finally {
    isOver = true;
    await Promise.all(greedy);
  }
});

test('the node that takes a change of a name serves by it at once, and the others soon', async () => {
  const statusAt = async (port?: number) => (await visit(9, '', port)).resume().statusCode;
  for (const [at, node] of names.entries())
    for (const isPublic of [false, true, false, true]) {
      const status = isPublic ? 200 : 404;
      await setPublic(node, isPublic);
      expect(await statusAt(ports[at]), node).toBe(status);
      await expect.poll(() => Promise.all(ports.map(statusAt))).toEqual([status, status, status]);
    }
});
