/**
 * The HTTP server. It checks each request for access, then role, then fields, and turns every
 * failure into a problem document. Handlers only call the agent, and a failed request never stops
 * the process.
 */

import { Readable } from 'node:stream';
import type {
  FastifyInstance,
  FastifyReply,
  FastifyRequest,
  onSendHookHandler,
  RouteOptions,
} from 'fastify';
import Fastify from 'fastify';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { validatorOf } from '#base/validation.ts';
import type { Caller } from '#cluster/access/api.ts';
import type { ReadToken } from '#cluster/config/schema.ts';
import type { Consistency } from '#cluster/replica/confirmations.ts';
import type { PublicAddress, PublicGateway } from '#files/publish/address.ts';
import type { Agent } from '../agent.ts';
import { createAccess, isAnonymous, isEmbeddable, type Need, onlyNameOf } from './access.ts';
import { auditRequest, isAudited, keepAnswer } from './audit-trail.ts';
import { checkDigests } from './body-digest.ts';
import { answerEverybody, inRequestOrder, limitBody, refuseBytes } from './connections.ts';
import { type Dialect, dialectScopeOf, sendError } from './dialect.ts';
import { hideContent, needsHiding, showsOnlyFleet } from './fleet-reads.ts';
import { confirmRead } from './fresh-reads.ts';
import { createHttpMetrics } from './http-metrics.ts';
import { takeJson } from './json-body.ts';
import { listenOn, noSchemas } from './listening.ts';
import { byHandler } from './name-tokens.ts';
import { lacksNode, refuseOtherNode } from './other-node.ts';
import {
  encodingRefusal,
  formRefusal,
  problemOf,
  refusePart,
  sendProblem,
  typeRefusal,
  withNodeNames,
} from './problem.ts';
import { createReadGate } from './read-gate.ts';
import { inRequestSpan, traceRequest } from './request-tracing.ts';
import type { Route } from './route.ts';
import { routesOfAgent } from './routes.ts';
import { scopeOf } from './scopes.ts';
import { withSpaceAdvice } from './space-advice.ts';
import { followCertificate, tlsOptions } from './tls.ts';
import { createUnknown, verbsOf, withoutBody } from './verbs.ts';

/** Largest JSON body: what fits into one log entry. */
const bodyBytesMax = 1024 * 1024;
const connectionsMax = 4096;
const paramCharactersMax = 6000;

export interface HttpServerOptions {
  /** Address to listen on; beyond loopback every path asks for the token. */
  readonly host: string;
  /** 0 takes a free one. */
  readonly port: number;
  /** More names that `Host` may carry. */
  readonly names: readonly string[];
  /** Serve `/livez`, `/readyz`, `/leader` and `/metrics` without a token. @default false */
  readonly openProbes?: boolean;
  /** Which reads need the token. @default content */
  readonly readToken?: ReadToken;
  /** That of reads which name none. @default linearizable */
  readonly consistency?: Consistency;
  readonly version: string;
  /** Where this node's public gateway is, if it has one. */
  readonly gateway?: PublicGateway | null | undefined;
  /** The gateway that public links lead to. @default this node's */
  readonly publicAddress?: () => PublicAddress | null;
  /** Called for every internal error; the client gets a neutral text. */
  readonly onBug: (error: unknown, request: string) => void;
}

export interface HttpServer {
  /** Throws `port-in-use`. */
  listen(): Promise<{ port: number }>;
  close(): Promise<void>;
  /** For tests without a socket. */
  readonly server: FastifyInstance;
  readonly routes: readonly Route[];
}

const pathOf = (request: FastifyRequest): string => request.url.split('?')[0] ?? '';

/** A leecher only reads; the error names a node that takes writes. */
function refuseByRole(agent: Agent, { fromLeecher }: Route): void {
  const { name, statusUrl } = agent.leader().leader ?? {};
  const where = statusUrl
    ? `the leader at ${statusUrl} on ${name}`
    : (name ?? 'a master or worker');
  const instead = fromLeecher?.(where) ?? `send it to ${where}`;
  throw new AgentError('forbidden', `this node is a leecher: it is read-only; ${instead}`);
}

/**
 * Checks the content type for this route; the server itself accepts the types of all routes. No
 * route takes a compressed or partial body.
 */
