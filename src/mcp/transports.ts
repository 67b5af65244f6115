/** Serves the tools over streamable HTTP or stdio. The SDK is large, so import this on demand. */

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { toNodeHandler } from '@modelcontextprotocol/node';
import { createMcpHandler } from '@modelcontextprotocol/server';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import type { Client } from '../client/index.ts';
import { createMcpServer } from './tools.ts';

/** Answers one request. There are no sessions, so each has its own server and client. */
export async function serveRequest(
  client: Client,
  request: IncomingMessage,
  response: ServerResponse,
  body: unknown,
): Promise<void> {
  const handler = createMcpHandler(() => createMcpServer(client));
  response.once('close', () => void Promise.allSettled([handler.close(), client.close()]));
  await toNodeHandler(handler)(request as never, response, body);
}

/** Resolves when the client has closed standard input. */
export async function serveOnStdio(client: Client): Promise<void> {
  const server = serveStdio(() => createMcpServer(client));
  await once(process.stdin, 'close');
  await server.close();
}
