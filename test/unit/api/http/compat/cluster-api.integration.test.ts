/** The two compatible ports, driven by the client libraries that applications use. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { Cluster } from '@nftstorage/ipfs-cluster';
import { create } from 'kubo-rpc-client';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { createDialect as restDialect } from '#api/http/compat/cluster/dialect.ts';
import { createDialect as rpcDialect } from '#api/http/compat/kubo/dialect.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { adoptionState } from '#base/wire/replication/adoption-rows.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { cidOf } from '#content/ipld/cid-reference.ts';
import { plainWrite } from '#files/pins/api.ts';
import { directLabel, rawCidOf } from '#replication/adoption/their-pins.ts';
import { createEnginePlace } from '../../../content/engine-fixture.ts';
import { createTestAgent, token, useEngine } from '../test-agent.ts';

const place = await createEnginePlace();
const { engine } = await place.open('cluster-api');
afterAll(() => place.close());

const hello = 'Qmf412jQZiuVUtdgnB36FXFX7xg5V6KEbSJ4dpQuhkLyfD';
const rawHello = 'bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e';
const headers = { authorization: `Bearer ${token}` };
const all = <T>(items: AsyncIterable<T>): Promise<T[]> => Readable.from(items).toArray();
const textOf = async (bytes: AsyncIterable<Uint8Array>) => String(await buffer(bytes));

async function setUp(role: Role = 'master') {
  const agent = createTestAgent({ role });
  useEngine(agent, engine);
  const members = [{ name: 'master-1', peerId: 'peer-1', role, tags: { disk: 'ssd' } }];
  /** What the node's store was asked to do. */
  const asked: object[] = [];
  const stores: Record<keyof ReturnType<typeof agent.stores>, unknown> = {
    taggedMembers: async () => members,
    survivors: async () => null,
    upkeep: async (_to: string, request: object) => void asked.push(request),
  };
  Object.assign(agent, { stores: () => stores });
  const onBug = (bug: unknown): never => expect.fail(String(bug));
  const options = { host: '127.0.0.1', port: 0, names: [], version: '9.9.9', onBug };
  const [rest = '', rpc = ''] = await Promise.all(
    [restDialect, rpcDialect].map(async (dialectOf) => {
      const server = createHttpServer(agent, options, dialectOf(agent, options.version));
      onTestFinished(() => server.close());
      return `http://127.0.0.1:${(await server.listen()).port}`;
    }),
  );
  const ipfs = create({ url: rpc, headers });
  const pinned = async () => (await all(ipfs.pin.ls())).map(({ cid }) => `${cid}`);
  return { agent, asked, rest, rpc, ipfs, pinned, cluster: new Cluster(rest, { headers }) };
}

async function post(url: string, init: RequestInit = {}) {
  const answer = await fetch(url, { method: 'POST', headers, ...init });
  return { status: answer.status, body: await answer.json() };
}

test('a client of ipfs-cluster adds, changes, reads and removes a pin', async () => {
  const { cluster } = await setUp();
  const expireAt = new Date('2100-01-01T00:00:00Z');
  const policy = { name: 'greeting', metadata: { team: 'a&b' }, replicationFactorMax: 1, expireAt };
  const added = await cluster.add(new File(['hello world'], 'a.txt'), policy);
  expect(added).toMatchObject({ name: 'a.txt', cid: rawHello, size: 11 });
  expect(await cluster.allocation(rawHello)).toMatchObject({ ...policy, replicationFactorMin: 1 });
  expect(await cluster.statusAll({ filter: ['pin_queued'] })).toMatchObject([{ cid: rawHello }]);
  expect(await cluster.statusAll({ filter: ['pinned'] }).catch(() => [])).toEqual([]);
  const changed = await cluster.pin(rawHello, { replicationFactorMax: -1 });
  expect(changed).toMatchObject({ name: '', metadata: null, replicationFactorMax: -1 });
  await cluster.unpin(rawHello);
  await expect(cluster.unpin(rawHello)).rejects.toThrow('404');
  expect(await cluster.version()).toBe('1.1.6+bellwether.9.9.9');
});

