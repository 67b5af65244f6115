/** The MCP port: `/mcp` behind the access rules of the HTTP port. */

import type { AddressInfo } from 'node:net';
import Fastify, { type FastifyInstance } from 'fastify';
import { AgentError, systemCode } from '#base/error.ts';
import type { Client } from '../../client/index.ts';
import { type AccessRules, createAccess, tokenOf } from './access.ts';
import { byHandler } from './name-tokens.ts';
import { problemOf, sendProblem } from './problem.ts';
import { followCertificate, listenHostOf, tlsOptions } from './tls.ts';

export interface McpPortOptions extends AccessRules {
  /** If it is taken, the next free one is used. */
  readonly port: number;
  /** A client of this agent's HTTP API that sends this token. */
  readonly clientFor: (token: string | null) => Client;
}

export interface McpPort {
  readonly port: number;
  close(): Promise<void>;
}

const bodyBytesMax = 4 * 1024 * 1024;
const connectionsMax = 256;
const portsTriedMax = 200;

function createApp(options: McpPortOptions): FastifyInstance {
  const access = createAccess(options);
  const { certificate } = options.access;
  const app = Fastify({
    bodyLimit: bodyBytesMax,
    forceCloseConnections: true,
    routerOptions: { ignoreTrailingSlash: true },
    ...tlsOptions(certificate),
  });
  followCertificate(app, certificate);
  app.server.maxConnections = connectionsMax;
  app.setErrorHandler((thrown, _request, reply) => sendProblem(reply, problemOf(thrown)));
  app.addHook('onRequest', async (request, reply) => {
    // The tools call the HTTP API with the same token, so its limits apply there.
    await access.check(request, { kind: 'read', forOneName: byHandler });
    access.endWithToken(request, reply);
  });
  app.setNotFoundHandler(() => {
    throw new AgentError('not-found', 'this port serves the Model Context Protocol at /mcp');
  });
  app.all('/mcp', async (request, reply) => {
    const { serveRequest } = await import('../../mcp/transports.ts');
    const client = options.clientFor(tokenOf(request) ?? null);
    reply.hijack();
    await serveRequest(client, request.raw, reply.raw, request.body);
  });
  return app;
}

export async function openMcpPort(options: McpPortOptions): Promise<McpPort> {
  const app = createApp(options);
  const host = listenHostOf(options.host, options.access.certificate);
  for (let { port } = options; ; port++)
    try {
      await app.listen({ host, port });
      return { port: (app.server.address() as AddressInfo).port, close: () => app.close() };
    } catch (thrown) {
      const isLast = port >= Math.min(65_535, options.port + portsTriedMax);
      if (systemCode(thrown) !== 'EADDRINUSE' || isLast) throw thrown;
    }
}
