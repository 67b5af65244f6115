/** Shares, from the API to the public gateway and the leader's round, on a real catalog. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as dagPb from '@ipld/dag-pb';
import { strFromU8, unzipSync } from 'fflate';
import { UnixFS } from 'ipfs-unixfs';
import { request } from 'undici';
import { describe, expect, test } from 'vitest';
import { AgentError } from '../../../../../src/base/error.ts';
import { readTar } from '../../../../../src/content/formats/tar-folder.ts';
import { openAccessLog } from '../../../../../src/http/gateway/public/access-log.ts';
import type { PublicServerOptions } from '../../../../../src/http/gateway/public/server.ts';
import { releaseShares } from '../../../../../src/pinset/shares/releases.ts';
import { sharesMax } from '../../../../../src/pinset/shares/rules.ts';
import { shareRows } from '../../../../../src/wire/share.ts';
import { scratchHome } from '../../../cli/command-line.ts';
import { featuresOf } from '../../../features.ts';
import { folderBytes, useGateways } from './gateway.ts';

const gatewayOf = useGateways();
const hourMs = 3_600_000;
const wrongLink = (at: number): string => `/share/bwsh_${String(at).padStart(40, '0')}/`;

async function setUp(options: Partial<PublicServerOptions> = {}) {
  const node = gatewayOf(options);
  const { agent, call, pinOf } = node;
  const { root, cids } = await node.store({
    'diary.txt': 'private',
    'trip/a.txt': 'first',
    'trip/grün & blau.css': 'p {}',
    'trip/site/index.html': '<p>page',
    'trip/site/_headers': '/*\n  Cache-Control: public\n  Content-Security-Policy: img-src *\n',
  });
  await node.set('family', root);
  const ask = (path: string, ttlSeconds: unknown = '1h') =>
    call('POST', '/v1/shares', { path, ttlSeconds });
  async function share(path: string): Promise<{ id: string; cid: string; urlPath: string }> {
    const { status, body } = await ask(path);
    expect(status, body.detail).toBe(201);
    return body;
  }
  /** Runs the leader's round, and returns those of the CIDs that are pinned afterwards. */
  async function pinnedOf(...all: string[]): Promise<string[]> {
    await releaseShares(agent);
    return all.filter((cid) => pinOf(cid) !== null);
  }
  return { ...node, root, cids, ask, share, pinnedOf };
}

