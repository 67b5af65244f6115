/** The links of shares at the public gateway, on a real catalog. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as dagPb from '@ipld/dag-pb';
import { strFromU8, unzipSync } from 'fflate';
import { UnixFS } from 'ipfs-unixfs';
import { request } from 'undici';
import { describe, expect, test } from 'vitest';
import { openAccessLog } from '#api/http/gateway/public/access-log.ts';
import { AgentError } from '#base/error.ts';
import { readTar } from '#content/ipld/tar-folder.ts';
import { scratchHome } from '../../../../cli/command-line.ts';
import { useSharedName } from '../../../../files/publish/shares/shared-name.ts';
import { folderBytes } from './gateway.ts';

const setUp = useSharedName();
const hourMs = 3_600_000;
const wrongLink = (at: number): string => `/share/bwsh_${String(at).padStart(40, '0')}/`;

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
    const { block } = agent.reads;
    let loads = 0;
    agent.reads.block = async (where) => {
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
