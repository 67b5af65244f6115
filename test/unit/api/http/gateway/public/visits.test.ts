/** The counts and the access log of the public gateway, over a real socket. */
import { mkdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { Client, request } from 'undici';
import { expect, onTestFinished, test } from 'vitest';
import { openAccessLog } from '#api/http/gateway/public/access-log.ts';
import { present } from '#base/assert.ts';
import { loadTls } from '#cluster/access/tls-files.ts';
import { createCa } from '../../../../../certificates.ts';
import { scratchHome } from '../../../../cli/command-line.ts';
import { useGateways } from './gateway.ts';

const gatewayOf = useGateways();

test('each response is counted for its site, and logged', async () => {
  const path = join(scratchHome().home, 'access.log');
  const log = await openAccessLog(path, expect.unreachable);
  const { gateway, store, publish, registry, traffic } = gatewayOf({ log });
  const large = 'x'.repeat(600_000);
  const { root } = await store({ 'a.txt': 'abc', 'large.bin': large, '404.html': 'lost' });
  await publish('site', root, { domain: 'www.example.com' });
  const port = await gateway.listen();
  for (const [host, below, method] of [
    ['site.example.org', '/a.txt?q', 'GET'],
    ['www.example.com', '/large.bin', 'GET'],
    ['www.example.com', '/large.bin', 'HEAD'],
    ['www.example.com', '/none', 'GET'],
    ['127.0.0.1', `/ipfs/${root}/a.txt`, 'GET'],
    ['made-up.example.org', '/', 'GET'],
  ] as const) {
    const headers = { host, 'user-agent': 'a "quoted" agent' };
    await (await request(`http://127.0.0.1:${port}${below}`, { method, headers })).body.bytes();
  }
  await expect.poll(() => traffic.of('(none)').statuses).toEqual({ 404: 1 });
  expect(traffic.of('site')).toEqual({ bytes: 600_007, statuses: { 200: 3, 404: 1 } });
  const metrics = await registry.metrics();
  expect(metrics).toContain('bellwether_gateway_requests_total{site="site",status="200"} 3');
  expect(metrics).toContain('bellwether_gateway_sent_bytes_total{site="(cid)"} 3');
  expect(metrics).not.toContain('made-up');
  await log.flushed();
  const lines = readFileSync(path, 'utf8').trimEnd().split('\n');
  expect(lines).toHaveLength(6);
  expect(JSON.parse(lines[0] ?? '')).toMatchObject({
    visitor: '127.0.0.1',
    host: 'site.example.org',
    url: '/a.txt?q',
    site: 'site',
    status: 200,
    bytes: 3,
    userAgent: 'a "quoted" agent',
  });
});

test("over HTTP/2 a site's headers arrive, and its bytes count once", async () => {
  const ca = createCa(scratchHome().home);
  const credentials = present(await loadTls(ca.issue('site', 'DNS:site.example.org')), 'TLS');
  const certificate = { current: () => credentials, onChange: () => () => undefined };
  const { gateway, store, publish, traffic } = gatewayOf({ certificate });
  const _headers = '/*\n  X-Frame-Options: DENY\n  X-Frame-Options: DENY\n  Keep-Alive: 1';
  const { root } = await store({ small: 'abc', large: 'x'.repeat(600_000), _headers });
  await publish('site', root);
  const host = 'site.example.org';
  const connect = { ca: readFileSync(ca.certFile), servername: host };
  const client = new Client(`https://127.0.0.1:${await gateway.listen()}`, {
    allowH2: true,
    connect,
  });
  onTestFinished(() => client.destroy());
  for (const path of ['/small', '/large']) {
    const { headers, body } = await client.request({ method: 'GET', path, headers: { host } });
    await body.bytes();
    // Only HTTP/1 has a header `connection`.
    expect([headers['x-frame-options'], headers.connection]).toEqual(['DENY, DENY', undefined]);
  }
  await expect.poll(() => traffic.of('site')).toEqual({ bytes: 600_003, statuses: { 200: 2 } });
});

test('the log can be rotated, and says once when it loses lines', async () => {
  const path = join(scratchHome().home, 'access.log');
  const printed: string[] = [];
  const log = await openAccessLog(path, (line) => printed.push(line));
  async function write(n: number): Promise<void> {
    log.write({ n });
    await log.flushed();
  }
  renameSync(path, `${path}.1`);
  await write(1);
  expect(readFileSync(path, 'utf8')).toBe('{"n":1}\n');
  renameSync(path, `${path}.1`);
  mkdirSync(path);
  await write(2);
  await write(3);
  expect(printed).toEqual([expect.stringContaining('it is a folder')]);
  await expect(openAccessLog(path, expect.unreachable)).rejects.toThrow('gateway.accessLog');
});
