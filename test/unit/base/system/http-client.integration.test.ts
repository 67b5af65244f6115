/** Outside HTTP through Debian's tinyproxy, and with a private CA. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { createSecureServer } from 'node:http2';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { type HttpOptions, withHttpClient } from '#base/system/http-client.ts';
import { createApiServer } from '#cli/kubernetes/api-server.ts';
import { createOtlpTracer } from '#cluster/telemetry/otlp-tracer.ts';
import { createDaemonClient } from '#daemons/daemon-client.ts';
import { sendNotification } from '#fleet/monitoring/notify/send.ts';
import { embedAt } from '#search/embed/endpoint.ts';
import { createCa } from '../../../certificates.ts';
import { debianProgram } from '../../../debian-programs.ts';
import { freePorts } from '../../../e2e/ports.ts';
import { serve } from '../../../http-server.ts';

/** Reaches this test's servers on loopback without DNS, but does not count as loopback. */
const outside = '0.0.0.0';
const { signal } = new AbortController();
const nothing = { alerts: [], cluster: 'flock', sender: 'm1' };
const at = { proxy: '', plain: '', tls: '', local: '', caFile: '' };
/** The path of each request, and whether the proxy passed it on. */
let seen: string[] = [];
let proxyLog = '';

const answer: RequestListener = (request, response) => {
  const { url, headers } = request;
  seen.push(`${url}${headers.via === undefined ? '' : ' proxied'}`);
  if (url === '/moved') response.writeHead(302, { location: `${at.plain}/target` });
  // After an early answer the proxy resets a client whose body it has not read, which then retries.
  request.resume().on('end', () => response.end('{"data":[{"embedding":[1]}]}'));
};

beforeAll(async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-proxy-'));
  const ca = createCa(dir);
  const { certFile, keyFile } = ca.issue('server', `IP:${outside}`);
  const tls = createTlsServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, answer);
  await once(tls.listen(0, '127.0.0.1'), 'listening');
  const tlsPort = (tls.address() as AddressInfo).port;
  const plain = await serve(answer);
  const [port] = await freePorts(1);
  const config = join(dir, 'tinyproxy.conf');
  writeFileSync(
    config,
    `Listen 127.0.0.1\nPort ${port}\nTimeout 60\nConnectPort ${tlsPort}\nBasicAuth me secret\n`,
  );
  const program = await debianProgram('tinyproxy-bin', 'tinyproxy');
  const proxy = execa(program, ['-d', '-c', config], { reject: false });
  proxy.stdout.on('data', (text) => {
    proxyLog += text;
  });
  await vi.waitUntil(() => proxyLog.includes('Accepting connections'), 30_000);
  at.proxy = `me:secret@127.0.0.1:${port}`;
  at.local = plain.url;
  at.plain = plain.url.replace('127.0.0.1', outside);
  at.tls = `https://${outside}:${tlsPort}`;
  at.caFile = ca.certFile;
  return async () => {
    proxy.kill('SIGKILL');
    tls.close().closeAllConnections();
    await Promise.all([proxy, plain.close()]);
    rmSync(dir, { recursive: true });
  };
});

afterEach(() => {
  seen = [];
  vi.unstubAllEnvs();
});

const get = (url: string, options: HttpOptions, deadline = signal): Promise<string> =>
  withHttpClient(options, async (http) =>
    (await http.request(url, { method: 'GET', signal: deadline })).body.text(),
  );

function useProxy(): void {
  for (const name of ['http_proxy', 'https_proxy']) vi.stubEnv(name, at.proxy);
  for (const name of ['no_proxy', 'NO_PROXY']) vi.stubEnv(name, '');
}

test("alerts, embeddings and other people's servers use the proxy, and own daemons do not", async () => {
  useProxy();
  await sendNotification({ type: 'slack', url: `${at.plain}/hook` }, nothing, signal);
  await embedAt(
    { url: at.plain, model: 'm', apiKeyFile: null, requestMsMax: 60_000 },
    ['text'],
    signal,
  );
  for (const isOutside of [true, false]) {
    const client = createDaemonClient({ url: at.plain, authorization: null, tls: null, isOutside });
    await client.status({ path: '/api', signal }).finally(client.close);
  }
  expect(seen).toEqual(['/hook proxied', '/v1/embeddings proxied', '/api proxied', '/api']);
});

