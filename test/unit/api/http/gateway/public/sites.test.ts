/** The origins of public sites, their `_redirects`, their headers, and the router. */
import { buffer } from 'node:stream/consumers';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { expect, test } from 'vitest';
import { tarOf } from '#api/http/gateway/archives.ts';
import { createReadMemory } from '#content/ipld/read-memory.ts';
import { folderBytes, useGateways } from './gateway.ts';

const gatewayOf = useGateways();
const rules = `# a comment
/old/:year/:slug  /new/:slug?year=:year  302
/away  https://example.net/
/here.txt  /index.html  200
/gone  /410.html  410
/app/*  /index.html  200\r
/files/*  /docs/:splat  200
`;

async function setUp(options = {}) {
  const node = gatewayOf(options);
  const site = await node.store({
    'index.html': 'home',
    '410.html': 'gone',
    'here.txt': 'here',
    'docs/ü ?.txt': 'odd',
    _redirects: rules,
  });
  await node.publish('site', site.root, { domain: 'www.example.com' });
  return { ...node, ...site };
}

test('a site with an origin of its own is not sandboxed, and one on a shared origin is', async () => {
  const { root, visit } = await setUp();
  for (const host of ['site.example.org', 'WWW.example.com.:8443', `${root}.ipfs.example.org`]) {
    const { body, headers } = await visit(`${host}/`);
    expect([body, headers['content-security-policy']], host).toEqual(['home', undefined]);
  }
  for (const path of ['/ipns/site/', '/ipns/www.example.com/', `/ipfs/${root}/`]) {
    const { body, headers } = await visit(path);
    expect([body, headers['access-control-allow-origin']], path).toEqual(['home', '*']);
    expect(headers['content-security-policy']).toMatch(/^sandbox (?!.*allow-same-origin)/);
  }
  // Another site's pages would otherwise run in this origin.
  expect((await visit(`site.example.org/ipfs/${root}/`)).statusCode).toBe(404);
});

test('paths on the domain lead to the subdomains, except for verifying clients', async () => {
  const { root, visit, statusOf } = await setUp();
  const locationOf = async (url: string) => (await visit(url)).headers.location;
  expect(await locationOf(`example.org:8080/ipfs/${root}/a%20b?c`)).toBe(
    `http://${root}.ipfs.example.org:8080/a%20b?c`,
  );
  expect(await locationOf('example.org/ipns/site')).toBe('http://site.example.org/');
  expect(await locationOf('site.example.org//docs?a')).toBe('/docs/?a');
  expect(await statusOf(`example.org/ipfs/${root}?format=raw`)).toBe(200);
});

test('a CID inside a site stays at its path, because its subdomain gets no certificate', async () => {
  const { cids, visit, statusOf } = await setUp();
  const inner = cids['here.txt'];
  expect(await statusOf(`/ask?domain=${inner}.ipfs.example.org`)).toBe(404);
  const { body, headers } = await visit(`example.org/ipfs/${inner}`);
  expect(body).toBe('here');
  expect(headers['content-security-policy']).toMatch(/^sandbox /);
});

test('a CID is cached for good, a name is checked again, and an error is not kept', async () => {
  const { root, visit, store, publish } = await setUp();
  expect((await visit(`/ipfs/${root}/here.txt`)).headers['cache-control']).toMatch(
    /^public.*immut/,
  );
  expect((await visit(`/ipfs/${root}/none`)).headers['cache-control']).toBe('no-store');
  const { headers } = await visit('site.example.org/here.txt');
  expect(headers['cache-control']).toBe('public, max-age=0, s-maxage=10');
  const again = () => visit('site.example.org/here.txt', { 'if-none-match': headers.etag });
  expect((await again()).statusCode).toBe(304);
  await publish('site', (await store({ 'here.txt': 'new' })).root);
  expect((await again()).body).toBe('new');
});

test('a domain belongs to one name at a time', async () => {
  const { root, call, publish, statusOf } = await setUp();
  const taken = await call('PUT', '/v1/names/other', { cid: root, domain: 'www.example.com' });
  expect([taken.status, taken.body.detail]).toEqual([409, expect.stringContaining('name site')]);
  for (const domain of ['nodot', 'a.com:80', '10.0.0.1', 'a.com/b', 'a b.com', ['a.com', 'b']])
    expect((await call('PUT', '/v1/names/other', { cid: root, domain })).status).toBe(400);
  await call('DELETE', '/v1/names/site');
  expect(await statusOf('www.example.com/')).toBe(404);
  await publish('other', root, { domain: 'www.example.com' });
  expect(await statusOf('www.example.com/')).toBe(200);
});

