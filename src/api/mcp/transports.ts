/** Serves the tools over streamable HTTP or stdio. The SDK is large, so import this on demand. */

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { toNodeHandler } from '@modelcontextprotocol/node';
import {
  createMcpHandler,
  WebStandardStreamableHTTPServerTransport,
} from '@modelcontextprotocol/server';
import { StdioServerTransport, serveStdio } from '@modelcontextprotocol/server/stdio';
import type { Client } from '../client/index.ts';
import { dropNullArguments } from './lenient-input.ts';
import { createMcpServer } from './tools.ts';

/** The SDK refuses such a request of the older protocol, which has no `Mcp-Method` header. */
function wantsPlainJson({ method, headers }: IncomingMessage): boolean {
  const { accept = '*/*' } = headers;
  if (method !== 'POST' || 'mcp-method' in headers) return false;
  return !accept.includes('text/event-stream') && /application\/json|\*\/\*/.test(accept);
}

function jsonHandler(client: Client): Pick<ReturnType<typeof createMcpHandler>, 'fetch' | 'close'> {
  const server = createMcpServer(client);
  return {
    fetch: async (request, options) => {
      const transport = new WebStandardStreamableHTTPServerTransport({ enableJsonResponse: true });
      await server.connect(transport);
      request.headers.set('accept', 'application/json, text/event-stream');
      return transport.handleRequest(request, options);
    },
    close: () => server.close(),
  };
}

/** Answers one request. There are no sessions, so each has its own server and client. */
export async function serveRequest(
  client: Client,
  request: IncomingMessage,
  response: ServerResponse,
  body: unknown,
): Promise<void> {
  dropNullArguments(body);
  const handler = wantsPlainJson(request)
    ? jsonHandler(client)
    : createMcpHandler(() => createMcpServer(client));
  response.once('close', () => void Promise.allSettled([handler.close(), client.close()]));
  await toNodeHandler(handler)(request as never, response, body);
}

/** Resolves when the client has closed standard input. */
export async function serveOnStdio(client: Client): Promise<void> {
  const transport = new StdioServerTransport();
  const server = serveStdio(() => createMcpServer(client), { transport });
  const receive = transport.onmessage;
  transport.onmessage = (message) => {
    dropNullArguments(message);
    receive?.(message);
  };
  await once(process.stdin, 'close');
  await server.close();
}
