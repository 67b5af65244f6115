/** The keys and IPNS records of public names, as the public gateway serves them. */
import { generateKeyPairSync } from 'node:crypto';
import { afterEach, expect, test, vi } from 'vitest';
import { generateNameKey, verifyRecord } from '#content/ipns/records.ts';
import { nobodysCid } from '../../../../conformance/content.ts';
import { useGateways } from '../../../api/http/gateway/public/gateway.ts';
import { asMaster, authorityOf } from '../masters.ts';

const gatewayOf = useGateways();
const a = nobodysCid(1);
const b = nobodysCid(2);
const dayMs = 86_400_000;
afterEach(() => vi.useRealTimers());

function passMs(ms: number): void {
  const nowMs = Date.now();
  vi.useFakeTimers({ toFake: ['Date'], now: nowMs + ms });
}

async function setUp() {
  const node = gatewayOf();
  const master = asMaster(node);
  const sign = () => master.rounds().sign();
  const idOf = async (name: string) => (await node.call('GET', `/v1/names/${name}`)).body.ipns;
  await node.publish('site', a);
  await sign();
  const id: string = await idOf('site');
  const served = async (key = id) =>
    verifyRecord(key, (await node.visit(`/routing/v1/ipns/${key}`)).rawPayload);
  return { ...node, ...master, sign, id, idOf, served };
}

test('a record follows each move and is renewed daily, and its sequence only rises', async () => {
  const { id, publish, sign, served, visit, bench } = await setUp();
  const first = await served();
  expect(first.value).toBe(`/ipfs/${a}`);
  const { rawPayload, headers } = await visit(`${id}.ipns.example.org/?format=ipns-record`);
  expect([await verifyRecord(id, rawPayload), headers['cache-control']]).toEqual([
    first,
    'public, max-age=60',
  ]);
  const index = bench.log.index();
  await sign();
  expect(bench.log.index()).toBe(index);

  passMs(-1000);
  await publish('site', b);
  // The record of the version before is not served meanwhile.
  const [second] = await Promise.all([served(), sign()]);
  expect(second).toMatchObject({ value: `/ipfs/${b}`, sequence: first.sequence + 1n });
  passMs(dayMs + 1);
  await sign();
  expect((await served()).expiresAtMs).toBe(Date.now() + 7 * dayMs);
});

test('a private name gets no record, and an expired one is not served', async () => {
  const { id, set, sign, idOf, call, statusOf, visit } = await setUp();
  await set('draft', b);
  await sign();
  expect(await idOf('draft')).toBeNull();
  passMs(8 * dayMs);
  expect(await statusOf(`/routing/v1/ipns/${id}`)).toBe(503);
  await call('PUT', '/v1/names/site', { cid: a, public: false });
  for (const path of [`/ipns/${id}?format=ipns-record`, `/ipns/${id}/`])
    expect(await statusOf(path)).toBe(404);
  expect((await visit(`/routing/v1/ipns/${id}`)).body).toContain('is not published here');
});

test('a follower signs only while a worker leads', async () => {
  const { agent, publish, sign, idOf } = await setUp();
  await publish('other', b);
  for (const role of ['master', 'worker'] as const) {
    expect(await idOf('other')).toBeNull();
    const { leader } = agent.answer;
    agent.answer = { ...agent.answer, acting: false, leader: leader && { ...leader, role } };
    await sign();
  }
  expect(await idOf('other')).toMatch(/^k51/);
});

test('the catalog has no readable key, and concurrent rotations of the CA keep it', async () => {
  const node = await setUp();
  const exported = () => node.call('GET', '/v1/names/site/key');
  const { secret } = (await exported()).body;
  const stored = Buffer.concat(node.bench.entries.map(({ data }) => data));
  const seed = Buffer.from(secret, 'base64').subarray(4, 36);
  expect([stored.includes(secret), stored.includes(seed)]).toEqual([false, false]);
  await Promise.all(['b', 'c'].map((next) => node.vault.share(authorityOf(next))));
  for (const next of ['b', 'c']) {
    asMaster(node, authorityOf(next));
    expect((await exported()).body.secret).toBe(secret);
  }
});

test('after a restore the record is served on, and the exported key signs above it', async () => {
  const node = await setUp();
  const { call, publish, served, idOf } = node;
  const { secret } = (await call('GET', '/v1/names/site/key')).body;
  const before = await served();
  const { rounds } = asMaster(node, authorityOf('z'));
  expect(await served()).toEqual(before);
  await publish('site', b);
  await publish('young', b);
  await rounds().sign();
  expect(await idOf('young')).toMatch(/^k51/);
  expect((await call('GET', '/v1/names/site/key')).body.detail).toContain('name import site');
  expect((await call('GET', '/v1/names/site')).body.ipnsKeyMissing).toBe(true);
  passMs(60_000);
  expect((await call('PUT', '/v1/names/site/key', { secret })).status).toBe(200);
  expect((await call('GET', '/v1/names/site')).body.ipnsKeyMissing).toBe(false);
  expect(await served()).toMatchObject({ value: `/ipfs/${b}`, sequence: BigInt(Date.now()) });
});

test('an imported key replaces another only on request, and belongs to one name', async () => {
  const { id, call, set, served, visit, rows } = await setUp();
  const put = (name: string, file: Uint8Array | string, replace = false) =>
    call('PUT', `/v1/names/${name}/key`, { secret: Buffer.from(file).toString('base64'), replace });
  const key = await generateNameKey();
  expect((await put('site', key.secret)).status).toBe(409);
  expect((await put('site', key.secret, true)).body.ipns).toBe(key.id);
  expect((await served(key.id)).value).toBe(`/ipfs/${a}`);
  expect((await visit(`/routing/v1/ipns/${id}`)).body).toContain('is not published here');
  await set('other', b);
  expect((await put('other', key.secret)).body.detail).toContain('IPNS name of site');
  const mixed = Buffer.concat([key.secret.subarray(0, 36), Buffer.alloc(32, 1)]);
  for (const file of ['', 'no key', mixed]) expect((await put('other', file)).status).toBe(400);
  const pem = generateKeyPairSync('ed25519').privateKey.export({ format: 'pem', type: 'pkcs8' });
  expect((await put('other', pem)).body.ipns).toMatch(/^k51/);
  for (const name of ['site', 'other']) await call('DELETE', `/v1/names/${name}`);
  expect(rows()).toEqual(['$bw/vault']);
});
