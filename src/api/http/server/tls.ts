/** Makes a fastify server speak TLS with the agent's current certificate. */
import type { Server } from 'node:https';
import type { Socket } from 'node:net';
import type { FastifyInstance } from 'fastify';
import type { ServedCertificate } from '#cluster/access/api.ts';

const handshakeMsMax = 10_000;

/** To spread into fastify's options. It then ignores `http`, so `common` is repeated here. */
export function tlsOptions(certificate: ServedCertificate | null, common: object = {}): object {
  if (certificate === null) return {};
  const { cert, key } = certificate.current();
  return { https: { ...common, cert, key, handshakeTimeout: handshakeMsMax, allowHalfOpen: true } };
}

/** For `localhost` fastify opens a second server, which would keep the first certificate. */
export const listenHostOf = (host: string, certificate: ServedCertificate | null): string =>
  certificate !== null && host === 'localhost' ? '127.0.0.1' : host;

export function followCertificate(
  app: FastifyInstance,
  certificate: ServedCertificate | null,
): void {
  if (certificate === null) return;
  const server = app.server as Server;
  const stop = certificate.onChange(({ cert, key }) => server.setSecureContext({ cert, key }));
  // Node passes a failed handshake on as a `clientError`, but no answer can be sent there.
  server.prependListener('tlsClientError', (_error, socket) => socket.destroy());
  // Closing the server does not end connections that are still in their handshake.
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket.once('close', () => sockets.delete(socket)));
  });
  app.addHook('preClose', async () => {
    stop();
    for (const socket of sockets) socket.destroy();
  });
}