function refuseByType(
  request: FastifyRequest,
  { streams, body, takesAnyFile }: Route,
  all: Set<string>,
  takesAny: boolean,
): void {
  const { 'content-encoding': encoding = 'identity' } = request.headers;
  const isPlain = /^\s*(identity)?\s*$/i.test(encoding);
  const takesBody = streams !== undefined || body !== undefined;
  if (!isPlain && takesBody) throw encodingRefusal(encoding);
  const range = request.headers['content-range'];
  if (takesBody && range !== undefined) refusePart(range);
  const type = request.headers['content-type']?.split(';')[0]?.trim().toLowerCase();
  if (takesAnyFile && !streams?.includes(type ?? '')) {
    if (type?.startsWith('multipart/')) throw formRefusal();
    request.headers['content-type'] = streams?.[0];
    return;
  }
  if (type === undefined || takesAny) return;
  if (streams ? !streams.includes(type) : body !== undefined && all.has(type)) throw typeRefusal();
}

const fastifyPath = (url: string): string =>
  url.replace(/\{\*\w+\}/, '*').replace(/\{(\w+)\}/g, ':$1');

/** An unread stream of another content type counts as no body. */
const isNothing = (body: unknown): boolean =>
  body === undefined || body === null || body instanceof Readable || Object.keys(body).length === 0;
const noBody = z.custom(isNothing, 'This path takes no body');

/**
 * Routes under /v1/ refuse unknown input instead of ignoring it. A client would otherwise believe
 * that, say, `expectedVersion` in the body of a DELETE had been checked.
 */
function schemaOf({ method, url, params, query, body, streams }: Route): Record<string, z.ZodType> {
  const isOurs = url.startsWith('/v1/');
  const taken = body ?? (isOurs && method !== 'GET' && !streams ? noBody : undefined);
  const asked = query ?? (isOurs ? z.strictObject({}) : undefined);
  return {
    ...(params ? { params } : {}),
    ...(asked ? { querystring: asked } : {}),
    ...(taken ? { body: taken } : {}),
  };
}

/** The refusal of a token for one name tells its holder that name. */
const forCaller: onSendHookHandler = (request, reply, payload, done) =>
  done(
    null,
    isAnonymous(request) && reply.statusCode !== 403 ? hideContent(reply, payload) : payload,
  );