test('long metadata come back whole', async () => {
  const { cluster, agent } = await setUp();
  const metadata = { note: `${'x'.repeat(254)}🙂${'y'.repeat(300)}`, a: '1', 'a+1': '2' };
  await cluster.pin(rawHello, { metadata });
  expect(Object.keys((await agent.pin(rawHello)).labels)).toContain('note+2');
  expect((await cluster.allocation(rawHello)).metadata).toEqual(metadata);
});

test('allocations are a rule, which a pin without them removes unless it has tags', async () => {
  const { rest, agent } = await setUp();
  const how = { idempotency: null, timeoutMs: 1000 };
  const value = { peers: [{ id: 'adopted', node: 'peer-1' }], isFinishing: true };
  await agent.propose(
    { type: 'index.put', ...adoptionState.at(), value, expectedVersion: null },
    how,
  );
  const pinWith = async (query: string) => {
    expect(await post(`${rest}/pins/${rawHello}?${query}`)).toMatchObject({ status: 200 });
    const { on, max } = await agent.pin(rawHello);
    return [on, max];
  };
  expect(await pinWith('user-allocations=peer-1')).toEqual([['master-1'], 1]);
  expect(await pinWith('name=plain')).toEqual([undefined, 3]);
  expect(await pinWith('user-allocations=peer-1&replication=-1')).toEqual([undefined, 100]);
  expect(await pinWith('user-allocations=adopted')).toEqual([['master-1'], 1]);
  await agent.propose(pinPut(rawHello, { on: ['disk=ssd'] }), how);
  expect(await pinWith('replication=1')).toEqual([['disk=ssd'], 1]);
  const { body } = await post(`${rest}/add?user-allocations=peer-1`, { body: form() });
  expect((await agent.pin(cidOf((body as { cid: string }).cid))).on).toEqual(['master-1']);
});

test('recover and ipfs gc reach the stores', async () => {
  const { rest, asked, cluster } = await setUp();
  await cluster.pin(rawHello);
  await post(`${rest}/pins/${hello}/recover`);
  await post(`${rest}/pins/${rawHello}/recover?local=true`);
  await fetch(`${rest}/pins/recover`, { method: 'POST', headers });
  const row = { peer: 'peer-1', peername: 'master-1', keys: [] };
  expect((await post(`${rest}/ipfs/gc`)).body).toEqual({ peer_map: { 'peer-1': row } });
  expect(asked).toEqual([
    { type: 'retry', cid: rawHello },
    { type: 'retry', cid: null },
    { type: 'collect', inUsersKubo: true },
  ]);
});

test('a client of kubo adds, reads, pins by path and updates', async () => {
  const { ipfs, pinned, agent } = await setUp();
  agent.verifiedCopiesOf = (cid) => agent.pinOf(cid)?.min ?? 0;
  const large = randomBytes(600_000);
  const files = [
    { path: 'site/a b+ü.txt', content: 'hello world' },
    { path: 'site/deep/large', content: large },
    { path: 'site/empty' },
  ];
  const added = await all(ipfs.addAll(files));
  const folders = ['site/deep', 'site/empty', 'site'];
  expect(added.map(({ path }) => path)).toEqual(['site/a b+ü.txt', 'site/deep/large', ...folders]);
  const site = `${added.at(-1)?.cid}`;
  expect(await buffer(ipfs.cat(`${site}/deep/large`))).toEqual(large);
  expect(await textOf(ipfs.cat(hello, { offset: 6, length: 3 }))).toBe('wor');
  expect(await all(ipfs.ls(site))).toMatchObject([
    { name: 'a b+ü.txt', type: 'file', size: 11 },
    { name: 'deep', type: 'dir' },
    { name: 'empty', type: 'dir' },
  ]);
  expect(`${await ipfs.pin.add(`/ipfs/${site}/a b+ü.txt`)}`).toBe(hello);
  await ipfs.pin.update(hello, `/ipfs/${site}/deep`);
  expect((await pinned()).sort()).toEqual([site, `${added[2]?.cid}`].sort());
  await ipfs.pin.rm(site);
  await expect(ipfs.pin.rm(site)).rejects.toThrow(/^not pinned or pinned indirectly$/);
});

