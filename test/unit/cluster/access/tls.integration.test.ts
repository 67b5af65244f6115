import { createPrivateKey } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { certifiedUrlOf } from '#agent/ports/status-url.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import { watchCertificate } from '#cluster/access/served-certificate.ts';
import { checkTlsTexts, loadTls, readTlsTexts } from '#cluster/access/tls-files.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { createCa } from '../../../certificates.ts';
import { createTestAgent, token } from '../../api/http/test-agent.ts';

const dir = mkdtempSync(join(tmpdir(), 'bellwether-tls-'));
afterAll(() => rmSync(dir, { recursive: true }));
const ca = createCa(dir);
const one = ca.issue('one', 'DNS:*.other.test,DNS:a.test,DNS:b.test,DNS:localhost,IP:10.0.0.1');
const two = ca.issue('two', 'DNS:a.test');
const [cert, key] = [readFileSync(one.certFile, 'utf8'), readFileSync(one.keyFile, 'utf8')];
const first = checkTlsTexts(one, { cert, key }, Date.now());

function saved(name: string, content: string | Buffer): string {
  writeFileSync(join(dir, name), content);
  return join(dir, name);
}

test('a bad file is refused with its name and the cause', async () => {
  const pkcs8 = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'x' } as const;
  const caText = readFileSync(ca.certFile, 'utf8');
  const cases = [
    [{ certFile: join(dir, 'none') }, /certFile: .*none can't be read/],
    [{ certFile: dir }, /is not a file/],
    [{ certFile: saved('empty', '') }, /empty holds no whole certificate/],
    [{ certFile: saved('der', first.leaf.raw) }, /in PEM format/],
    [{ certFile: saved('cut', cert.slice(0, 300)) }, /no whole certificate/],
    [{ certFile: saved('cut-chain', cert + caText.slice(0, 300)) }, /cut-chain can't be used/],
    [{ certFile: saved('reversed', caText + cert) }, /not the key of the first certificate/],
    [{ certFile: one.keyFile, keyFile: one.certFile }, /no whole certificate/],
    [{ keyFile: one.certFile }, /keyFile: .* no whole private key/],
    [{ keyFile: two.keyFile }, /two.key is not the key/],
    [{ keyFile: saved('locked', createPrivateKey(key).export(pkcs8)) }, /needs a passphrase/],
  ] as const;
  for (const [files, why] of cases)
    await expect(loadTls({ ...one, ...files })).rejects.toThrow(why);
  expect(() => checkTlsTexts(one, first, Date.now() + 31 * 86_400_000)).toThrow(/expired at/);
});

test('one file may hold key and certificate, also as Windows saves it', async () => {
  const text = `\ufeff${key}${cert}`.replaceAll('\n', '\r\n');
  for (const both of [saved('bom', text), saved('utf16', Buffer.from(text, 'utf16le'))]) {
    const loaded = await loadTls({ certFile: both, keyFile: both });
    expect(loaded?.leaf.fingerprint256).toBe(first.leaf.fingerprint256);
  }
});

test('http.tls takes both files, from the file or the environment', () => {
  const load = (yaml: string, env = {}) =>
    loadConfig({ file: saved('c.yaml', yaml), env, flags: { role: 'master', data: dir } }).http.tls;
  expect(load('')).toBeNull();
  expect(load('http: {tls: {certFile: ~/c, keyFile: k}}', { HOME: '/h' })).toEqual({
    certFile: '/h/c',
    keyFile: 'k',
  });
  const env = { BELLWETHER_HTTP_TLS_KEY_FILE: '/k' };
  expect(load('http: {tls: {certFile: /c}}', env)).toEqual({ certFile: '/c', keyFile: '/k' });
  expect(() => load('', env)).toThrow(/http.tls.certFile.*must be the path of a PEM file/);
  expect(() => load('http: {tls: {cert: /c}}')).toThrow(/no such setting; there are certFile/);
});

test.each([
  ['https://10.0.0.1:9', [], 'https://10.0.0.1:9'],
  ['https://10.0.0.2:9', [], 'https://a.test:9'],
  ['https://[fd00::2]:9', ['c.test', 'n1.other.test'], 'https://n1.other.test:9'],
  ['https://127.0.0.1:9', ['a.test'], 'https://localhost:9'],
])('%s with the names %j is advertised as %s', (url, names, advertised) => {
  expect(certifiedUrlOf(url, first.leaf, names)).toBe(advertised);
});

test('a server takes a new certificate, keeps it when the next is bad, and closes at once', async () => {
  const paths = { certFile: saved('live.crt', cert), keyFile: saved('live.key', key + cert) };
  const events: string[] = [];
  const certificate = watchCertificate({
    paths,
    first: checkTlsTexts(paths, await readTlsTexts(paths), Date.now()),
    dataFolder: dir,
    wallMs: Date.now,
    event: (type) => events.push(type),
    onFailure: (text) => events.push(text),
  });
  onTestFinished(certificate.stop);
  const fake = createTestAgent();
  const options = { host: 'localhost', port: 0, names: [], version: '0', onBug: () => undefined };
  const server = createHttpServer({ ...fake, access: { ...fake.access, certificate } }, options);
  const { port } = await server.listen();
  /** The client closes its side after the request, as `printf | openssl s_client` can. */
  async function ask(host: string): Promise<string> {
    const trust = { ca: readFileSync(ca.certFile), servername: 'a.test' };
    const socket = connect({ ...trust, host: '127.0.0.1', port });
    await once(socket, 'secureConnect');
    const { subject } = socket.getPeerCertificate();
    const headers = `Host: ${host}\r\nAuthorization: Bearer ${token}\r\nConnection: close`;
    socket.end(`GET /status HTTP/1.1\r\n${headers}\r\n\r\n`);
    return `${subject.CN} ${(await socket.toArray()).join('').split(' ')[1]}`;
  }
  expect([await ask('b.test'), await ask('c.test')]).toEqual(['one 200', 'one 403']);
  await expect(fetch(`http://127.0.0.1:${port}/livez`)).rejects.toThrow();

  copyFileSync(two.certFile, paths.certFile);
  copyFileSync(two.keyFile, paths.keyFile);
  await vi.waitUntil(() => events.length === 1, 20_000);
  expect([await ask('a.test'), await ask('b.test')]).toEqual(['two 200', 'two 403']);
  const recorded = readFileSync(join(dir, 'http.crt'), 'utf8');
  expect(recorded).toBe(readFileSync(two.certFile, 'utf8') + cert);

  writeFileSync(paths.certFile, 'broken');
  await vi.waitUntil(() => events.length === 2, 20_000);
  expect(events).toEqual(['tls-certificate-reloaded', 'tls-certificate-refused']);
  expect(certificate.refusal()).toMatch(/live.crt holds no whole certificate/);
  expect(await ask('a.test')).toBe('two 200');

  const silent = connectTcp(port, '127.0.0.1').on('error', () => undefined);
  await once(silent, 'connect');
  await Promise.all([server.close(), new Promise((ended) => silent.once('close', ended))]);
}, 60_000);