/** Serves our own API, or the routes of `dialect` in its place. */
export function createHttpServer(
  agent: Agent,
  options: HttpServerOptions,
  dialect?: Dialect,
): HttpServer {
  const { host, names, openProbes = false, version, gateway = null, onBug } = options;
  const { consistency = 'linearizable', readToken = 'content' } = options;
  const metrics = createHttpMetrics();
  const { audit, certificate } = agent.access;
  const access = createAccess({
    host,
    names,
    token: agent.token,
    access: agent.access,
    openProbes,
    readToken,
    refusesWrongTokens: dialect !== undefined,
  });
  /** Our own paths are no secret on loopback, where /openapi.json lists them. */
  const ofNoRoute: Need = dialect ? { kind: 'read', forOneName: byHandler } : { kind: 'fleet' };
  const gate = createReadGate();
  const { publicAddress = () => gateway } = options;
  const routes = dialect?.routes ?? routesOfAgent(agent, metrics, version, gateway, publicAddress);
  const refuse = (thrown: unknown, request: FastifyRequest, reply: FastifyReply): FastifyReply => {
    const problem = withNodeNames(problemOf(thrown), agent.nameOf);
    if (problem.code === 'internal') onBug(thrown, `${request.method} ${pathOf(request)}`);
    return dialect ? sendError(dialect, reply, problem) : sendProblem(reply, problem);
  };
  // Our access check reports a missing Host header.
  const http = { requireHostHeader: false };
  const app = Fastify({
    logger: false,
    http,
    ...tlsOptions(certificate, http),
    clientErrorHandler: refuseBytes,
    frameworkErrors: (thrown, request, reply) => {
      access.check(request, { kind: ofNoRoute.kind }).then(
        () => void refuse(thrown, request, reply),
        (refused: unknown) => void refuse(refused, request, reply),
      );
    },
    ...noSchemas,
    bodyLimit: bodyBytesMax,
    forceCloseConnections: true,
    exposeHeadRoutes: false,
    routerOptions: { maxParamLength: paramCharactersMax },
  });
  app.server.maxConnections = connectionsMax;
  answerEverybody(app.server);
  followCertificate(app, certificate);
  app.removeContentTypeParser('text/plain');
  takeJson(app);
  const streams = new Set(routes.flatMap((each) => each.streams ?? []));
  for (const type of streams)
    app.addContentTypeParser(type, (_request, payload, done) => done(null, payload));
  // Clients of kubo name a content type for requests that have no body.
  if (dialect) app.addContentTypeParser('*', (_request, _payload, done) => done(null));
  app.setValidatorCompiler<z.ZodType>(({ schema, httpPart }) =>
    validatorOf(schema, httpPart ?? 'body'),
  );

  app.setErrorHandler(async (thrown, request, reply) =>
    refuse(await withSpaceAdvice(agent, thrown, onlyNameOf(request)), request, reply),
  );
  app.addHook('onRequest', (request, reply, done) => {
    limitBody(request, reply, 'streams' in request.routeOptions.config);
    done();
  });
  const unknownPath = metrics.observer('unknown');
  const answerUnknown = createUnknown(routes);
  app.setNotFoundHandler(async (request, reply) => {
    if (dialect && request.method === 'OPTIONS') {
      // A browser's preflight has no token. Like that of a new kubo, the answer allows no origin.
      access.checkHost(request);
      return reply.code(204).header('vary', 'Origin').send();
    }
    // An unauthorised client must not learn which paths exist.
    await access.check(request, ofNoRoute);
    if (dialect) throw dialect.unknown(request.method, pathOf(request));
    answerUnknown(request, reply);
    unknownPath(reply.statusCode, reply.elapsedTime / 1000);
    return reply;
  });
  for (const each of routes) {
    const write = each.access !== 'read';
    const name = `${each.method} ${each.url}`;
    const observe = metrics.observer(name);
    const scope = dialect ? dialectScopeOf(each) : scopeOf(each);
    const isOfFleet = dialect === undefined && showsOnlyFleet(each);
    const kind = write ? 'write' : isOfFleet ? 'fleet' : 'read';
    const need: Need = { kind, scope, forOneName: each.forOneName };
    const isOnlyLocal = dialect === undefined && lacksNode(each);
    async function admit(request: FastifyRequest, reply: FastifyReply): Promise<void> {
      if (each.open) access.checkHost(request);
      else admitCaller(request, reply, await access.check(request, need));
      if (isOnlyLocal) refuseOtherNode(agent, request);
    }
    function admitCaller(
      request: FastifyRequest,
      reply: FastifyReply,
      caller: Caller | null,
    ): void {
      access.endWithToken(request, reply);
      // Over plain HTTP beyond loopback, a browser does not say which site a request is for.
      if (!write && !isEmbeddable(request))
        reply.header('cross-origin-resource-policy', 'same-origin');
      if (caller && write && isAudited(each)) auditRequest(audit, caller, request, reply);
      if (each.access === 'write' && agent.role === 'leecher') refuseByRole(agent, each);
      refuseByType(request, each, streams, dialect !== undefined);
    }
    async function admitChange(request: FastifyRequest, reply: FastifyReply): Promise<void> {
      if (each.writesIf?.(request.body) !== true) return;
      const caller = await access.check(request, { kind: 'write', scope: 'admin' });
      if (caller) auditRequest(audit, caller, request, reply);
    }
    const confirm = (request: FastifyRequest, reply: FastifyReply): Promise<void> =>
      confirmRead(agent, each, consistency, { request, reply });
    function handle(request: FastifyRequest, reply: FastifyReply): unknown {
      const run = (): unknown => inRequestSpan(request, () => each.handle({ request, reply }));
      const needsToken = write || each.writesIf?.(request.body) === true;
      return needsToken ? access.whileValid(request, run) : run();
    }
    const onSend = isOfFleet && readToken === 'content' && needsHiding(each) ? [forCaller] : [];
    const served: RouteOptions = {
      method: verbsOf(each),
      url: fastifyPath(each.url),
      schema: schemaOf(each),
      config: each.streams ? { streams: true } : {},
      onRequest: (request, reply, done) => {
        traceRequest(each.url, request, reply);
        inRequestOrder(request, reply, write, () => {
          admit(request, reply).then(() => (write ? done() : gate(done, each.weight)), done);
        });
      },
      preParsing: each.streams || each.body ? [checkDigests] : [],
      preSerialization: write && each.method === 'POST' ? [keepAnswer] : [],
      onResponse: (_request, reply, done) => {
        observe(reply.statusCode, reply.elapsedTime / 1000);
        done();
      },
      preHandler: [...(each.writesIf ? [admitChange] : []), ...(each.confirms ? [confirm] : [])],
      handler: handle,
    };
    if (each.probe === true) {
      for (const url of [served.url, `${served.url}/`])
        app.route({ ...served, onSend: [...onSend, withoutBody], url });
    } else app.route({ ...served, onSend });
  }

  return {
    server: app,
    routes,
    async listen() {
      const setting = dialect?.setting ?? '--http-port';
      return { port: await listenOn(app, { host, port: options.port, certificate, setting }) };
    },
    close: () => app.close(),
  };
}
