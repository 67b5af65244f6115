/** Stand-ins for agents on loopback, and clients that are closed after each test. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo, Server, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { type Client, type ClientOptions, createClient } from '#api/client/index.ts';

/** Only for agents that never answer: a busy machine must not make a living one look silent. */
export const short = { probeEveryMs: 20, probeMs: 200 };
/** Probes at once, and never takes a living agent for silent. */
export const eager = { probeEveryMs: 10, probeMs: 60_000 };

export async function listen(server: Server, protocol = 'http'): Promise<string> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => sockets.add(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return `${protocol}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** An address where a server has just stopped listening. */
export async function deadUrl(): Promise<string> {
  const server = createServer();
  const url = await listen(server);
  await once(server.close(), 'close');
  return url;
}

export function clientOf(
  urls: ClientOptions['urls'],
  options: Partial<ClientOptions> = {},
): Client {
  const client = createClient({ urls, ...options });
  onTestFinished(() => client.close());
  return client;
}

export const answer =
  (value: unknown, status = 200): RequestListener =>
  (_, reply) =>
    void reply.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(value));

export const refuse =
  (code: string, status: number): RequestListener =>
  (_, reply) =>
    void reply
      .writeHead(status, { 'content-type': 'application/problem+json' })
      .end(JSON.stringify({ code, status, detail: `it is ${code}` }));

export const never: RequestListener = () => undefined;
export const hangUp: RequestListener = (_, reply) => void reply.destroy();

export interface Seen {
  readonly url: string | undefined;
  readonly key: unknown;
  readonly authorization: string | undefined;
  readonly body: string;
}

/** Gives each request the next of `answers`, and the last one from then on. */
export async function agent(answers: RequestListener[], probe = answer({ ready: true })) {
  const seen: Seen[] = [];
  const server = createServer(async (request, reply) => {
    const { url, headers } = request;
    if (url === '/livez' || url === '/readyz') return probe(request, reply);
    const body = await text(request).catch(() => 'broke off');
    seen.push({ url, key: headers['idempotency-key'], authorization: headers.authorization, body });
    (answers[seen.length - 1] ?? answers.at(-1))?.(request, reply);
  });
  return { url: await listen(server), seen, server };
}
