/** Shares and tokens for one name on real agents: what they open, and what a share keeps. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { unzipSync } from 'fflate';
import { expect, test } from 'vitest';
import type { ShareCreated } from '#api/client/index.ts';
import { until } from '../ask.ts';
import { type Ended, jsonOf, runCommand } from '../command.ts';
import { fetchAsOwner } from '../owner.ts';
import { cluster, gatewayPorts } from './cluster.ts';

const deadline = { timeout: 60_000, interval: 100 };
const { url, data } = cluster.node('master-1');
const env = { XDG_CACHE_HOME: cluster.dir };

const run = (...words: string[]): Promise<Ended> =>
  runCommand(cluster.program, [...words, '--data', data], { env });

/** Names and shares can be made once the node knows the release of each member. */
function onceMade(...words: string[]): Promise<Ended> {
  async function attempt(): Promise<Ended | null> {
    const ended = await run(...words);
    return ended.exit === 0 ? ended : null;
  }
  return until(`${words[0]} succeeds`, attempt, { deadlineMs: deadline.timeout });
}

const share = async (path: string, time: string): Promise<ShareCreated> =>
  jsonOf<ShareCreated>(await onceMade('share', path, '--for', time, '--json'));

/** What a visitor gets from each gateway: the text, or the status of a failure. */
const visit = (path: string): Promise<(string | number)[]> =>
  Promise.all(
    gatewayPorts.map(async (port) => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`);
      const text = await response.text();
      return response.ok ? text : response.status;
    }),
  );

const pinStatus = async (cid: string): Promise<number> =>
  (await fetchAsOwner(`${url}/v1/pins/${cid}`)).status;

async function sync(name: string): Promise<string> {
  const folder = join(cluster.dir, 'folders', name);
  mkdirSync(join(folder, 'trip'), { recursive: true });
  writeFileSync(join(folder, 'diary.txt'), `diary of ${name}`);
  writeFileSync(join(folder, 'trip/a.txt'), `trip of ${name}`);
  return jsonOf<{ cid: string }>(await onceMade('sync', folder, name, '--wait', '--json')).cid;
}

test('a share outlasts its name on every gateway, and its removal ends it at once', async () => {
  const root = await sync('family');
  const { id, cid, urlPath } = await share('@family/trip', '1h');
  expect(await visit(`${urlPath}a.txt`)).toEqual(['trip of family', 'trip of family']);
  expect(await visit(`${urlPath}diary.txt`)).toEqual([404, 404]);
  expect(await visit(`/ipfs/${cid}/a.txt`)).toEqual([404, 404]);

  await fetch(`${url}/v1/names/family`, {
    method: 'DELETE',
    headers: { authorization: `Bearer ${cluster.token('master-1')}` },
  });
  await expect.poll(() => pinStatus(root), deadline).toBe(404);
  expect((await run('pin', 'verify', cid)).exit).toBe(0);
  expect(await visit(`${urlPath}a.txt`)).toEqual(['trip of family', 'trip of family']);

  expect((await run('share', 'rm', id)).exit).toBe(0);
  expect(await visit(`${urlPath}a.txt`)).toEqual([404, 404]);
  await expect.poll(() => pinStatus(cid), deadline).toBe(404);
});

test("a share ends at its time, and the name's version stays", async () => {
  const root = await sync('brief');
  const { cid, urlPath } = await share('@brief/diary.txt', '2s');
  await expect.poll(() => pinStatus(cid), deadline).toBe(404);
  await expect.poll(() => visit(urlPath), deadline).toEqual([404, 404]);
  expect(await pinStatus(root)).toBe(200);
  expect((await run('cat', '@brief/diary.txt')).out).toBe('diary of brief');
});

test('a token for one name reads it on another node, and nothing else', async () => {
  const root = await sync('app');
  const token = (await run('api-token', 'create', '--scope', 'read', '--only', '@app')).out.trim();
  const headers = { authorization: `Bearer ${token}` };
  const statusOf = async (path: string): Promise<number> =>
    (await fetch(cluster.node('worker-1').url + path, { headers })).status;
  const paths = ['/v1/content/@app/diary.txt', `/v1/content/${root}/diary.txt`, '/v1/pins'];
  expect(await Promise.all(paths.map(statusOf))).toEqual([200, 403, 403]);
});

test('a share opens only what was named, and its folder downloads as a ZIP', async () => {
  const folder = join(cluster.dir, 'folders', 'project');
  for (const path of ['.git', 'docs']) mkdirSync(join(folder, path), { recursive: true });
  for (const path of ['.git/HEAD', 'docs/\n', 'docs/a.txt'])
    writeFileSync(join(folder, path), path);
  await onceMade('sync', folder, 'project', '--hidden', '--wait');
  expect(await run('share', '@project/.git')).toMatchObject({ exit: 4, out: '' });
  const odd = await share('@project/docs/\n', '1h');
  expect(await visit(odd.urlPath)).toEqual(['docs/\n', 'docs/\n']);
  const { urlPath } = await share('@project/docs', '1h');
  const zip = await fetch(`http://127.0.0.1:${gatewayPorts[1]}${urlPath}?format=zip`);
  expect(Object.keys(unzipSync(await zip.bytes()))).toEqual(['docs/', 'docs/\n', 'docs/a.txt']);
  const headers = { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'script' };
  expect((await fetch(`${url}/v1/content/@project/.git/HEAD`, { headers })).status).toBe(403);
});
