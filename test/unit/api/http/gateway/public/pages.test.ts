/** What a site gets at its own origin: fallbacks, headers, compression, and its settings. */
import { brotliDecompressSync, gunzipSync } from 'node:zlib';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { afterEach, expect, test, vi } from 'vitest';
import { createCompressor } from '#api/http/gateway/compression.ts';
import { nobodysCid } from '../../../../../conformance/content.ts';
import { folderBytes, useGateways } from './gateway.ts';

const gatewayOf = useGateways();
afterEach(() => vi.useRealTimers());
const script = 'console.log("a line");\n'.repeat(100);

async function setUp(files: Record<string, string>, settings = {}) {
  const node = gatewayOf();
  const site = await node.store(files);
  await node.publish('site', site.root, settings);
  vi.setSystemTime((await node.call('GET', '/v1/names/site')).body.updatedAt);
  const get = (path: string, headers = {}) => node.visit(`site.example.org${path}`, headers);
  async function answerTo(path: string, headers = {}): Promise<string> {
    const { statusCode, headers: got, body } = await get(path, headers);
    return `${statusCode} ${got.location ?? body}`;
  }
  const move = async (next: Record<string, string>, more = {}): Promise<void> =>
    node.publish('site', (await node.store(next)).root, more);
  return { ...node, ...site, get, answerTo, move };
}

const pages = {
  'index.html': 'home',
  '404.html': 'lost',
  'about.html': 'about',
  'blog.html': 'blog',
  'blog/post.html': 'post',
};

test.each(['', '/* /:splat.html 200\n/* /404.html 404', '/* /none.html 200'])(
  'a path falls back to its page, and then to the error page, with the rules %j',
  async (_redirects) => {
    const { root, cids, answerTo, get, visit } = await setUp({ ...pages, _redirects });
    for (const [path, wanted] of Object.entries({
      '/about': '200 about',
      '/about/?a': '301 /about?a',
      '/blog': '200 blog',
      '/blog/post': '200 post',
      '/nope': '404 lost',
      '/about.html/below': '404 lost',
    }))
      expect(await answerTo(path), path).toBe(wanted);
    const etag = `"${cids['404.html']}"`;
    expect(await get('/nope', { 'if-none-match': etag })).toMatchObject({
      statusCode: 404,
      headers: { etag, 'content-type': 'text/html' },
    });
    expect((await visit(`${root}.ipfs.example.org/about`)).body).toBe('about');
    expect((await visit('/ipns/site/about')).body).toContain('does not exist');
  },
);

test('rules apply to requests for JSON, but not to those for a block or an archive', async () => {
  const _redirects = 'https://a.example/* /b 301\n/api/items /data.json 200\n/old /new\n/* / 200';
  const { answerTo } = await setUp({ ...pages, 'data.json': '{}', _redirects });
  const axios = { accept: 'application/json, text/plain, */*' };
  expect(await answerTo('/api/items', axios)).toBe('200 {}');
  expect(await answerTo('/old', axios)).toBe('301 /new');
  expect(await answerTo('/app?format=json')).toBe('200 home');
  for (const format of ['raw', 'car', 'tar', 'ipns-record'])
    expect(await answerTo(`/app?format=${format}`)).toMatch(/^404 .*does not exist/);
});

test('the rules in the first 64 KiB work, and the publisher is told of the rest', async () => {
  const _redirects = `/first /a\n${'# filler\n'.repeat(8000)}/last /b\n`;
  const { root, answerTo, call } = await setUp({ ...pages, _redirects });
  expect([await answerTo('/first'), await answerTo('/last')]).toEqual(['301 /a', '404 lost']);
  expect((await call('PUT', `/v1/public/${root}`)).body.warnings).toEqual([
    expect.stringContaining('beyond its first 64 KiB'),
  ]);
  expect((await call('PUT', '/v1/names/site', { cid: nobodysCid(1) })).body.warnings).toEqual([
    expect.stringContaining('is not checked for secrets'),
  ]);
});

const _headers = `/*
  Content-Security-Policy: default-src 'self'
  Set-Cookie: a=1
  Set-Cookie: b=2
  Set-Cookie: c=3; Domain=example.org
  Vary: Origin
/assets/*
  Cache-Control: max-age=31536000, immutable
  Content-Type: text/x-own
  Content-Length: 1`;

