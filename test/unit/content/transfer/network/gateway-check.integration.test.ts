/** The check of `gateway.url` says what is missing. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer as plainServer } from 'node:http';
import { createSecureServer } from 'node:http2';
import { createServer as httpsServer } from 'node:https';
import type { AddressInfo, Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { checkGateway } from '#content/transfer/network/gateway-check.ts';
import { createCa } from '../../../../certificates.ts';

const dir = mkdtempSync(join(tmpdir(), 'bellwether-gateway-check-'));
const ca = createCa(dir);
const { certFile, keyFile } = ca.issue('gateway', 'IP:127.0.0.1');
const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
const trusted = getCACertificates();
setDefaultCACertificates([readFileSync(ca.certFile)]);
afterAll(() => {
  setDefaultCACertificates(trusted);
  rmSync(dir, { recursive: true });
});

async function urlOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const answering = (status: number, body: string): Server =>
  createSecureServer(tls, (_, response) => response.writeHead(status).end(body));

test('a gateway that serves the block by HTTP/2 passes, and fails once it is gone', async () => {
  const server = answering(200, '');
  const url = await urlOf(server);
  await expect(checkGateway(url, 'bafkqaaa')).resolves.toBeUndefined();
  await new Promise((resolve) => server.close(resolve));
  await expect(checkGateway(url, 'bafkqaaa')).rejects.toThrow('does not answer (ECONNREFUSED)');
});

test.each([
  ['has no valid HTTPS', () => plainServer()],
  ['does not speak HTTP/2', () => httpsServer(tls)],
  ['does not serve the content (HTTP 404)', () => answering(404, '')],
  ['does not serve the content (it sends other bytes)', () => answering(200, 'welcome')],
])('a gateway that %s', async (missing, serverOf) => {
  await expect(checkGateway(await urlOf(serverOf()), 'bafkqaaa')).rejects.toThrow(missing);
});
