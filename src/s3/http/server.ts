/**
 * The S3 port. It checks a request's signature, calls one operation on buckets and sends the
 * answer. S3 tells its operations apart by query and headers, so one hook takes the place of
 * routes.
 */
import type { OutgoingHttpHeaders } from 'node:http';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import Fastify, { type FastifyReply } from 'fastify';
import type { Ms } from '../../base/brand.ts';
import type { Agent } from '../../http/agent.ts';
import { endWhenRefused } from '../../http/server/access.ts';
import { auditChange } from '../../http/server/audit-trail.ts';
import { started } from '../../http/server/byte-range.ts';
import {
  answerEverybody,
  inRequestOrder,
  limitBody,
  refuseBytes,
} from '../../http/server/connections.ts';
import { listenOn, noSchemas } from '../../http/server/listening.ts';
import { createReadGate } from '../../http/server/read-gate.ts';
import { type Reader, readersOf } from '../../http/server/readers.ts';
import {
  hasSmallBody,
  reading,
  readSmallBody,
  whenGone,
  whole,
} from '../../http/server/request-body.ts';
import type { Exchange } from '../../http/server/route.ts';
import { withSpaceAdvice } from '../../http/server/space-advice.ts';
import { followCertificate, tlsOptions } from '../../http/server/tls.ts';
import { checkScope } from '../../node/access/api.ts';
import { withCallerCheck } from '../../node/access/caller-check.ts';
import { standsStill } from '../../status/mode.ts';
import { degradedReasonText } from '../../wording/health-text.ts';
import type { Buckets } from '../buckets.ts';
import { S3Error } from '../error.ts';
import { createAuthenticator, type Signed } from './authenticate.ts';
import type { Answer, Call } from './call.ts';
import { corsHeadersOf } from './cors.ts';
import { failureOf } from './errors.ts';
import { refuseUnserved } from './object-headers.ts';
import { handlerOf, isRead, selectorsOf } from './operations.ts';
import { payloadOf } from './payload.ts';
import { type S3Request, s3RequestOf } from './request.ts';
import { escapedPath } from './signature.ts';

const connectionsMax = 4096;
const requestsPerIteration = 8;
const modeKeptMs: Ms = 100;
const roomEveryMs: Ms = 50;
const roomMsMax: Ms = 20_000;
const neverAborted = new AbortController().signal;

export interface S3Options {
  readonly host: string;
  readonly port: number;
  /** More names of this node. A bucket may stand before each. */
  readonly names: readonly string[];
  readonly onBug: (error: unknown, request: string) => void;
}

export interface S3Server {
  readonly port: number;
  close(): Promise<void>;
}

/** It has no field of the query's values, so a presigned URL's signature reaches no log. */
function shownPathOf(request: S3Request): string {
  const selectors = selectorsOf(request).join('&');
  return `s3://${escapedPath(`${request.bucket}/${request.key}`)}${selectors && `?${selectors}`}`;
}

/** A client that waits for `100 Continue` sends nothing if it is refused before. */
async function* bodyOf({ request, reply }: Exchange, body: Readable): AsyncGenerator<Uint8Array> {
  if (/100-continue/i.test(request.headers.expect ?? '')) reply.raw.writeContinue();
  try {
    if (hasSmallBody(request.raw)) yield await readSmallBody(body);
    else yield* whole(body);
  } catch {
    throw new S3Error('IncompleteBody', 'the body broke off before its end');
  }
}

/** Clients of S3 download many parts at once, and give up after a few refusals. */
async function reserveSoon(reader: Reader, bytes: number): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += roomEveryMs)
    try {
      return reader.reserve(bytes);
    } catch (thrown) {
      if (reader.signal.aborted || waitedMs >= roomMsMax) throw thrown;
      await sleep(roomEveryMs);
    }
}

async function send(reply: FastifyReply, { status = 200, headers = {}, body }: Answer) {
  // Fastify's own sending is a large part of a small object's cost.
  if (body instanceof Uint8Array && 'content-length' in headers) {
    const all = Object.assign(reply.getHeaders() as OutgoingHttpHeaders, headers);
    reply.raw.writeHead(status, all).end(body);
    return;
  }
  const isWhole = body === undefined || body instanceof Uint8Array;
  const payload = isWhole ? body : await started(body);
  reply.code(status).headers(headers).send(payload);
}