test('_redirects answers the paths that a site lacks, on its own origin only', async () => {
  const { root, visit, statusOf } = await setUp();
  const answers = {
    '/old/2020/a%20b/?x=1': [302, '/new/a%20b?year=2020&x=1'],
    '/away': [301, 'https://example.net/'],
    '/here.txt': [200, 'here'],
    '/gone': [410, 'gone'],
    '/app/users/7': [200, 'home'],
    '/files/%C3%BC%20%3F.txt': [200, 'odd'],
    '/old/2020': [404, `${root}/old/2020 does not exist\n`],
  };
  for (const [path, wanted] of Object.entries(answers)) {
    const { statusCode, headers, body } = await visit(`site.example.org${path}`);
    expect([statusCode, headers.location ?? body], path).toEqual(wanted);
  }
  expect(await statusOf(`/ipfs/${root}/app/users/7`)).toBe(404);
});

const twoRules = '/a /b\n/old /new#top 302\n';
test.each([
  ['a forced status', Buffer.from(twoRules.replace('302', '302!'))],
  ['comments after the rules', Buffer.from(twoRules.replaceAll('\n', '\t# a b c\n'))],
  ['a comment in Latin-1', Buffer.from(`# Grüße\n${twoRules}`, 'latin1')],
  ['a byte order mark and CRLF', Buffer.from(`\ufeff${twoRules.replaceAll('\n', '\r\n')}`)],
  ['CR alone', Buffer.from(twoRules.replaceAll('\n', '\r'))],
  ['UTF-16LE', Buffer.from(`\ufeff${twoRules}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\ufeff${twoRules}`, 'utf16le').swap16()],
])('_redirects may have %s', async (_what, bytes) => {
  const { put, publish, visit } = gatewayOf();
  await publish('site', await put(0x70, folderBytes({ _redirects: await put(0x55, bytes) })));
  const { statusCode, headers } = await visit('site.example.org/old');
  expect([statusCode, headers.location]).toEqual([302, '/new#top']);
});

test.each(['..', 'a/b', ''])('an archive takes no entry named %j', async (name) => {
  const { put, blocks } = gatewayOf();
  const root = await put(0x70, folderBytes({ [name]: await put(0x55, Buffer.from('x')) }));
  const load = async (cid: object) => blocks.get(`${cid}`) ?? new Uint8Array();
  await expect(buffer(tarOf(root, load, createReadMemory().share()))).rejects.toThrow('an entry');
});

test('the router names the address that the client used, which only a proxy may change', async () => {
  const forwarded = { 'x-forwarded-proto': 'https', 'x-forwarded-host': 'cdn.example.net' };
  for (const [proxies, address] of [
    [[], '/ip4/192.0.2.1/tcp/8080/http'],
    [['127.0.0.0/8'], '/dns/cdn.example.net/tcp/443/https'],
  ] as const) {
    const { cids, visit } = await setUp({ proxies });
    const answer = await visit(`/routing/v1/providers/${cids['here.txt']}`, forwarded);
    expect(answer.json().Providers).toMatchObject([{ Schema: 'peer', Addrs: [address] }]);
  }
});

test('further domains redirect to the first, and belong to one name too', async () => {
  const { root, call, visit, publish, statusOf, rows } = await setUp();
  const domain = ['WWW.Example.com.', 'bücher.example', 'my-shop.example.com', 'www.example.com'];
  const { body } = await call('PUT', '/v1/names/site', { cid: root, domain });
  expect(body).toMatchObject({
    domain: 'www.example.com',
    domains: ['www.example.com', 'xn--bcher-kva.example', 'my-shop.example.com'],
  });
  const { statusCode, headers } = await visit('xn--bcher-kva.example:8443//a%20b?c=d');
  expect([statusCode, headers.location]).toEqual([301, 'http://www.example.com:8443//a%20b?c=d']);
  for (const label of ['www-example-com', 'my--shop-example-com'])
    expect((await visit(`${label}.ipns.example.org/`)).body).toBe('home');
  for (const taken of ['my-shop.example.com', ['new.example', 'my-shop.example.com']])
    expect((await call('PUT', '/v1/names/other', { cid: root, domain: taken })).status).toBe(409);

  await publish('site', root, { domain: ['my-shop.example.com', 'www.example.com'] });
  const hosts = ['my-shop.example.com/', 'www.example.com/', 'xn--bcher-kva.example/'];
  expect(await Promise.all(hosts.map(statusOf))).toEqual([200, 301, 404]);
  await call('DELETE', '/v1/names/site');
  expect(rows().filter((row) => row.includes('example'))).toEqual([]);
});