describe('the link', () => {
  test('serves a folder, and nothing above it or by its CID', async () => {
    const { share, visit, statusOf, root } = await setUp();
    const { urlPath, cid } = await share('@family/trip');
    expect((await visit(urlPath)).body).toContain('Index of trip<');
    expect((await visit(urlPath)).body).not.toMatch(new RegExp(`\\.\\./|${root}`));
    expect((await visit(`${urlPath}a.txt`)).body).toBe('first');
    expect((await visit(`${urlPath}site`)).headers.location).toBe(`${urlPath}site/`);
    expect(await statusOf(`${urlPath}diary.txt`)).toBe(404);
    expect(await statusOf(`${urlPath}..%2Fdiary.txt`)).toBe(400);
    expect(await statusOf(`/ipfs/${cid}/a.txt`)).toBe(404);
    expect(await statusOf(`/ipfs/${cid}?format=raw`)).toBe(404);
    expect((await visit(`/routing/v1/providers/${cid}`)).json()).toEqual({ Providers: [] });
  });

  test('of a folder offers a ZIP under its name, also if it has an index', async () => {
    const { share, visit } = await setUp();
    const { urlPath } = await share('@family/trip');
    expect((await visit(urlPath)).body).toContain('href="?format=zip"');
    const { headers, rawPayload } = await visit(`${urlPath}?format=zip`);
    expect(headers['content-disposition']).toContain('attachment; filename="trip.zip"');
    const files = unzipSync(rawPayload);
    expect(Object.keys(files)).toHaveLength(6);
    expect(strFromU8(files['trip/grün & blau.css'] ?? new Uint8Array())).toBe('p {}');
    const inner = await visit(`${urlPath}site/?format=zip`);
    expect(Object.keys(unzipSync(inner.rawPayload))).toContain('site/index.html');
    const tar = await visit(`${urlPath}?format=tar`);
    expect(tar.headers['content-disposition']).toContain('filename="trip.tar"');
  });

  test('gives a tar of any depth, with modes but no setuid bit', async () => {
    const { share, visit, put, set } = await setUp();
    const script = new UnixFS({ type: 'file', data: Buffer.from('ls'), mode: 0o4750 });
    let cid = await put(0x70, dagPb.encode({ Data: script.marshal(), Links: [] }));
    for (let level = 0; level < 100; level++) cid = await put(0x70, folderBytes({ d: cid }));
    await set('deep', `${cid}`);
    const { rawPayload } = await visit(`${(await share('@deep')).urlPath}?format=tar`);
    const entries = readTar(Readable.from([rawPayload]), { attributes: 'stored' });
    expect(await Array.fromAsync(entries)).toMatchObject([
      { path: `${cid}${'/d'.repeat(100)}`, attributes: { mode: 0o750 } },
    ]);
  });

  test('of a file ends with its name, which gives its type', async () => {
    const { share, visit, statusOf } = await setUp();
    const { urlPath } = await share('@family/trip/grün & blau.css');
    expect(urlPath).toMatch(/^\/share\/bwsh_[0-9a-f]{40}\/gr%C3%BCn%20%26%20blau\.css$/);
    const { body, headers } = await visit(urlPath);
    expect([body, headers['content-type']]).toEqual(['p {}', expect.stringMatching(/^text\/css/)]);
    expect(await statusOf(urlPath.replace(/[^/]+$/, 'a.txt'))).toBe(404);
  });

  test('keeps what was shared after the name has moved', async () => {
    const { share, visit, store, set } = await setUp();
    const { urlPath } = await share('@family');
    await set('family', (await store({ 'diary.txt': 'later' })).root);
    expect((await visit(`${urlPath}diary.txt`)).body).toBe('private');
  });

  test.each(['', '/', '/index.html', '/none', '/?format=tar', '/?format=car', '/?format=raw'])(
    'is sandboxed, never cached and sends no Referer at %j',
    async (below) => {
      const { share, visit } = await setUp();
      const { urlPath } = await share('@family/trip/site');
      const { headers } = await visit(`example.org${urlPath.slice(0, -1)}${below}`);
      expect(headers['cache-control']).toMatch(/^(private, )?no-store$/);
      expect(headers['referrer-policy']).toBe('no-referrer');
      expect(headers['content-security-policy']).toMatch(/^sandbox (?!.*allow-same-origin)/);
    },
  );

  test("is not served at a site's origin", async () => {
    const { share, statusOf, store, publish } = await setUp();
    await publish('blog', (await store({ 'index.html': 'blog' })).root);
    const { urlPath } = await share('@family/trip');
    expect(await statusOf(`blog.example.org${urlPath}a.txt`)).toBe(404);
  });

  test("ends by the cluster's clock", async () => {
    const { share, statusOf, agent, call } = await setUp();
    const { urlPath } = await share('@family/trip');
    agent.clusterWallMs = () => Date.now() + 2 * hourMs;
    expect(await statusOf(urlPath)).toBe(200);
    agent.reachedWallMs = () => Date.now() + hourMs;
    expect(await statusOf(urlPath)).toBe(404);
    expect((await call('GET', '/v1/shares')).body).toEqual({ shares: [] });
  });

  test('ends at its removal, also for a download that runs', async () => {
    const { share, statusOf, call, gateway, agent, store, set } = await setUp();
    const parts = Array.from({ length: 80 }, (_, at) => `${at}`.padEnd(256 * 1024));
    await set('large', (await store({ 'file.txt': parts.join('') })).root);
    const { id, urlPath } = await share('@large/file.txt');
    const { block } = agent;
    let loads = 0;
    agent.block = async (where) => {
      if (++loads === 2) await call('DELETE', `/v1/shares/${id}`);
      return block(where);
    };
    const url = `http://127.0.0.1:${await gateway.listen()}${urlPath}`;
    const bytes = await request(url)
      .then(async ({ body }) => (await body.bytes()).length)
      .catch(() => 0);
    expect(bytes).toBeLessThan(1000);
    expect(await statusOf(urlPath)).toBe(404);
    expect((await call('DELETE', `/v1/shares/${id}`)).status).toBe(404);
  });

  test('is not served by a node that cannot ask the leader', async () => {
    const { share, statusOf, agent } = await setUp();
    const { urlPath } = await share('@family/trip');
    const { query } = agent;
    agent.query = async (name, args, how) => {
      if (how.consistency === 'linearizable') throw new AgentError('no-quorum', 'cut off');
      return query(name, args, how);
    };
    expect(await statusOf(urlPath)).toBe(503);
  });

  test('is refused to a visitor who has sent many wrong ones, and to no other', async () => {
    const { share, statusOf, gateway } = await setUp();
    const { urlPath: url } = await share('@family/trip');
    const statuses: number[] = [];
    while (statuses.length < 100 && statuses.at(-1) !== 429)
      statuses.push(await statusOf(wrongLink(statuses.length)));
    expect(statuses.slice(0, 20)).toEqual(Array(20).fill(404));
    expect(statuses.at(-1)).toBe(429);
    expect((await gateway.server.inject({ url, remoteAddress: '192.0.2.9' })).statusCode).toBe(200);
  });

  test('reaches no log entry, listing, audit entry, access log or metric', async () => {
    const path = join(scratchHome().home, 'access.log');
    const log = await openAccessLog(path, expect.unreachable);
    const { share, call, agent, gateway, registry, traffic } = await setUp({ log });
    const { urlPath } = await share('@family/trip');
    const secret = urlPath.split('/')[2] ?? '';
    const base = `http://127.0.0.1:${await gateway.listen()}`;
    for (const below of [urlPath, `/x${urlPath}`, `/share/${secret.replace('_', '%5F')}`])
      await (await request(base + below, { headers: { referer: base + urlPath } })).body.dump();
    await call('DELETE', `/v1/shares/${secret}`);
    await expect.poll(() => traffic.of('(share)').statuses).toEqual({ 200: 1, 404: 1 });
    await log.flushed();
    const kept = JSON.stringify([
      agent.proposals,
      (await call('GET', '/v1/shares')).body,
      (await call('GET', '/v1/audit')).body,
      readFileSync(path, 'utf8'),
      await registry.metrics(),
    ]);
    expect(kept).toContain('/share/bwsh_***/');
    expect(kept).toContain('/v1/shares/bwsh_***');
    expect(kept).not.toContain(secret.slice(5));
  });
});

