/** The gateway, on blocks in memory: what it serves, in which form, and what it never fetches. */
import { Readable } from 'node:stream';
import { CarReader } from '@ipld/car/reader';
import { importer } from 'ipfs-unixfs-importer';
import { fixedSize } from 'ipfs-unixfs-importer/chunker';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import { createPageGrants } from '#api/http/gateway/page-grants.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import { AgentError } from '#base/error.ts';
import { cidText } from '#content/ipld/cid-text.ts';
import { bytesOf, nobodysCid } from '../../../../conformance/content.ts';
import { openPorts } from '../open-ports.ts';
import { createTestAgent, token } from '../test-agent.ts';

const portOf = openPorts();
const hostile = '"><script>alert(1)<x> & 100%';
const large = bytesOf(1, 1000);
const files = {
  'site/index.html': '<h1>home</h1>',
  'site/app.js': 'run()',
  [hostile]: 'text',
  'code.ts': 'let a;',
  page: '<!DOCTYPE html><p>',
  picture: Buffer.from(
    '89504e470d0a1a0a0000000d49484452000000010000000108060000001f15c4890000000a49444154',
    'hex',
  ),
  'large.bin': large,
};

async function setUp(shardSplitThresholdBytes = 100_000) {
  const blocks = new Map<string, Uint8Array>();
  const put = async (cid: CID, block: Uint8Array) => blocks.set(cidText(cid), block) && cid;
  const source = Object.entries(files).map(([path, text]) => ({
    path,
    content: Buffer.from(text),
  }));
  const options = {
    chunker: fixedSize({ chunkSize: 100 }),
    wrapWithDirectory: true,
    shardSplitThresholdBytes,
  };
  const cids = new Map<string | undefined, string>();
  for await (const made of importer(source, { put } as Parameters<typeof importer>[1], options))
    cids.set(made.path, cidText(made.cid));
  const root = cids.get('') ?? '';
  const { agent, port } = portOf();
  const pinned = new Set([root]);
  const fetched: string[] = [];
  agent.query = async (_name, args) => {
    const value = pinned.has((args as { cid: string }).cid) ? {} : null;
    return { value: value as never, appliedIndex: 1, staleMs: 0 };
  };
  agent.reads.block = async (where) => {
    if (where.root === null) throw new AgentError('not-found', 'this node holds nothing');
    fetched.push(where.cid);
    return blocks.get(where.cid) ?? Promise.reject(new AgentError('unavailable', 'nobody has it'));
  };
  const inject = (url: string, headers = {}) => port.server.inject({ url, headers });
  const get = (path: string, headers = {}) => port.server.inject({ url: `/ipfs/${path}`, headers });
  const carOf = async (path: string): Promise<string[]> => {
    const car = await CarReader.fromBytes((await get(path)).rawPayload);
    return (await Readable.from(car.cids()).toArray()).map(String);
  };
  return { root, cids, blocks, pinned, fetched, get, inject, carOf };
}

test.each([
  ['site/', 'text/html'],
  ['site/app.js', 'text/javascript; charset=utf-8'],
  ['code.ts', 'text/plain; charset=utf-8'],
  ['page', 'text/html'],
  ['picture', 'image/png'],
  ['large.bin', 'application/octet-stream'],
  ['page?filename=a.csv', 'text/csv; charset=utf-8'],
])('%s is served as %s, in a sandbox that no other origin may read', async (path, type) => {
  const { root, get } = await setUp();
  const { statusCode, headers } = await get(`${root}/${path}`);
  expect([statusCode, headers['content-type']]).toEqual([200, type]);
  expect(headers['content-security-policy']).toMatch(/^sandbox (?!.*allow-same-origin)/);
  expect(headers['access-control-allow-origin']).toBeUndefined();
});