test('unpinned content can be read and pinned, and never shortens the life of a pin', async () => {
  const { ipfs, pinned, agent } = await setUp();
  const leaf = await ipfs.block.put(Buffer.from('hello world'));
  const node = await ipfs.dag.put({ leaf, n: 1 });
  expect(await pinned()).toEqual([]);
  expect((await ipfs.dag.get(node, { path: '/n' })).value).toBe(1);
  expect((await agent.pin(rawHello)).expiresAt).not.toBeNull();
  await ipfs.pin.add(leaf);
  await ipfs.add('hello world', { pin: false, cidVersion: 1 });
  expect(await agent.pin(rawHello)).toMatchObject({ name: '', expiresAt: null });
  const car = await buffer(ipfs.dag.export(node));
  expect(await all(ipfs.dag.import([car]))).toEqual([{ root: { cid: node, pinErrorMsg: '' } }]);
  expect((await pinned()).sort()).toEqual([rawHello, `${node}`]);
  const parent = await ipfs.dag.put({ node }, { pin: true });
  expect(await pinned()).toContain(`${parent}`);
});

const form = (): FormData => {
  const body = new FormData();
  body.set('file', new File(['{"a":1.0}'], 'a'));
  return body;
};

test.each([
  ['add?chunker=rabin', 'chunker=rabin is not supported'],
  ['add?preserve-mode&raw-leaves', 'has no raw leaves'],
  ['add?nocopy=true', 'nocopy=true is not supported'],
  ['add?s=size-1048577', 'it takes size-1024 to size-1048576'],
  ['add?trickle=True', 'trickle=true is not supported'],
  ['add?t', 'trickle=true is not supported'],
  ['add?empty-dirs=false', 'empty-dirs=false is not supported'],
  ['dag/put?format=raw', 'format=raw is not supported'],
  ['add?replication-min=3', 'replication-min=3 is not supported'],
  ['add?to-files=/a&only-hash', 'only-hash and to-files options are not compatible'],
  ['add?cid-version=2', 'cid-version takes 0 or 1'],
  ['add?pin=maybe', 'pin takes true or false'],
  ['dag/put', 'the float 1.0'],
  [`pin/add?arg=${hello}&recursive=false`, 'recursive=false is not supported'],
  ['pin/update?arg=a&arg=b&arg=c', 'takes 2 of the argument arg, and got 3'],
  ['stats/bw?poll', 'poll=true is not supported'],
  ['files/chcid', 'has no POST /api/v0/files/chcid; it takes a POST of add, block/get'],
])("%s is refused by name in kubo's format", async (path, why) => {
  const { rpc, agent } = await setUp();
  const { status, body } = await post(`${rpc}/api/v0/${path}`, { body: form() });
  expect([400, 500]).toContain(status);
  expect(body).toEqual({ Message: expect.stringContaining(why), Code: 0, Type: 'error' });
  expect((await agent.pins(null, 1)).pins).toEqual([]);
});

test.each([
  ['add?shard=true', 'shard=true'],
  ['add?layout=trickle', 'layout=trickle'],
  ['add?user-allocations=nobody', 'nobody is no peer'],
  ['add?user-allocations=peer-1&replication=2', 'allows only master-1'],
  ['add?expire-at=2001-01-01T00:00:00Z', 'a time to come'],
  [`add?meta-${'k'.repeat(64)}=v`, 'kkk does not fit'],
  [`pins/${hello}?mode=direct`, 'mode=direct'],
])("%s is refused by name in ipfs-cluster's format", async (path, why) => {
  const { rest } = await setUp();
  const { body } = await post(`${rest}/${path}`, { body: form() });
  expect(body).toEqual({ code: 400, message: expect.stringContaining(why) });
});

