/**
 * The public gateway's server. It has no token and no route to the API, and can read only what is
 * public or shared. Its downloads have a budget of their own, so visitors cannot use up that of
 * the HTTP port, and few requests start in each turn of the loop that carries the heartbeats.
 */

import type { AddressInfo, Socket } from 'node:net';
import Fastify, { type FastifyInstance, type FastifyReply } from 'fastify';
import type { Ms } from '#base/brand.ts';
import { AgentError, systemCode } from '#base/error.ts';
import { ProblemError, wrongField } from '#base/problem-error.ts';
import { sharePathPrefix } from '#base/wire/files/share.ts';
import type { ServedCertificate } from '#cluster/access/api.ts';
import { bareHost } from '#cluster/config/addresses.ts';
import type { GatewayConfig } from '#cluster/config/gateway-schema.ts';
import type { OpenBlocks } from '#files/pins/blocks.ts';
import type { PublicContent } from '#files/publish/content.ts';
import { otherSites, type Traffic } from '#files/publish/traffic.ts';
import { problemAnswer, problemOf } from '../../server/problem.ts';
import { createReadGate } from '../../server/read-gate.ts';
import type { Exchange } from '../../server/route.ts';
import { followCertificate, listenHostOf, tlsOptions } from '../../server/tls.ts';
import { createGateway } from '../gateway.ts';
import { partsOf } from '../response.ts';
import type { AccessLog } from './access-log.ts';
import type { BlockPace } from './block-pace.ts';
import { createRouting, routingPrefix } from './routing.ts';
import { createShares } from './shares.ts';
import { createSites, type Sites } from './sites.ts';
import type { VisitorLimits } from './visitor-limits.ts';
import { createVisits } from './visits.ts';

const connectionsMax = 2048;
const streamsPerConnectionMax = 128;
const requestMsMax: Ms = 20_000;
const idleMsMax: Ms = 75_000;

const methods = 'GET, HEAD, OPTIONS';
const cors = {
  'access-control-allow-origin': '*',
  'access-control-allow-methods': methods,
  'access-control-allow-headers': 'Content-Type, Range, User-Agent, X-Requested-With',
  'access-control-expose-headers':
    'Content-Length, Content-Range, X-Chunked-Output, X-Ipfs-Path, X-Ipfs-Roots, X-Stream-Output',
};

export interface PublicServerOptions extends Omit<GatewayConfig, 'tls' | 'port' | 'accessLog'> {
  readonly port: number;
  readonly certificate: ServedCertificate | null;
  readonly traffic: Pick<Traffic, 'count'>;
  readonly limits: VisitorLimits;
  readonly log: AccessLog | null;
  readonly onBug: (error: unknown, request: string) => void;
}

export interface PublicServer {
  /** Resolves with the port. Throws `port-in-use`. */
  listen(): Promise<number>;
  close(): Promise<void>;
  /** For tests without a socket. */
  readonly server: FastifyInstance;
}

function paced(open: OpenBlocks, pace: BlockPace): OpenBlocks {
  return async (start, signal) => {
    const blocks = await open(start, signal);
    return { ...blocks, load: (cid) => blocks.load(cid).then(pace) };
  };
}

