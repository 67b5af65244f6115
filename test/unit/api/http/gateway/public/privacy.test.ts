/** No private block leaves through the public port, by any path, format or inner CID. */

import { encode as encodeCbor } from '@ipld/dag-cbor';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { expect, test } from 'vitest';
import { formatTypes } from '#api/http/gateway/formats.ts';
import { createBlockIndex } from '#files/publish/block-index.ts';
import { nobodysCid } from '../../../../../conformance/content.ts';
import { type Block, folderBlock, rawBlock } from '../../../../content/dag-blocks.ts';
import { token } from '../../test-agent.ts';
import { folderBytes, useGateways } from './gateway.ts';

const setUp = useGateways();
const raw = 0x55;
const dagPb = 0x70;
const dagCbor = 0x71;

/** A private pin and a public name that share one file. */
async function withSecret() {
  const node = setUp();
  const hidden = await node.store({ 'docs/secret.txt': 'SECRET', 'shared.txt': 'shared' });
  await node.call('PUT', `/v1/pins/${hidden.root}`, {});
  const site = await node.store({ 'a/b.txt': 'open', 'shared.txt': 'shared' });
  await node.publish('site', site.root);
  const secret = CID.parse(hidden.cids['docs/secret.txt'] ?? '');
  const read: string[] = [];
  const { block } = node.agent.reads;
  node.agent.reads.block = (where) => {
    read.push(where.cid);
    return block(where);
  };
  /** Asks for the URL in every format, and expects that the secret's block is never read. */
  async function tryAll(url: string): Promise<number[]> {
    const statuses = new Set<number>();
    for (const format of ['', ...Object.keys(formatTypes)]) {
      // An answer that has begun breaks off at the first block that is not public.
      const answer = await node.visit(`${url}?format=${format}`).catch(() => null);
      expect(answer?.body ?? '').not.toContain('SECRET');
      statuses.add(answer?.statusCode ?? 0);
    }
    expect(read).not.toContain(`${secret}`);
    return [...statuses];
  }
  return { ...node, hidden, site, secret, read, tryAll };
}

test('a private pin and its blocks look like content that does not exist', async () => {
  const { hidden, secret, set, read, tryAll, visit } = await withSecret();
  await set('draft', hidden.root);
  // The owner's write has asked whether a member has the content.
  read.length = 0;
  const version0 = CID.parse(hidden.root).toV0();
  for (const url of [
    `/ipfs/${hidden.root}`,
    `/ipfs/${version0}/docs/secret.txt`,
    `/ipfs/${hidden.root}/shared.txt`,
    `/ipfs/${CID.createV1(raw, version0.multihash)}`,
    `/ipfs/${secret}`,
    `${secret}.ipfs.example.org/`,
    '/ipns/draft/docs/secret.txt',
    'draft.example.org/docs/secret.txt',
  ])
    expect(await tryAll(url), url).toEqual([404]);
  for (const url of ['/ipfs/@draft', `/ipns/site/..%2f..%2fipfs/${secret}`])
    expect(await tryAll(url), url).toEqual([400]);
  expect(read).not.toContain(hidden.root);
  const answerFor = async (path: string, cid: string) =>
    (await visit(`${path}/${cid}`)).body.replace(cid, 'CID');
  for (const path of ['/ipfs', '/routing/v1/providers'])
    expect(await answerFor(path, `${secret}`)).toBe(await answerFor(path, nobodysCid(1)));
});

test('an identity CID gives its own bytes, but no private block that it links to', async () => {
  const { secret, site, tryAll, visit } = await withSecret();
  const inline = (code: number, bytes: Uint8Array) => CID.createV1(code, identity.digest(bytes));
  const folder = inline(dagPb, folderBytes({ 'index.html': secret }));
  const document = inline(dagCbor, encodeCbor({ link: secret }));
  for (const path of [folder, `${folder}/`, `${folder}/index.html`, document, `${document}/link`])
    await tryAll(`/ipfs/${path}`);
  const open = inline(dagCbor, encodeCbor({ link: CID.parse(site.cids['a/b.txt'] ?? '') }));
  expect((await visit(`/ipfs/${open}/link`)).body).toBe('open');
  const page = await visit(`/ipfs/${inline(raw, Buffer.from('<html><script>'))}`);
  expect(page.headers['content-security-policy']).toBe("sandbox; default-src 'none'");
});

test("a public file's bytes are not read as links under another codec", async () => {
  const { secret, put, publish, tryAll, statusOf } = await withSecret();
  const bytes = folderBytes({ secret });
  const file = await put(raw, bytes);
  const asFolder = await put(dagPb, bytes);
  await publish('blocks', await put(dagPb, folderBytes({ file })));
  expect(await statusOf(`/ipfs/${file}`)).toBe(200);
  for (const path of [asFolder, `${asFolder}/secret`, secret])
    expect(await tryAll(`/ipfs/${path}`)).toEqual([404]);
});