test('dag put takes the options that ipfshttpclient always sends', async () => {
  const { rpc } = await setUp();
  const body = new FormData();
  body.set('file', new File(['{"a":1}'], 'a'));
  expect((await post(`${rpc}/api/v0/dag/put?format=cbor&input-enc=json`, { body })).body).toEqual({
    Cid: { '/': 'bafyreihltcnuuyqp2jm24aqydpnlj7b6w3ogwrplomrjtg5rifv44mmjey' },
  });
});

test('ipfs-cluster takes an option without a value as not given', async () => {
  const { rest, agent } = await setUp();
  await post(`${rest}/add?no-pin=&shard=&format=`, { body: form() });
  expect((await agent.pins(null, 2)).pins).toMatchObject([{ expiresAt: null }]);
});

test("kubo's spellings of flags, options and arguments are read alike", async () => {
  const { rpc, pinned, agent } = await setUp();
  const run = async (path: string, init?: RequestInit) =>
    (await fetch(`${rpc}/api/v0/${path}`, { method: 'POST', headers, ...init })).text();
  const wrapped = await run('add?trickle=False&nocopy=0&w=True&pin=F', { body: form() });
  expect([wrapped.trim().split('\n').length, await pinned()]).toEqual([2, []]);
  await run(`pin/add/${hello}?r=T&n=greeting`);
  expect(await run(`pin/ls/${hello}?s&n=greet`)).toContain('"Name":"greeting"');
  const body = new FormData();
  body.set('file', new File([`${hello}\r\n`], 'stdin'));
  await run('pin/rm', { body });
  expect(await pinned()).toEqual([]);
  await expect
    .poll(async () => (await agent.access.audit.list(0, 10)).at(-1))
    .toMatchObject({ path: '/api/v0/pin/rm', subjects: [hello] });
});

test('a silent add lists only its folders, as kubo does', async () => {
  const { ipfs } = await setUp();
  const files = ['d/a', 'd/e/b'].map((path) => ({ path, content: path }));
  // The client passes the flag on, although its types lack it.
  const silent: object = { silent: true };
  const listed = await all(ipfs.addAll(files, silent));
  expect(listed.map(({ path }) => path)).toEqual(['d/e', 'd']);
  expect(await all(ipfs.addAll([{ content: 'alone' }], silent))).toEqual([]);
  expect(await all(ipfs.pin.ls())).toHaveLength(2);
});

test('only-hash gives the CIDs of an add, and stores nothing', async () => {
  const { ipfs, agent } = await setUp();
  const files = [
    { path: 'site/large', content: randomBytes(5000) },
    { path: 'site/deep/empty', content: '' },
    { path: 'alone', content: randomBytes(3000) },
  ];
  const how = { chunker: 'size-1024', cidVersion: 1 } as const;
  const hashed = await all(ipfs.addAll(files, { ...how, onlyHash: true }));
  expect((await agent.pins(null, 1)).pins).toEqual([]);
  expect(hashed).toEqual(await all(ipfs.addAll(files, how)));
  expect(await all(ipfs.refs(`${hashed.at(-1)?.cid}`))).toHaveLength(3);
});

test('without a kubo the node describes itself, and with a stopped one it says so', async () => {
  const { ipfs, agent } = await setUp();
  expect(await all(ipfs.stats.bw())).toHaveLength(1);
  await expect(all(ipfs.stats.bw({ proto: '/a' }))).rejects.toThrow('without a kubo');
  agent.fakeDaemons.one('ipfs').set({ mode: 'managed' });
  agent.fakeDaemons.one('ipfs').endpoint = () => null;
  await expect(ipfs.id()).rejects.toThrow('kubo is not running');
  expect((await ipfs.version()).version).toBe('0.43.2-bellwether.9.9.9');
});

