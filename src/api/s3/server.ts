/**
 * The S3 port. It reads a request and sends its answer or error. S3 tells its operations apart by
 * query and headers, so one hook takes the place of routes.
 */
import { randomUUID } from 'node:crypto';
import type { OutgoingHttpHeaders } from 'node:http';
import Fastify, { type FastifyReply } from 'fastify';
import type { GatewayConfig } from '#cluster/config/gateway-schema.ts';
import type { Buckets } from '#files/buckets/buckets.ts';
import type { Agent } from '../http/agent.ts';
import { blockByBlock } from '../http/server/byte-range.ts';
import {
  answerEverybody,
  inRequestOrder,
  limitBody,
  refuseBytes,
} from '../http/server/connections.ts';
import { listenOn, noSchemas } from '../http/server/listening.ts';
import { createReadGate } from '../http/server/read-gate.ts';
import { followCertificate, tlsOptions } from '../http/server/tls.ts';
import type { Answer } from './call.ts';
import { failureOf } from './errors.ts';
import { isRead } from './operations.ts';
import { type S3Request, s3RequestOf } from './request.ts';
import { createResponder, type S3Exchange, shownPathOf } from './responder.ts';

const connectionsMax = 4096;
const requestsPerIteration = 8;

export interface S3Options {
  readonly host: string;
  readonly port: number;
  /** More names of this node. A bucket may stand before each. */
  readonly names: readonly string[];
  /** Anonymous requests count as visitors of the public gateway, even if that is off. */
  readonly gateway: GatewayConfig;
  readonly onBug: (error: unknown, request: string) => void;
}

export interface S3Server {
  readonly port: number;
  close(): Promise<void>;
}

async function send(reply: FastifyReply, { status = 200, headers = {}, body }: Answer) {
  // Fastify's own sending is a large part of a small object's cost.
  if (body instanceof Uint8Array && 'content-length' in headers) {
    const all = Object.assign(reply.getHeaders() as OutgoingHttpHeaders, headers);
    reply.raw.writeHead(status, all).end(body);
    return;
  }
  const isWhole = body === undefined || body instanceof Uint8Array;
  const sendBody = isWhole ? () => void reply.send(body) : await blockByBlock(reply, body);
  reply.code(status).headers(headers);
  await sendBody();
}

function createListener(agent: Agent, buckets: Buckets, options: S3Options) {
  const { host, names, gateway, onBug } = options;
  const { certificate } = agent.access;
  const answerOf = createResponder(agent, buckets, gateway);
  const own = new Set(['localhost', host, ...names].map((name) => name.toLowerCase()));
  const isOurs = (name: string): boolean =>
    own.has(name) ||
    certificate?.current().leaf.checkHost(name, { wildcards: false }) !== undefined;

  return async (exchange: S3Exchange, refused?: unknown): Promise<void> => {
    const { request: given, reply } = exchange;
    const requestId = randomUUID();
    reply.header('x-amz-request-id', requestId);
    let request: S3Request | undefined;
    try {
      if (refused !== undefined) throw refused;
      request = s3RequestOf(given.raw, given.originalUrl, isOurs);
      await send(reply, await answerOf(exchange, request));
    } catch (thrown) {
      const { answer, isBug } = failureOf(thrown, agent.nameOf, { ...exchange, requestId });
      if (isBug) onBug(thrown, `${given.method} ${request && shownPathOf(request)} ${requestId}`);
      if (!reply.sent) await send(reply, answer);
    }
  };
}

/** Throws `port-in-use`. */
export async function openS3Port(agent: Agent, options: S3Options): Promise<S3Server> {
  const { certificate } = agent.access;
  const respond = createListener(agent, await agent.pinset.buckets(), options);
  const { proxies } = options.gateway;
  const gate = createReadGate(requestsPerIteration);
  const app = Fastify({
    logger: false,
    ...tlsOptions(certificate),
    ...noSchemas,
    trustProxy: proxies.length > 0 && [...proxies],
    clientErrorHandler: refuseBytes,
    forceCloseConnections: true,
    // The router would refuse some keys, and normalise others.
    rewriteUrl: () => '/',
  });
  app.server.maxConnections = connectionsMax;
  answerEverybody(app.server);
  app.server.on('checkContinue', (request, reply) => app.server.emit('request', request, reply));
  followCertificate(app, certificate);
  app.addHook('onRequest', (request, reply, _done) => {
    limitBody(request, reply, true);
    inRequestOrder(request, reply, !isRead(request), () =>
      gate((refused) => {
        respond({ request, reply, isAuthenticated: false }, refused).catch(() =>
          reply.raw.destroy(),
        );
      }),
    );
  });
  const port = await listenOn(app, { ...options, certificate, setting: '--s3-port' });
  return { port, close: () => app.close() };
}