test('a range reads only its blocks, and a cached file reads none', async () => {
  const { root, cids, get, fetched } = await setUp();
  const etag = `"${cids.get('large.bin')}"`;
  expect((await get(`${root}/large.bin`, { 'if-none-match': `"a", W/${etag}` })).statusCode).toBe(
    304,
  );
  const pathBlocks = new Set(fetched).size;
  const part = await get(`${root}/large.bin`, { range: 'bytes=150-249' });
  expect(part.headers).toMatchObject({ etag, 'content-range': 'bytes 150-249/1000' });
  expect(part.rawPayload.equals(large.subarray(150, 250))).toBe(true);
  expect([pathBlocks, new Set(fetched).size]).toEqual([2, 4]);
  expect((await get(`${root}/large.bin`, { range: 'bytes=1000-' })).statusCode).toBe(416);
});

test.each([100_000, 1])(
  'names in a listing stay text and lead to their files (%i)',
  async (threshold) => {
    const { root, get } = await setUp(threshold);
    expect((await get(`${root}/site?a=1`)).headers.location).toBe(`/ipfs/${root}/site/?a=1`);
    const { body } = await get(`${root}/`);
    expect(body).not.toContain('<script');
    const link = /href="\.\/([^"]*script[^"]*)"/.exec(body)?.[1];
    expect((await get(`${root}/${link}`)).body).toBe('text');
    for (const path of ['missing', 'page/below'])
      expect((await get(`${root}/${path}`)).statusCode).toBe(404);
  },
);

test('a CAR holds the path, then the blocks of its scope', async () => {
  const { root, cids, blocks, get, carOf } = await setUp();
  const path = [root, cids.get('large.bin')];
  const file = await carOf(`${root}/large.bin?format=car&dag-scope=entity`);
  expect([file.slice(0, 2), file.length]).toEqual([path, 12]);
  expect(await carOf(`${root}/large.bin?format=car&dag-scope=block`)).toEqual(path);
  expect(await carOf(`${root}/large.bin?format=car&entity-bytes=100:200`)).toEqual([
    ...path,
    file[3],
    file[4],
  ]);
  expect(await carOf(`${root}/large.bin?format=car&entity-bytes=-1:*`)).toEqual([
    ...path,
    file[11],
  ]);
  expect(await carOf(`${root}?format=car&dag-scope=entity`)).toEqual([root]);
  expect((await carOf(`${root}?format=car`)).sort()).toEqual([...blocks.keys()].sort());
  for (const query of [
    'format=car&car-version=2',
    'format=car&dag-scope=some',
    'format=car&entity-bytes=9:1',
  ])
    expect((await get(`${root}?${query}`)).statusCode).toBe(400);
});

test.each([
  'application/json',
  'application/json, text/plain, */*',
  'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8',
])('Accept: %s gets a file as it is', async (accept) => {
  const { root, get } = await setUp();
  expect((await get(`${root}/site/app.js`, { accept })).body).toBe('run()');
});

test('a dag-cbor block is served as it is, and not converted', async () => {
  const { blocks, pinned, get } = await setUp();
  const block = Buffer.from('a1616101', 'hex');
  const cid = `${CID.createV1(0x71, await sha256.digest(block))}`;
  blocks.set(cid, block);
  pinned.add(cid);
  const { statusCode, headers, rawPayload } = await get(cid);
  expect([statusCode, rawPayload]).toEqual([200, block]);
  expect(headers['content-type']).toBe('application/vnd.ipld.dag-cbor');
  expect((await get(`${cid}?format=dag-json`)).statusCode).toBe(406);
});

test('only pins and the blocks that they were seen to link to are fetched', async () => {
  const { root, cids, blocks, pinned, fetched, get } = await setUp();
  const inner = cids.get('large.bin') ?? '';
  for (const cid of [nobodysCid(1), inner]) expect((await get(cid)).statusCode).toBe(404);
  expect(fetched).toEqual([]);
  const block = await get(root, { accept: 'application/vnd.ipld.raw' });
  expect(block.rawPayload).toEqual(Buffer.from(blocks.get(root) ?? []));
  expect((await get(inner)).rawPayload.equals(large)).toBe(true);
  pinned.clear();
  for (const cid of [root, inner]) expect((await get(cid)).statusCode).toBe(404);
  expect((await get('bafkqaaa?format=raw')).statusCode).toBe(200);
});