describe('the hold', () => {
  test('keeps the whole pin until the shared part has copies, and then only the part', async () => {
    const { share, call, root, pinnedOf, verified, visit, rows } = await setUp();
    const { id, cid, urlPath } = await share('@family/trip');
    await call('DELETE', '/v1/names/family');
    expect(await pinnedOf(root, cid)).toEqual([root, cid]);
    verified.add(cid);
    expect(await pinnedOf(root, cid)).toEqual([cid]);
    expect((await visit(`${urlPath}a.txt`)).body).toBe('first');
    await call('DELETE', `/v1/shares/${id}`);
    expect(await pinnedOf(root, cid)).toEqual([]);
    expect(rows()).toEqual([]);
  });

  test("gives a part the copies of the whole, and leaves a user's pin at its end", async () => {
    const { share, call, store, pinnedOf, pinOf } = await setUp();
    const { root } = await store({ 'b.txt': 'loose' });
    await call('PUT', `/v1/pins/${root}`, { name: 'loose', min: 4, max: 5 });
    const { id, cid } = await share(`${root}/b.txt`);
    expect(pinOf(cid)).toMatchObject({ name: 'shared: b.txt', min: 4, max: 5 });
    await call('DELETE', `/v1/shares/${id}`);
    expect(await pinnedOf(root, cid)).toEqual([root]);
    expect(pinOf(root)).toMatchObject({ name: 'loose', min: 4, max: 5 });
  });

  test('outlasts the removal of the pin, until the last share has ended', async () => {
    const { share, call, store, pinnedOf } = await setUp();
    const { root } = await store({ 'b.txt': 'loose' });
    await call('PUT', `/v1/pins/${root}`, {});
    const [first, second] = [await share(root), await share(root)];
    expect((await call('PUT', `/v1/pins/${root}`, { expiresInMs: 1000 })).status).toBe(409);
    expect((await call('DELETE', `/v1/pins/${root}`)).body).toMatchObject({ keptForShares: 2 });
    await call('DELETE', `/v1/shares/${first.id}`);
    expect(await pinnedOf(root)).toEqual([root]);
    await call('DELETE', `/v1/shares/${second.id}`);
    expect(await pinnedOf(root)).toEqual([]);
  });

  test("is released only when the leader's clock and a majority have reached the end", async () => {
    const { share, agent, pinnedOf, root } = await setUp();
    agent.reachedWallMs = () => Date.now() - 2 * hourMs;
    const { cid: past } = await share('@family/trip');
    expect(await pinnedOf(past)).toEqual([past]);
    agent.reachedWallMs = () => Number.NEGATIVE_INFINITY;
    const { cid: present } = await share('@family/diary.txt');
    expect(await pinnedOf(past, present)).toEqual([past, present]);
    agent.reachedWallMs = () => Date.now() + 2 * hourMs;
    expect(await pinnedOf(root, past, present)).toEqual([root, present]);
  });
});

