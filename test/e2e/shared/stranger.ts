/** Another local user on every port and route, and content that must not become or stay public. */
import { expect, test } from 'vitest';
import { needs } from '../../machine.ts';
import { tryAsLocalUser } from '../../stranger/local-user.ts';
import { marker, storeSecrets } from '../../stranger/secrets.ts';
import { send } from '../requests.ts';
import { cluster, gatewayPorts, kuboPorts } from './cluster.ts';

const { url } = cluster.node('master-1');

async function ask(request: string, body?: string | object, status = 200) {
  const answer = await send({ url, token: cluster.token('master-1') }, request, { body });
  expect(answer.status, answer.text).toBe(status);
  return answer;
}

const add = async (query: string, text: string): Promise<string> =>
  `${(await ask(`POST /v1/content?${query}`, text, 201)).json.cid}`;

const visit = async (path: string): Promise<number> =>
  (await fetch(`http://127.0.0.1:${gatewayPorts[0]}${path}`)).status;

test('another local user sees the fleet, finds no marker and changes nothing', async (context) => {
  needs("root's rights", context);
  const tried = await tryAsLocalUser(cluster, await storeSecrets(cluster, 'master-1'));
  expect(tried).toMatchObject({ faults: [], readsStatus: true });
  expect(tried.ports).toBeGreaterThanOrEqual(8);
});

test('no door puts what looks secret into a public name, or makes it public', async () => {
  await ask('PUT /v1/names/door', { cid: await emptyFolder(), public: true });
  const key = `-----BEGIN OPENSSH PRIVATE KEY-----\n${'A'.repeat(70)}\n`;
  await ask('PUT /v1/names/door/files/.env', 'A=1', 409);
  await ask('PUT /v1/names/door/files/.git/config', 'x', 409);
  await ask('PUT /v1/names/door/files/notes.txt', key, 409);
  const cid = await add('name=notes', key);
  for (const one of [cid, await add('name=large', key + 'x'.repeat(30_000))])
    await ask(`PUT /v1/public/${one}`, undefined, 409);
  await ask('POST /v1/shares', { path: cid, ttlSeconds: 600 }, 409);
  await ask(
    'POST /v1/names/door/files',
    { changes: [{ type: 'put', path: 'a', source: cid }] },
    409,
  );
  const kubo = { url: `http://127.0.0.1:${kuboPorts[0]}`, token: cluster.token('master-1') };
  await ask('PUT /v1/names/mfs', { cid: await emptyFolder(), public: true });
  const copied = await send(kubo, `POST /api/v0/files/cp?arg=/ipfs/${cid}&arg=/a`);
  expect(copied.text).toContain('looks secret');
  for (const path of ['.env', '.git/config', 'notes.txt', 'a'])
    expect(await visit(`/ipns/door/${path}`), path).toBe(404);
  await ask('PUT /v1/names/door/files/.env?allowSecret=.env', 'A=1');
  expect(await visit('/ipns/door/.env')).toBe(200);
});

async function emptyFolder(): Promise<string> {
  await ask('PUT /v1/names/empty/files/a.txt', 'a');
  return `${(await ask('DELETE /v1/names/empty/files/a.txt')).json.cid}`;
}

test('a public pin is shown beside its name and ends with it, and no share keeps it public', async () => {
  const named = await add('name=named', 'public as a pin');
  const shared = await add('name=shared', 'public and shared');
  for (const cid of [named, shared]) await ask(`PUT /v1/public/${cid}`);
  await ask('PUT /v1/names/named', { cid: named });
  await ask('POST /v1/shares', { path: shared, ttlSeconds: 600 }, 201);
  const visits = () => Promise.all([named, shared].map((cid) => visit(`/ipfs/${cid}`)));
  expect(await visits()).toEqual([200, 200]);
  await ask('DELETE /v1/names/named');
  await ask(`DELETE /v1/pins/${shared}`);
  expect(await visits()).toEqual([404, 404]);
});

test('no text of a file that is not to be indexed is in the catalog, also after another add', async () => {
  for (const query of ['name=unindexed&index=false', 'name=again']) {
    const cid = await add(query, `an unindexed ${marker}`);
    expect((await ask(`GET /v1/index/content_metadata/${cid}`)).text).not.toContain(marker);
  }
});

test("a page's link ends with the token that opened it", async () => {
  await ask('PUT /v1/names/paged/files/index.html', '<p>page');
  const { json } = await ask('POST /v1/api-tokens', { name: 'reader', scope: 'read' }, 201);
  const { cid } = (await ask('GET /v1/names/paged')).json;
  const headers = { authorization: `Basic ${btoa(`:${json.token}`)}`, accept: 'text/html' };
  const page = await fetch(`${url}/ipfs/${cid}/`, { headers });
  expect([page.url.includes('/view/'), (await fetch(page.url)).status]).toEqual([true, 200]);
  await ask(`DELETE /v1/api-tokens/${json.id}`);
  expect((await fetch(page.url)).status).toBe(401);
});
