/** Both gateways answer as kubo's does for the same CAR: the same status, headers and bytes. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import tar from 'tar-stream';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nobodysCid } from '../conformance/content.ts';
import { createCluster, freePorts } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { type ForeignKubo, startKubo } from './foreign-daemons.ts';
import { gatewayFixture } from './gateway-fixture.ts';

const { car, root, site, sharded, old, special, inline, json, cbor, dagJson, dagCbor } =
  await gatewayFixture();
const [publicPort = 0, kuboPort = 0] = await freePorts(2);
const gateway = { port: publicPort, host: '127.0.0.1', domain: 'localhost' };
const cluster = await createCluster({ names: ['master-1'], configOf: () => ({ gateway }) });
const { url, data } = cluster.node('master-1');
let kubo: ForeignKubo | undefined;

beforeAll(async () => {
  const file = join(cluster.dir, 'all.car');
  writeFileSync(file, car);
  cluster.startAll();
  const localhost = { Paths: ['/ipfs'], UseSubdomains: true, DeserializedResponses: true };
  const config = { Gateway: { PublicGateways: { localhost }, DeprecatedXIpfsPath: true } };
  kubo = await startKubo(join(cluster.dir, 'kubo'), { gatewayPort: kuboPort, config });
  await Promise.all([kubo.ipfs('dag', 'import', file), cluster.leader()]);
  const words = ['add', '--car', file, '--min', '1', '--public', '--data', data];
  expect(await runCommand(cluster.program, words)).toMatchObject({ exit: 0 });
});
afterAll(async () => {
  await kubo?.end();
  await cluster.stop();
});

type Headers = Readonly<Record<string, string>>;
const compared = [
  ...['content-type', 'content-length', 'content-range', 'content-disposition', 'content-location'],
  ...['accept-ranges', 'etag', 'cache-control', 'x-ipfs-path', 'x-ipfs-roots'],
];

/** Times and modes differ, since kubo gives the time of the request. */
async function entriesOf(archive: Buffer): Promise<unknown[]> {
  const extract = tar.extract();
  extract.end(archive);
  const entries: unknown[] = [];
  for await (const entry of extract) {
    const { name, type, linkname } = entry.header;
    const bytes = await buffer(entry as AsyncIterable<Uint8Array>);
    entries.push([name.replace(/\/$/, ''), type, linkname, bytes.toString('base64')]);
  }
  return entries.sort();
}

interface Asked {
  readonly target: string;
  readonly headers: Headers;
  readonly method: string;
}

/** kubo gives a path beyond ASCII only as `Ipfs-Uri`. */
const pathOfKubo = ({ headers }: IncomingMessage) =>
  headers['x-ipfs-path'] ??
  decodeURIComponent(String(headers['ipfs-uri'])).replace('ipfs://', '/ipfs/');