describe('a refusal changes nothing', () => {
  test.each([
    ['@none', '1h', 404, 'none'],
    ['@family/none', '1h', 404, 'does not exist'],
    ['@family/trip/../diary.txt', '1h', 400, "without '..'"],
    ['bafkreiddrcha4m5f4h4ynmujjp7yjkzmcb3ii2ri6xjzx2vclwywurfvvi', '1h', 404, 'no pin'],
    ['@family', '367d', 400, 'ttlSeconds'],
    ['@family', 0, 400, 'ttlSeconds'],
  ])('%s for %s', async (path, ttl, status, detail) => {
    const { ask, bench } = await setUp();
    const before = bench.log.index();
    expect((await ask(path, ttl)).body).toMatchObject({
      status,
      detail: expect.stringContaining(detail),
    });
    expect(bench.log.index()).toBe(before);
  });

  test('a pin that expires sooner', async () => {
    const { ask, call, store } = await setUp();
    const { root } = await store({ 'b.txt': 'brief' });
    await call('PUT', `/v1/pins/${root}`, { expiresInMs: 2 * hourMs });
    expect((await ask(root, '3h')).body.detail).toContain('expires before the share would end');
    expect((await ask(root, '1h')).status).toBe(201);
  });

  test('a member before release 0.4', async () => {
    const { ask, agent } = await setUp();
    Object.assign(agent, { features: featuresOf('0.3.0') });
    expect((await ask('@family')).body.detail).toContain('release 0.4 or later');
  });

  test('too many shares', async () => {
    const { ask, share, agent, bench } = await setUp();
    await share('@family');
    const [row] = await agent.pinset.shares.list({ consistency: 'local', timeoutMs: 1000 });
    for (let at = 1; row && at < sharesMax; at++) bench.run(shareRows.put(`${at}`, row));
    expect((await ask('@family')).body.detail).toContain('there are 1000 shares');
  });
});