test("_headers applies on a site's own origin, and never to its sandbox", async () => {
  const { root, cids, get, visit } = await setUp({ ...pages, 'assets/a.js': 'abc', _headers });
  const { headers, body } = await get('/assets/a.js');
  const own = {
    'content-security-policy': "default-src 'self'",
    'set-cookie': ['a=1', 'b=2'],
    'cache-control': 'max-age=31536000, immutable',
    vary: 'Accept, Accept-Encoding, Origin',
  };
  expect({ ...headers, body }).toMatchObject({ ...own, 'content-type': 'text/x-own', body: 'abc' });
  const again = await get('/assets/a.js', { 'if-none-match': headers.etag });
  expect(again).toMatchObject({ statusCode: 304, headers: own });
  // A missing file may come with the next version.
  expect((await get('/assets/b.js')).headers).toMatchObject({
    'cache-control': 'public, max-age=0, s-maxage=10',
    'content-type': 'text/html',
  });
  for (const url of ['/ipns/site/', `/ipfs/${root}/`, 'site.example.org/?format=raw'])
    expect((await visit(url)).headers['set-cookie'], url).toBeUndefined();
  const made = CID.createV1(0x70, identity.digest(folderBytes({ _headers: cids._headers ?? '' })));
  expect((await visit(`/ipfs/${made}/`)).headers['content-security-policy']).toMatch(/^sandbox;/);
});