test('an adopted direct pin is read and removed under its own CID', async () => {
  const { agent, rest, ipfs, cluster } = await setUp();
  const labels = { [directLabel]: hello, team: 'web' };
  await agent.propose(pinPut(rawCidOf(hello) ?? '', { labels }), {
    idempotency: null,
    timeoutMs: 1,
  });
  const direct = { cid: hello, mode: 'direct', max_depth: 0, metadata: { team: 'web' } };
  expect((await post(`${rest}/allocations/${hello}`, { method: 'GET' })).body).toMatchObject(
    direct,
  );
  expect((await cluster.status(hello)).peerMap['peer-1']?.status).toBe('pin_queued');
  expect(await cluster.statusAll()).toMatchObject([{ cid: hello }]);
  expect(await all(ipfs.pin.ls({ type: 'direct' }))).toMatchObject([{ type: 'direct' }]);
  expect(await all(ipfs.pin.ls({ type: 'recursive' }))).toEqual([]);
  await cluster.unpin(hello);
  expect((await agent.pins(null, 1)).pins).toEqual([]);
});

test('a client that closes its connection can end its upload, and then reads the refusal', async () => {
  const { rpc } = await setUp();
  const own = {
    ...headers,
    connection: 'close',
    'content-type': 'multipart/form-data; boundary=b',
  };
  const upload = request(`${rpc}/api/v0/add?chunker=rabin`, { method: 'POST', headers: own });
  const [[answer]] = await Promise.all([
    once(upload, 'response'),
    pipeline(Array(16).fill(Buffer.alloc(1024 * 1024)), upload),
  ]);
  expect(await textOf(answer)).toContain('chunker=rabin is not supported');
});

test.each([0, 10, 100_000])('an upload that ends after %i bytes pins nothing', async (length) => {
  const { rpc, agent } = await setUp();
  const body = `--b\r\nContent-Disposition: form-data; name="f"; filename="a"\r\n\r\n${'x'.repeat(length)}`;
  const own = { ...headers, 'content-type': 'multipart/form-data; boundary=b' };
  const answer = await post(`${rpc}/api/v0/add`, { body, headers: own });
  expect(answer.body).toMatchObject({ Message: expect.stringContaining('cut off') });
  expect((await agent.pins(null, 1)).pins).toEqual([]);
});

test("both ports have the HTTP port's access rules", async () => {
  const { agent, rest, rpc } = await setUp();
  const basic = { authorization: `Basic ${btoa(`anybody:${token}`)}` };
  const leecher = await setUp('leecher');
  for (const url of [`${rest}/pins/${hello}`, `${rpc}/api/v0/pin/add?arg=${hello}`]) {
    const statusWith = async (own: Record<string, string>, at = url) =>
      (await post(at, { headers: own })).status;
    // kubo has no 401, and some of its clients take one for success.
    const denied = url.startsWith(rpc) ? 403 : 401;
    expect(await statusWith({})).toBe(denied);
    const read = url.startsWith(rpc) ? `${rpc}/api/v0/version` : `${rest}/pins/nothing/unknown`;
    expect(await statusWith({ authorization: 'Bearer wrong' }, read)).toBe(denied);
    expect(await statusWith({ ...headers, origin: 'https://other.example' })).toBe(403);
    expect(
      await statusWith(headers, url.replace(rest, leecher.rest).replace(rpc, leecher.rpc)),
    ).toBe(403);
    expect(await statusWith(basic)).toBe(200);
  }
  await post(`${rpc}/api/v0/add?api-auth=bearer:${token}`, { body: form() });
  await expect
    .poll(async () => (await agent.access.audit.list(0, 10)).at(-1))
    .toMatchObject({ path: '/api/v0/add?api-auth=***', subjects: [expect.stringMatching(/^baf/)] });
});