test('a missing block is an error that is not cached', async () => {
  const { root, cids, blocks, get } = await setUp();
  blocks.delete(cids.get('page') ?? '');
  const { statusCode, headers } = await get(`${root}/page?format=raw`);
  expect([statusCode, headers['cache-control'], headers.etag]).toEqual([503, undefined, undefined]);
});

test('beyond loopback it needs the token, and lets a browser ask for it', async () => {
  const options = { host: '0.0.0.0', port: 0, names: [], version: '0', onBug: () => undefined };
  const port = createHttpServer(createTestAgent(), options);
  const url = `/ipfs/${nobodysCid(1)}`;
  const refused = await port.server.inject(url);
  expect([refused.statusCode, refused.headers['www-authenticate']]).toEqual([
    401,
    'Basic realm="Bellwether"',
  ]);
  const headers = { authorization: `Basic ${btoa(`:${token}`)}` };
  expect((await port.server.inject({ url, headers })).statusCode).toBe(404);
  await port.close();
});

test('a page that is opened with the token gets a grant for its own files, and no others', async () => {
  const { root, cids, pinned, get, inject } = await setUp();
  const visit = { authorization: `Basic ${btoa(`:${token}`)}`, accept: 'text/html,*/*' };
  const location = String((await get(`${root}/site/?a=1`, visit)).headers.location);
  expect(location).toMatch(new RegExp(`^/view/[^/]+/${root}/site/\\?a=1$`));
  const script = location.replace('?a=1', 'app.js');
  const { body, headers } = await inject(script);
  expect([body, headers['access-control-allow-origin']]).toEqual(['run()', '*']);
  expect(headers['content-security-policy']).toMatch(/^sandbox (?!.*allow-same-origin)/);
  const other = cids.get('page') ?? '';
  pinned.add(other);
  const elsewhere = await inject(`${location.split(root)[0]}${other}`);
  expect([elsewhere.statusCode, elsewhere.headers.location]).toEqual([302, `/ipfs/${other}`]);
  expect((await inject(script.replace('/view/', '/view/9'))).statusCode).toBe(302);
});

test('a grant ends after an hour', () => {
  let nowMs = 0;
  const grants = createPageGrants(() => nowMs);
  const grant = grants.grant('cid', 'id');
  expect([grants.holderOf(grant, 'cid'), grants.holderOf('', 'cid')]).toEqual(['id', null]);
  nowMs = 3_600_000;
  expect(grants.holderOf(grant, 'cid')).toBeNull();
});

test('up to 16 ranges come as the parts of one body, and more read no leaf', async () => {
  const { root, get, fetched } = await setUp();
  const ranges = (count: number) => ({ range: `bytes=${Array(count).fill('500-501')}` });
  const refused = await get(`${root}/large.bin`, ranges(17));
  expect([refused.statusCode, new Set(fetched).size]).toEqual([416, 2]);
  expect(refused.body).toContain('at most 16');
  expect((await get(`${root}/large.bin`, ranges(16))).statusCode).toBe(206);
  const { headers, rawPayload } = await get(`${root}/large.bin`, { range: 'bytes=-2, 95-104' });
  const boundary = `${headers['content-type']}`.replace('multipart/byteranges; boundary=', '');
  const part = (from: number, to: number): string =>
    `--${boundary}\r\nContent-Type: application/octet-stream\r\n` +
    `Content-Range: bytes ${from}-${to}/1000\r\n\r\n` +
    `${Buffer.from(large).toString('latin1', from, to + 1)}\r\n`;
  expect(rawPayload.toString('latin1')).toBe(
    `${part(998, 999)}${part(95, 104)}--${boundary}--\r\n`,
  );
  expect(headers['content-length']).toBe(`${rawPayload.length}`);
});

test('an ipfs:// address leads to its path', async () => {
  const { root, get } = await setUp();
  const { statusCode, headers } = await get(`?uri=ipfs://${root}/page`);
  expect([statusCode, headers.location]).toEqual([301, `/ipfs/${root}/page`]);
});