test('a proxy learns which hosts are ours', async () => {
  const { root, cids, store, set, publish, statusOf } = await setUp();
  await publish('site', root, { domain: ['www.example.com', 'example.com'] });
  const draft = (await store({ a: 'draft' })).root;
  await set('draft', draft);
  const ours = ['www.example.com', 'EXAMPLE.com.', 'example.org', 'site.example.org'];
  for (const host of [...ours, 'www-example-com.ipns.example.org', `${root}.ipfs.example.org`])
    expect(await statusOf(`/ask?domain=${host}`), host).toBe(200);
  const others = ['site', 'a.example.com', 'draft.example.org', 'a.site.example.org', '10.0.0.1'];
  const byCid = [draft, cids['here.txt'], 'bafkqaaa'].map((cid) => `${cid}.ipfs.example.org`);
  for (const host of [...others, ...byCid])
    expect(await statusOf(`/ask?domain=${host}`), host).toBe(404);
  expect(await statusOf('/ask')).toBe(400);
});

test('a CID that is too long for a DNS label is refused there, and served by its path', async () => {
  const { statusOf } = gatewayOf();
  const cid = CID.createV1(0x55, identity.digest(Buffer.alloc(40, 'a')));
  const urls = [`${cid}.ipfs.example.org/`, `example.org/ipfs/${cid}`];
  expect(await Promise.all(urls.map(statusOf))).toEqual([400, 200]);
});

test('the router filters its provider', async () => {
  const { root, visit } = await setUp();
  for (const [query, count] of Object.entries({
    'filter-addrs=HTTP,webtransport': 1,
    'filter-addrs=!quic-v1': 1,
    'filter-addrs=&filter-protocols=': 1,
    'filter-protocols=unknown,transport-ipfs-gateway-http': 1,
    'filter-addrs=https,unknown': 0,
    'filter-addrs=tcp,!ip4': 0,
    'filter-protocols=transport-bitswap': 0,
  })) {
    const answer = await visit(`/routing/v1/providers/${root}?${query}`);
    expect(answer.json().Providers, query).toHaveLength(count);
  }
});

test('the router has the status codes of its spec', async () => {
  const { root, visit } = await setUp();
  const key = 'k51qzi5uqu5dhlbegona8wfyei6jnjuhrulz3t8femxtfmak9134qpqncw3poc';
  for (const [path, accept, status, type] of [
    [`providers/${root}`, 'application/x-ndjson', 200, 'application/x-ndjson'],
    [`providers/${root}`, 'text/html', 406, 'text/plain'],
    ['providers/nonsense', '', 422, 'text/plain'],
    [`peers/${key}`, '', 200, 'application/json'],
    ['peers/nonsense', '', 422, 'text/plain'],
    [`ipns/${key}`, 'application/vnd.ipfs.ipns-record', 200, 'text/plain'],
    [`ipns/${key}`, 'application/json', 406, 'text/plain'],
    ['ipns/nonsense', '', 400, 'text/plain'],
    [`dht/closest/peers/${key}`, '', 501, 'text/plain'],
    ['other/path', '', 400, 'text/plain'],
  ] as const) {
    const { statusCode, headers } = await visit(`/routing/v1/${path}`, { accept });
    expect([statusCode, headers['content-type']], path).toEqual([
      status,
      expect.stringContaining(type),
    ]);
  }
  const { statusCode, headers } = await visit(`/routing/v1/ipns/${key}`, {}, 'PUT');
  expect(statusCode).toBe(501);
  expect(headers['access-control-expose-headers']).toContain('X-Stream-Output');
});

test('?uri= leads to a path of this gateway, and nowhere else', async () => {
  const { visit } = await setUp();
  async function answerTo(uri: string) {
    const { statusCode, headers } = await visit(`/ipfs/?uri=${encodeURIComponent(uri)}`);
    return statusCode === 301 ? headers.location : statusCode;
  }
  expect(await answerTo('ipfs://QmCase/ü b?filename=a#c')).toBe(
    '/ipfs/QmCase/%C3%BC%20b?filename=a#c',
  );
  expect(await answerTo('ipns://site/../../a\\b')).toBe('/ipns/site/a%5Cb');
  for (const uri of ['https://example.net/', '//example.net', 'ipfs://../a', 'ipfs:///a'])
    expect(await answerTo(uri), uri).toBe(400);
  expect((await visit('site.example.org/?uri=ipns://other')).body).toBe('home');
});
