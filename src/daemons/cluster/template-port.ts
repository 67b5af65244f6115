/**
 * Serves the followers' configuration on a loopback port of its own while the HTTP API speaks TLS.
 * ipfs-cluster-follow could not verify a certificate from a private CA, or one for another name.
 */
import { hash, randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { errorText } from '#base/error.ts';

export interface TemplatePort {
  readonly origin: string;
  /** Valid for this port only. */
  readonly password: string;
  close(): void;
}

export async function openTemplatePort(template: () => object): Promise<TemplatePort> {
  const password = randomBytes(32).toString('hex');
  const digest = (header: string): Buffer => hash('sha256', header, 'buffer');
  const wanted = digest(`Basic ${btoa(`bellwether:${password}`)}`);
  const server = createServer(({ headers }, response) => {
    try {
      if (timingSafeEqual(digest(headers.authorization ?? ''), wanted))
        response.end(JSON.stringify(template()));
      else response.writeHead(401).end();
    } catch (thrown) {
      response.writeHead(503).end(errorText(thrown));
    }
  });
  server.maxConnections = 16;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    origin: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    password,
    close: () => server.close().closeAllConnections(),
  };
}