test('text is compressed as the visitor accepts it, and a range never is', async () => {
  const { get, visit } = await setUp({ 'a.js': script, 'b.js': 'short', 'c.png': script });
  const browser = { 'accept-encoding': 'gzip, deflate, br, zstd' };
  const brotli = await get('/a.js', browser);
  expect(`${brotliDecompressSync(brotli.rawPayload)}`).toBe(script);
  const { etag } = brotli.headers;
  expect(brotli.headers).toMatchObject({
    'content-encoding': 'br',
    'content-length': `${brotli.rawPayload.length}`,
    'content-type': 'text/javascript; charset=utf-8',
    etag: expect.stringMatching(/^W\//),
  });
  const head = await visit('site.example.org/a.js', browser, 'HEAD');
  expect(head.headers['content-length']).toBe(brotli.headers['content-length']);
  expect((await get('/a.js', { ...browser, 'if-none-match': etag })).statusCode).toBe(304);
  const gzipped = await get('/a.js', { 'accept-encoding': 'br;q=0, *' });
  expect(`${gunzipSync(gzipped.rawPayload)}`).toBe(script);
  for (const [path, headers, body] of [
    ['/a.js', { ...browser, range: 'bytes=0-6' }, 'console'],
    ['/a.js', { ...browser, range: 'bytes=0-6', 'if-range': etag }, script],
    ['/a.js', { 'accept-encoding': 'identity, gzip;q=0' }, script],
    ['/a.js', {}, script],
    ['/a.js?format=raw', browser, script],
    ['/b.js', browser, 'short'],
    ['/c.png', browser, script],
  ] as const) {
    const answer = await get(path, headers);
    expect([answer.body, answer.headers['content-encoding']], path).toEqual([body, undefined]);
  }
});

test('a file is compressed once, and the cache and the queue are bounded', async () => {
  const compress = createCompressor({ cacheBytes: 800, waitingBytes: 2 * script.length });
  const reads: number[] = [];
  const ask = (n: number) => {
    async function* read(): AsyncGenerator<Uint8Array> {
      reads.push(n);
      yield Buffer.from(script);
    }
    return compress({ cid: CID.parse(nobodysCid(n)), size: script.length, read }, 'br');
  };
  const atOnce = await Promise.all([1, 1, 2, 3].map(ask));
  expect(atOnce.map((result) => result !== null)).toEqual([true, true, true, false]);
  for (const n of [1, 2, 3, 1]) await ask(n);
  expect(reads).toEqual([1, 2, 3, 1]);
});

test('without listings a site gives only its files, at no address more', async () => {
  const files = { ...pages, 'files/unlinked.txt': 'unlinked' };
  const { root, cids, answerTo, visit, statusOf, publish } = await setUp(files);
  const revealing = [
    'site.example.org/files/',
    '/ipns/site/files/',
    ...['tar', 'car', 'raw'].map((format) => `site.example.org/?format=${format}`),
    '/ipns/site/files?format=car',
    `/ipfs/${root}/?format=tar`,
    `${cids.files}.ipfs.example.org/`,
  ];
  const statuses = () => Promise.all(revealing.map(statusOf));
  expect(new Set(await statuses())).toEqual(new Set([200]));
  await publish('site', root, { listing: false });
  expect(await statuses()).toEqual([404, 404, 403, 403, 403, 403, 404, 404]);
  expect((await visit('site.example.org/', { accept: 'application/x-tar' })).statusCode).toBe(403);
  const paths = ['/', '/files/unlinked.txt', '/files/', '/blog'];
  const answers = await Promise.all(paths.map((path) => answerTo(path)));
  expect(answers).toEqual(['200 home', '200 unlinked', '404 lost', '200 blog']);
});

const hour = { previousFilesMs: 3_600_000 };
const first = { 'index.html': 'one', 'old/1.js': 'old', 'moved.js': 'old' };

test("a name may serve its previous version's files, but nothing else of it", async () => {
  const { root, cids, answerTo, statusOf, move } = await setUp(first, hour);
  await move({ 'index.html': 'two', '2.js': 'two', _redirects: '/moved.js /2.js\n/* / 200' });
  const paths = ['/', '/old/1.js', '/moved.js', '/old/'];
  const answers = await Promise.all(paths.map((path) => answerTo(path)));
  expect(answers).toEqual(['200 two', '200 old', '301 /2.js', '200 two']);
  const closed = [`/ipfs/${root}/`, `/ipfs/${cids['old/1.js']}`, 'site.example.org/old?format=tar'];
  expect(await Promise.all(closed.map(statusOf))).toEqual([404, 404, 404]);
  await move({ 'index.html': 'three' });
  expect([await answerTo('/2.js'), await statusOf('site.example.org/old/1.js')]).toEqual([
    '200 two',
    404,
  ]);
});

type Site = Awaited<ReturnType<typeof setUp>>;
const second = { 'index.html': 'two' };
const stories: Record<string, (site: Site) => Promise<unknown>> = {
  'by default': ({ move }) => move(second),
  'if the option comes after the move': async ({ move }) => {
    await move(second);
    await move(second, hour);
  },
  'if it was never public': async ({ root, call, move }) => {
    await call('PUT', '/v1/names/site', { cid: root, public: false });
    await move(second, hour);
  },
  'once the option is turned off': async ({ move }) => {
    await move(second, hour);
    await move(second, { previousFilesMs: 0 });
  },
  'once the time is over': async ({ move, answerTo }) => {
    await move(second, hour);
    expect(await answerTo('/old/1.js')).toBe('200 old');
    vi.setSystemTime(Date.now() + hour.previousFilesMs + 60_000);
  },
  'after a rollback from it': async ({ move, call }) => {
    await move(second, hour);
    await move(first);
    await call('POST', '/v1/names/site/rollback');
  },
};
test.each(Object.entries(stories))('an earlier version is private %s', async (_when, story) => {
  const site = await setUp(first);
  await story(site);
  expect(await site.answerTo('/')).toBe('200 two');
  expect(await site.answerTo('/old/1.js')).toMatch(/^404/);
  expect(await previousShown(site)).toEqual([null, null]);
});

async function previousShown({ call }: Site): Promise<unknown[]> {
  const listed = await call('GET', '/v1/public');
  const history = await call('GET', '/v1/names/site/history');
  return [listed.body.names[0]?.previous, history.body.previous];
}

test('the list of what is public and the history show a version whose files are served', async () => {
  const site = await setUp(first, hour);
  await site.move(second);
  const { cid, updatedAt } = (await site.call('GET', '/v1/names/site')).body;
  const until = new Date(Date.parse(updatedAt) + hour.previousFilesMs).toISOString();
  const previous = { cid: site.root, until };
  expect(await previousShown(site)).toEqual([previous, previous]);
  await site.call('PUT', '/v1/names/site', { cid, public: false });
  expect(await previousShown(site)).toEqual([undefined, null]);
});

test("a page's query is its own, also where the gateway has a parameter of that name", async () => {
  const _redirects = '/app/* /index.html 200';
  const { root, get, visit, statusOf } = await setUp({ ...pages, 'a.txt': '<p>', _redirects });
  const twice = ['format=a&format=b', 'filename=a&filename=b', 'download=1&download=2'];
  for (const query of ['filename=a.pdf', 'download=true', 'dag-scope=mine', ...twice])
    for (const path of ['/', '/about', '/app/viewer']) {
      const { statusCode, headers } = await get(`${path}?${query}`);
      const got = [statusCode, headers['content-type'], headers['content-disposition']];
      expect(got, `${path}?${query}`).toEqual([200, 'text/html', undefined]);
    }
  expect((await get('/a.txt?filename=b.html&download=true')).headers).toMatchObject({
    'content-type': 'text/plain; charset=utf-8',
    'content-disposition': expect.stringContaining('attachment; filename="b.html"'),
  });
  const byCid = await visit(`${root}.ipfs.example.org/a.txt?filename=b.html`);
  expect(byCid.headers['content-type']).toBe('text/html');
  const refused = ['site.example.org/?format=car&dag-scope=mine', '/ipns/site/?dag-scope=mine'];
  expect(await Promise.all(refused.map(statusOf))).toEqual([400, 400]);
});

test('too many domains are refused with the limit', async () => {
  const { root, call } = await setUp(pages);
  const domain = Array.from({ length: 21 }, (_, at) => `d${at}.example`);
  const { status, body } = await call('PUT', '/v1/names/site', { cid: root, domain });
  expect([status, body.detail]).toEqual([400, expect.stringContaining('at most 20 items')]);
});