export function createPublicServer(
  content: PublicContent,
  options: PublicServerOptions,
): PublicServer {
  const { certificate, proxies, limits, onBug } = options;
  const { pace } = limits;
  const gateway = createGateway(paced(content.open, pace), limits.admitReader);
  const openVersionOf: PublicContent['openVersionOf'] = (record) =>
    paced(content.openVersionOf(record), pace);
  const sites = createSites({ ...content, openVersionOf }, gateway, options.domain);
  const shares = createShares(async (secret) => {
    const found = await content.findShare(secret);
    return found && { ...found, open: paced(found.open, pace) };
  }, gateway);
  const visits = createVisits(options.traffic, options.log);
  const routing = createRouting(content, sites.sendRecord);
  const gate = createReadGate();

  /** The causes of this node's own failures may name members, and are not shown. */
  function refuse(thrown: unknown, reply: FastifyReply): FastifyReply {
    const problem = problemOf(thrown);
    if (problem.code === 'internal') onBug(thrown, `gateway ${reply.request.method}`);
    const isVisitors = problem.status < 500 || problem.code === 'bad-request';
    return reply
      .code(problem.status)
      .headers({ ...problemAnswer(problem).headers, ...cors, 'cache-control': 'no-store' })
      .header('x-content-type-options', 'nosniff')
      .type('text/plain; charset=utf-8')
      .send(`${isVisitors ? problem.detail : problem.title}\n`);
  }

  const settings = { maxConcurrentStreams: streamsPerConnectionMax };
  // Fastify's types tell HTTP/2 from HTTP/1, but the handlers use only what both have.
  const transport: object = certificate
    ? { http2: true, ...tlsOptions(certificate, { allowHTTP1: true, settings }) }
    : {};
  const app = Fastify({
    ...transport,
    trustProxy: proxies.length > 0 && [...proxies],
    requestTimeout: requestMsMax,
    connectionTimeout: idleMsMax,
    exposeHeadRoutes: false,
    forceCloseConnections: true,
    frameworkErrors: (thrown, request, reply) => {
      visits.begin({ request, reply });
      refuse(thrown, reply);
    },
  });
  app.server.maxConnections = connectionsMax;
  app.server.on('connection', limits.countConnection);
  // Fastify limits only the sessions of an HTTP/2 server, and not its HTTP/1 connections.
  app.server.on('secureConnection', (socket: Socket & { alpnProtocol: unknown }) => {
    if (socket.alpnProtocol !== 'h2') socket.setTimeout(idleMsMax, () => socket.destroy());
  });
  followCertificate(app, certificate);
  app.setErrorHandler((thrown, _request, reply) => refuse(thrown, reply));
  app.addHook('onRequest', (request, reply, done) => {
    visits.begin({ request, reply });
    reply.headers(cors);
    if (request.method === 'OPTIONS') return void reply.header('allow', methods).send();
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      reply.header('allow', methods);
      const status = request.url.startsWith(routingPrefix) ? 501 : 405;
      throw new ProblemError('bad-request', 'this gateway is read-only', { status });
    }
    limits.takeTurn({ request, reply }, () => gate(done));
  });

  /** Caddy asks this before it obtains a certificate on demand. */
  async function answerProxy(exchange: Exchange): Promise<unknown> {
    const domain = new URLSearchParams(partsOf(exchange).search).get('domain');
    if (!domain) throw wrongField('query.domain', undefined, 'It takes a host name');
    if (!(await sites.isOurs(domain)))
      throw new AgentError('not-found', 'nothing is published at that domain');
    return exchange.reply.header('cache-control', 'no-store').send('ok\n');
  }

  /** What lies at a CID can't change, and neither can the answer of the probe. */
  async function currentPlaceOf(exchange: Exchange): ReturnType<Sites['placeOf']> {
    const place = await sites.placeOf(exchange);
    if (place === null ? exchange.request.url === '/livez' : place.space === 'ipfs') return place;
    const { staleMs } = await content.catchUp();
    if (staleMs) exchange.reply.header('bellwether-stale-ms', String(Math.round(staleMs)));
    return sites.placeOf(exchange);
  }

  async function handle(exchange: Exchange): Promise<unknown> {
    const { request, reply } = exchange;
    const place = await currentPlaceOf(exchange);
    if (place?.record) visits.name(exchange, place.record.name);
    if (place?.space === 'ipfs') visits.name(exchange, otherSites.cid);
    if (place !== null) return sites.send(exchange, place);
    if (request.url.startsWith(sharePathPrefix)) {
      visits.name(exchange, otherSites.share);
      return shares(exchange);
    }
    if (request.url.startsWith(routingPrefix)) return routing(exchange);
    if (partsOf(exchange).path === '/ask') return answerProxy(exchange);
    if (request.url === '/livez') return reply.header('cache-control', 'no-store').send('ok\n');
    throw new AgentError('not-found', 'this gateway serves /ipfs/CID and /ipns/NAME');
  }
  app.route({
    method: ['GET', 'HEAD'],
    url: '*',
    handler: (request, reply) => handle({ request, reply }),
  });

  return {
    server: app,
    listen: async () => {
      const { host, port } = options;
      try {
        await app.listen({ host: listenHostOf(bareHost(host), certificate), port });
      } catch (cause) {
        const code = systemCode(cause);
        const why = code === 'EADDRINUSE' ? 'is in use' : `cannot be opened (${code})`;
        throw new AgentError('port-in-use', `gateway.port ${port} of ${host} ${why}`, { cause });
      }
      return (app.server.address() as AddressInfo).port;
    },
    close: () => app.close(),
  };
}