test('loopback and NO_PROXY are reached directly, and each redirect is routed anew', async () => {
  const env = { HTTP_PROXY: `http://${at.proxy}` };
  await get(`${at.local}/moved`, { env, redirectsMax: 1 });
  await get(`${at.plain}/network`, { env: { ...env, NO_PROXY: `a.example, ${outside}/8` } });
  await get(`${at.plain}/all`, { env: { ...env, no_proxy: '*' } });
  await get(`${at.plain}/other`, { env: { ...env, NO_PROXY: '10.0.0.0/8,::/0,1.2.3.4/99' } });
  expect(seen).toEqual(['/moved', '/target proxied', '/network', '/all', '/other proxied']);
});

test("a receiver's CA file is trusted, directly and through a tunnel", async () => {
  const receiver = { type: 'webhook', url: `${at.tls}/hook` } as const;
  await expect(sendNotification(receiver, nothing, signal)).rejects.toThrow(
    /certificate; .* caFile/,
  );
  await sendNotification({ ...receiver, caFile: at.caFile }, nothing, signal);
  useProxy();
  await expect(sendNotification(receiver, nothing, signal)).rejects.toThrow(
    /certificate; .* caFile/,
  );
  await sendNotification({ ...receiver, caFile: at.caFile }, nothing, signal);
  expect(seen).toHaveLength(2);
  await expect.poll(() => proxyLog.match(/\): CONNECT /g)).toHaveLength(2);
});

test('HTTP/1.1 is used although the server offers HTTP/2, which would evade `connections`', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-h2-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const ca = createCa(dir);
  const { certFile, keyFile } = ca.issue('server', 'IP:127.0.0.1');
  const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile), allowHTTP1: true };
  const server = createSecureServer(tls, (request, response) => response.end(request.httpVersion));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await get(url, { ca: readFileSync(ca.certFile, 'utf8'), connections: 1 })).toBe('1.1');
});

test('a bad proxy setting fails with its cause, and without its password', async () => {
  await expect(get(at.plain, { env: { HTTP_PROXY: 'http://me:a/b@proxy' } })).rejects.toThrow(
    /^HTTP_PROXY must be a URL such as http:\/\/proxy.example:3128$/,
  );
  const wrong = { HTTPS_PROXY: at.proxy.replace('secret', 'other') };
  await expect(get(at.tls, { env: wrong })).rejects.toThrow(/Proxy response \(40[17]\)/);
  expect(seen).toEqual([]);
});

test('the deadline ends a request whose proxy never answers', async () => {
  const deadline = new AbortController();
  const silent = createServer((socket) => {
    socket.on('data', () => deadline.abort(new Error('too late')));
  });
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void silent.close());
  const env = { HTTPS_PROXY: `127.0.0.1:${(silent.address() as AddressInfo).port}` };
  await expect(get(at.tls, { env }, deadline.signal)).rejects.toThrow('too late');
});

test('traces use the proxy, unless their collector is on loopback', async () => {
  useProxy();
  for (const endpoint of [at.plain, at.local]) {
    const tracer = createOtlpTracer({ endpoint, sampleRatio: 1, nodeId: 'n', onFailure: vi.fn() });
    tracer.start('work', { attributes: {} }).end({});
    await tracer.stop();
  }
  expect(seen).toEqual(['/v1/traces proxied', '/v1/traces']);
});

test('the Kubernetes API is reached through the proxy, or directly if that fails', async () => {
  const account = dirname(at.caFile);
  const files = { token: 'token', namespace: 'own', 'ca.crt': readFileSync(at.caFile) };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(account, name), content);
  const pod = { KUBERNETES_SERVICE_HOST: outside, KUBERNETES_SERVICE_PORT: new URL(at.tls).port };
  const tunnels = (): number => proxyLog.split('): CONNECT ').length;
  const before = tunnels();
  for (const proxy of [at.proxy, at.proxy.replace('secret', 'other')])
    await createApiServer({ ...pod, HTTPS_PROXY: proxy }, account).get('pods', z.unknown());
  expect(seen).toEqual(Array(2).fill('/api/v1/namespaces/own/pods'));
  await expect.poll(tunnels).toBe(before + 2);
});