test('inner blocks are served without their parent, until their version is left', async () => {
  const { site, store, publish, call, visit, statusOf } = await withSecret();
  const urlOf = (path: string): string => `/ipfs/${site.cids[path]}`;
  expect((await visit(urlOf('a/b.txt'))).body).toBe('open');
  await publish('site', (await store({ 'shared.txt': 'shared' })).root);
  const statuses = () => Promise.all(['', 'a/b.txt', 'shared.txt'].map(urlOf).map(statusOf));
  expect(await statuses()).toEqual([404, 404, 200]);
  await call('POST', '/v1/names/site/rollback');
  expect(await statuses()).toEqual([301, 200, 200]);
  await call('PUT', '/v1/names/site', { cid: '@site', public: false });
  expect([...(await statuses()), await statusOf('/ipns/site/')]).toEqual([404, 404, 404, 404]);
});

test('a pin is public until it is unmarked or removed, and private when it comes again', async () => {
  const { store, call, statusOf } = setUp();
  const { root, cids } = await store({ a: 'text' });
  const statuses = () => Promise.all([`/ipfs/${root}/a`, `/ipfs/${cids.a}`].map(statusOf));
  expect((await call('PUT', `/v1/public/${root}`)).status).toBe(404);
  await call('PUT', `/v1/pins/${root}`, {});
  for (const [method, status] of [
    ['PUT', 200],
    ['DELETE', 404],
    ['DELETE', 404],
    ['PUT', 200],
  ] as const) {
    expect((await call(method, `/v1/public/${root}`)).body.public).toBe(status === 200);
    expect(await statuses()).toEqual([status, status]);
  }
  await call('PUT', `/v1/pins/${root}`, { name: 'renamed' });
  expect((await call('GET', '/v1/public')).body.pins).toMatchObject([{ name: 'renamed' }]);
  await call('DELETE', `/v1/pins/${root}`);
  await call('PUT', `/v1/pins/${root}`, {});
  expect(await statuses()).toEqual([404, 404]);
  expect((await call('GET', '/v1/public')).body.pins).toEqual([]);
});

test('the port has no API, also with the token, and takes no writes', async () => {
  const { visit, hidden } = await withSecret();
  const headers = { authorization: `Bearer ${token}` };
  for (const path of ['/', '/status', '/metrics', '/v1/pins', `/v1/content/${hidden.root}`])
    expect((await visit(path, headers)).statusCode, path).toBe(404);
  expect((await visit('/v1/names/site', headers, 'PUT')).statusCode).toBe(405);
});

test('the index says when it is unfinished, and stops at its limit', async () => {
  const { store, blocks } = setUp();
  const { root, cids } = await store({ a: '1', b: '2' });
  const [a, b] = [cids.a, cids.b].map((cid) => CID.parse(cid ?? '')) as [CID, CID];
  const arrived = Promise.withResolvers<void>();
  const load = (cid: CID) => arrived.promise.then(() => blocks.get(`${cid}`) ?? new Uint8Array());
  const index = createBlockIndex(load, 2);
  index.setRoots([root]);
  expect(await index.settled(a, 0)).toBe(false);
  arrived.resolve();
  expect(await index.settled(b, 30_000)).toBe(true);
  expect([index.rootsOf(a), index.rootsOf(b)]).toEqual([[root], []]);
  index.setRoots([`${b}`]);
  await index.settled(b, 30_000);
  expect([index.rootsOf(a), index.rootsOf(b)]).toEqual([[], [`${b}`]]);
  index.close();
});

test('the index reads only what a new version has changed, and forgets what it has dropped', async () => {
  const [kept, dropped, added] = ['kept', 'dropped', 'added'].map(rawBlock) as [
    Block,
    Block,
    Block,
  ];
  const shared = folderBlock({ kept });
  const [first, second] = [folderBlock({ shared, dropped }), folderBlock({ shared, added })];
  const read: string[] = [];
  const index = createBlockIndex(async (cid) => {
    read.push(`${cid}`);
    return [shared, first, second].find((block) => block.cid.equals(cid))?.bytes as Uint8Array;
  });
  const absent = rawBlock('absent').cid;
  for (const { cid } of [first, second]) {
    index.setRoots([`${cid}`]);
    await index.settled(absent, 30_000);
  }
  expect(read).toEqual([first, shared, second].map(({ cid }) => `${cid}`));
  const roots = [kept, dropped, added].map(({ cid }) => index.rootsOf(cid));
  expect(roots).toEqual([[`${second.cid}`], [], [`${second.cid}`]]);
  index.close();
});