test('pin update gives a pinned target neither an expiry nor fewer copies', async () => {
  const { ipfs, agent } = await setUp();
  const draft = `${(await ipfs.add('draft', { cidVersion: 1 })).cid}`;
  const contract = `${(await ipfs.add('contract', { cidVersion: 1 })).cid}`;
  const expiresAt = new Date(Date.now() + 3_600_000).toISOString();
  const changes = [
    { action: 'pin', cid: draft, fields: { min: 1, max: 1, expiresAt } },
    { action: 'pin', cid: contract, fields: { min: 3, max: 4 } },
  ] as const;
  await agent.pinset.pins.change(changes, plainWrite);
  await ipfs.pin.update(draft, contract, { unpin: false });
  expect(agent.pinOf(contract)).toMatchObject({ min: 3, max: 4, expiresAtMs: null });
});

test('add reports the bytes of each file, and block put takes a version', async () => {
  const { ipfs } = await setUp();
  const calls: unknown[] = [];
  const progress = (...call: unknown[]): void => void calls.push(call);
  await all(ipfs.addAll([{ path: 'd/a', content: randomBytes(300_000) }], { progress }));
  await ipfs.add('hello world', { progress });
  expect(calls).toEqual([
    [300_000, 'd/a'],
    [11, ''],
  ]);
  expect(`${await ipfs.block.put(Buffer.from('hello world'), { version: 1 })}`).toBe(rawHello);
});

test('add keeps a mode or a time only if asked, and ls shows it', async () => {
  const { ipfs, rpc } = await setUp();
  async function listed(how: object) {
    const file = { path: 'd/run', content: 'x', mode: 0o750, mtime: { secs: 86_400n, nsecs: 50 } };
    const { cid } = await ipfs.add(file, how);
    const { body } = await post(`${rpc}/api/v0/ls?l&arg=${cid}`);
    const link = (body as { Objects: { Links: Record<string, unknown>[] }[] }).Objects[0]?.Links[0];
    return [link?.Mode, link?.ModTime];
  }
  expect(await listed({})).toEqual([undefined, undefined]);
  expect(await listed({ preserveMode: true, cidVersion: 1 })).toEqual([0o750, undefined]);
  expect(await listed({ preserveMtime: true })).toEqual([
    undefined,
    '1970-01-02T00:00:00.00000005Z',
  ]);
});

test('refs local lists the blocks of the pins as raw', async () => {
  const { ipfs } = await setUp();
  const { cid } = await ipfs.add({ path: 'd/a', content: 'hello world' });
  const refs = (await all(ipfs.refs.local())).map(({ ref }) => ref);
  expect(refs).toEqual([`${cid}`, hello].map(rawCidOf));
});

test('a pin without a copy is broken, and keeps block rm from what it may need', async () => {
  const { ipfs, rpc } = await setUp();
  const leaf = await ipfs.block.put(Buffer.from('leaf'));
  const root = await ipfs.dag.put({ leaf }, { pin: true });
  expect((await post(`${rpc}/api/v0/pin/verify`)).body).toMatchObject({
    BadNodes: [{ Cid: `${root}`, Err: 'no node has a copy' }],
  });
  expect((await all(ipfs.block.rm(leaf)))[0]?.error?.message).toContain('has no copy yet');
});

test("repo gc leaves a user's kubo alone, and names a node that fails", async () => {
  const { ipfs, asked, agent } = await setUp();
  expect(await all(ipfs.repo.gc())).toEqual([]);
  expect(asked).toEqual([{ type: 'collect', inUsersKubo: false }]);
  Object.assign(agent.stores(), { upkeep: () => Promise.reject(new Error('no disk')) });
  await expect(all(ipfs.repo.gc())).rejects.toThrow('master-1: no disk');
});