/** What must be equal in an answer. */
async function answerOf(port: number, { target, headers, method }: Asked) {
  const at = target.indexOf('/');
  const host = target.slice(0, at) || '127.0.0.1';
  const how = { host: '127.0.0.1', port, path: target.slice(at), method };
  const asked = request({ ...how, headers: { host, ...headers } }).end();
  const [response] = (await once(asked, 'response')) as [IncomingMessage];
  const body = await buffer(response);
  const { statusCode: status = 0, headers: got } = response;
  if (status === 304) return { status };
  if (status >= 300 && status !== 410) return { status, location: got.location };
  const type = got['content-type'] ?? '';
  if (/^"D(ir|ag)Index/.test(got.etag ?? '') || status === 410) return { status, type };
  const kept = Object.fromEntries(compared.map((name) => [name, got[name]]));
  kept['x-ipfs-path'] =
    port === kuboPort ? pathOfKubo(response) : decodeURIComponent(String(got['x-ipfs-path']));
  kept['cache-control'] = got['cache-control']?.replace('private', 'public');
  // The tag of a CAR is opaque, and kubo gives short streams a length.
  if (/car|tar/.test(type)) kept['content-length'] = undefined;
  if (type.includes('.car')) kept.etag = got.etag?.slice(0, 2);
  const isArchive = type.includes('x-tar') && method === 'GET';
  return { status, ...kept, body: isArchive ? await entriesOf(body) : body.toString('base64') };
}

const accept = (type: string): Headers => ({ accept: `application/${type}` });
const formats = ['raw', 'car', 'json', 'cbor', 'dag-json', 'dag-cbor'];
const large = `${site}/large.bin`;
const paths: (string | [path: string, headers: Headers])[] = [
  ...[
    '',
    '/',
    '/hello.txt',
    '/data.json',
    '/style.css',
    '/empty.txt',
    '/none',
    '/hello.txt/below',
  ].map((path) => site + path),
  ...['/%C4%85', '/%C4%85/', '/%C4%85/%C4%99%20%25%3F.txt', '/app/route'].map(
    (path) => site + path,
  ),
  ...['filename=a.txt', 'filename=%C4%85.txt&download=true', 'format=other', 'format=tar'].map(
    (query) => `${site}/hello.txt?${query}`,
  ),
  ...['0-9', '250-600', '-10', '990-', '990-2000', '1000-'].map((range): [string, Headers] => [
    `${large}?filename=a.txt`,
    { range: `bytes=${range}` },
  ]),
  [`${site}?format=raw`, { range: 'bytes=1-5' }],
  [`${site}/hello.txt`, { 'if-none-match': '*' }],
  [`${site}/`, { 'if-none-match': `"other", W/"${site}"` }],
  ...[`${site}/hello.txt`, nobodysCid(1)].map((path): [string, Headers] => [
    path,
    { 'cache-control': 'only-if-cached' },
  ]),
  [`${site}`, { 'service-worker': 'script' }],
  ...[`${sharded}/`, `${sharded}/7.txt`, `${sharded}/none`, `${old}/`, `${old}/a.bin?format=raw`],
  ...[`${special}/link`, `${special}/inline`, `${inline}`, 'bafkqaaa?format=raw', 'nocid'],
  ...[site, sharded, special, old].map((cid) => `${cid}?format=tar`),
  ...[`${site}/hello.txt`, json, cbor, dagJson, dagCbor].flatMap((path) => [
    `${path}`,
    ...formats.map((format) => `${path}?format=${format}`),
  ]),
  ...[
    'vnd.ipld.raw',
    'vnd.ipld.dag-cbor',
    'vnd.ipld.dag-json',
    'cbor',
    'json',
    'vnd.ipld.other',
  ].map((type): [string, Headers] => [`${dagCbor}`, accept(type)]),
  [`${site}/data.json`, accept('json')],
  [`${site}?format=raw`, accept('vnd.ipld.car')],
  [`${dagCbor}`, { accept: 'text/html' }],
  [`${dagCbor}/`, { accept: 'text/html' }],
  ...['inner', 'inner/number', 'none', 'cbor', 'inner/dagJson/inner/json', 'inner?format=raw'].map(
    (path) => `${dagCbor}/${path}`,
  ),
  `${root}/site/hello.txt`,
  ...[
    site,
    large,
    sharded,
    `${sharded}/7.txt`,
    `${old}/a.bin`,
    special,
    `${dagCbor}/inner/dagJson`,
  ].flatMap((path) =>
    ['all', 'entity', 'block'].map((scope) => `${path}?format=car&dag-scope=${scope}`),
  ),
  ...['0:0', '250:600', '-10:*', '300:-300', '0:*', '900:5000'].map(
    (bytes) => `${large}?format=car&dag-scope=entity&entity-bytes=${bytes}`,
  ),
  ...['', '; dups=y', '; version=1; order=unk; dups=n', '; version=2', '; dups=maybe'].map(
    (more): [string, Headers] => [`${site}/repeated.bin`, accept(`vnd.ipld.car${more}`)],
  ),
  `${site}/repeated.bin?format=car&car-dups=y&filename=a.car`,
];

async function compare(port: number, target: string, headers: Headers = {}, method = 'GET') {
  const asked = { target, headers, method };
  const wanted = await answerOf(kuboPort, asked);
  const what = `${method} ${target} ${JSON.stringify(headers)}`;
  const token = port !== publicPort && { authorization: `Bearer ${cluster.token('master-1')}` };
  expect
    .soft(await answerOf(port, { ...asked, headers: { ...headers, ...token } }), what)
    .toEqual(wanted);
}

test('the public gateway answers paths as kubo does', async () => {
  for (const one of paths) {
    const [path, headers] = typeof one === 'string' ? [one, {}] : one;
    await compare(publicPort, `/ipfs/${path}`, headers);
  }
  for (const path of [`${site}/`, `${site}/hello.txt`, `${site}?format=raw`, `${dagJson}`])
    await compare(publicPort, `/ipfs/${path}`, {}, 'HEAD');
});

test('the gateway of the HTTP port answers paths as kubo does', async () => {
  for (const one of paths) {
    const [path, headers] = typeof one === 'string' ? [one, {}] : one;
    await compare(Number(new URL(url).port), `/ipfs/${path}`, headers);
  }
});

test('subdomains and _redirects work as in kubo', async () => {
  // Only a public root is redirected, because only its subdomain gets a certificate.
  for (const cid of [site, old]) {
    const words = ['pin', 'add', `${cid}`, '--min', '1', '--public', '--data', data];
    expect(await runCommand(cluster.program, words)).toMatchObject({ exit: 0 });
  }
  for (const path of [`${site}/hello.txt?a=1`, `${old}/`])
    await compare(publicPort, `localhost/ipfs/${path}`);
  for (const path of ['/', '/hello.txt', '/%C4%85', '/old/a?b=c', '/moved', '/gone', '/none'])
    await compare(publicPort, `${site}.ipfs.localhost${path}`);
});