/** A node that applies no more entries can serve no request, and says so at once. */
function createStandstillCheck(agent: Agent): () => void {
  let mode = agent.readiness();
  let askedMs = performance.now();
  return () => {
    if (performance.now() - askedMs > modeKeptMs) {
      mode = agent.readiness();
      askedMs = performance.now();
    }
    if (!standsStill(mode)) return;
    const why = degradedReasonText(mode.degradedReason);
    throw new S3Error('ServiceUnavailable', `${why}; use another node`);
  };
}

function createResponder(agent: Agent, buckets: Buckets, { host, names, onBug }: S3Options) {
  const { tokens, audit, certificate } = agent.access;
  const authenticate = createAuthenticator(tokens);
  const refuseStandstill = createStandstillCheck(agent);
  const own = new Set(['localhost', host, ...names].map((name) => name.toLowerCase()));
  const isOurs = (name: string): boolean =>
    own.has(name) ||
    certificate?.current().leaf.checkHost(name, { wildcards: false }) !== undefined;

  async function run(exchange: Exchange, request: S3Request, signed: Signed, body: Readable) {
    const { caller } = signed;
    const { reply } = exchange;
    const subjects: string[] = [];
    const isChange = !isRead(request);
    if (isChange) {
      checkScope(caller, 'write');
      auditChange(audit, caller, exchange, () => ({ path: shownPathOf(request), subjects }));
    }
    const handler = handlerOf(request);
    refuseUnserved(request);
    refuseStandstill();
    let refusal: unknown;
    const call: Call = {
      ...request,
      caller,
      buckets,
      subjects,
      signal: isChange ? whenGone(reply) : neverAborted,
      payload: payloadOf(request, signed, bodyOf(exchange, body), (thrown) => {
        refusal = thrown;
      }),
      async *read(cid, span) {
        await reserveSoon(readersOf(agent)(exchange), span.length);
        endWhenRefused(reply.raw, () => tokens.callerOfKey(caller.id));
        yield* agent.reads.cat(cid, '', { span });
      },
    };
    if (isChange) {
      const check = async (timeoutMs?: Ms) => void (await tokens.callerOfKey(caller.id, timeoutMs));
      return withCallerCheck(check, () => handler(call)).catch(async (thrown: unknown) => {
        throw refusal ?? (await withSpaceAdvice(agent, thrown, caller.only));
      });
    }
    const answer = await handler(call);
    // The read has caught up with the leader, so this sees every acknowledged revocation.
    await tokens.callerOfKey(caller.id);
    return answer;
  }

  async function answerOf(exchange: Exchange, request: S3Request): Promise<Answer> {
    const { raw } = exchange.request;
    const cors = await corsHeadersOf(buckets, request);
    const vary = 'Origin, Access-Control-Request-Method, Access-Control-Request-Headers';
    exchange.reply.headers({ ...cors, vary });
    if (request.method === 'OPTIONS') {
      if (cors !== null) return {};
      throw new S3Error('AccessForbidden', "the bucket's CORS rules do not allow this request");
    }
    const signed = await authenticate(request, raw);
    if (isRead(request) || hasSmallBody(raw)) return run(exchange, request, signed, raw);
    return reading(raw, (body) => run(exchange, request, signed, body));
  }

  return async (exchange: Exchange, refused?: unknown): Promise<void> => {
    const { request: given, reply } = exchange;
    let request: S3Request | undefined;
    try {
      if (refused !== undefined) throw refused;
      request = s3RequestOf(given.raw, given.originalUrl, isOurs);
      await send(reply, await answerOf(exchange, request));
    } catch (thrown) {
      const { answer, isBug } = failureOf(thrown, agent.nameOf);
      if (isBug) onBug(thrown, `${given.method} ${request && shownPathOf(request)}`);
      if (!reply.sent) await send(reply, answer);
    }
  };
}

/** Throws `port-in-use`. */
export async function openS3Port(agent: Agent, options: S3Options): Promise<S3Server> {
  const { certificate } = agent.access;
  const respond = createResponder(agent, await agent.pinset.buckets(), options);
  const gate = createReadGate(requestsPerIteration);
  const app = Fastify({
    logger: false,
    ...tlsOptions(certificate),
    ...noSchemas,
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
        respond({ request, reply }, refused).catch(() => reply.raw.destroy());
      }),
    );
  });
  const port = await listenOn(app, { ...options, certificate, setting: '--s3-port' });
  return { port, close: () => app.close() };
}
