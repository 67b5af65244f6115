/** Finds the caller and the operation of an S3 request, and runs it. */
import type { Readable } from 'node:stream';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { degradedReasonText } from '#base/wording/health-text.ts';
import { checkScope } from '#cluster/access/api.ts';
import type { GatewayConfig } from '#cluster/config/gateway-schema.ts';
import { withCallerCheck } from '#cluster/replica/caller-check.ts';
import { anonymousAt } from '#files/buckets/access.ts';
import type { Buckets } from '#files/buckets/buckets.ts';
import { S3Error } from '#files/buckets/error.ts';
import { standsStill } from '#fleet/status/mode.ts';
import type { Agent } from '../http/agent.ts';
import { type VisitorLimits, visitorLimitsOf } from '../http/gateway/public/visitor-limits.ts';
import { endWhenRefused } from '../http/server/access.ts';
import { auditChange } from '../http/server/audit-trail.ts';
import { readersOf } from '../http/server/readers.ts';
import {
  hasSmallBody,
  reading,
  readSmallBody,
  whenGone,
  whole,
} from '../http/server/request-body.ts';
import type { Exchange } from '../http/server/route.ts';
import { withSpaceAdvice } from '../http/server/space-advice.ts';
import { publicOperationOf } from './anonymous.ts';
import {
  type Authenticate,
  createAuthenticator,
  parseSignature,
  type Signed,
} from './authenticate.ts';
import type { Answer, Call, Handler } from './call.ts';
import { corsHeadersOf } from './cors.ts';
import { parseFormSignature, putOfForm } from './form.ts';
import { withFormBody } from './form-body.ts';
import { refuseUnsupported } from './object-headers.ts';
import { handlerOf, isForm, isRead, selectorsOf } from './operations.ts';
import { payloadOf } from './payload.ts';
import type { S3Request } from './request.ts';
import { escapedPath } from './signature.ts';
import { unsignedBody } from './unverified-signature.ts';

const modeKeptMs: Ms = 100;
const neverAborted = new AbortController().signal;

export interface S3Exchange extends Exchange {
  /** Set once a signature has matched. */
  isAuthenticated: boolean;
}

interface Port {
  readonly agent: Agent;
  readonly buckets: Buckets;
  readonly authenticate: Authenticate;
  readonly refuseStandstill: () => void;
  readonly gatewayDomain: string | null;
  readonly visitors: VisitorLimits;
  /** The connections that have carried an anonymous request. */
  readonly counted: WeakSet<object>;
}

interface Operation {
  readonly request: S3Request;
  readonly body: AsyncIterable<Uint8Array>;
  readonly handler?: Handler;
}

/** Omits the values of the query, so a presigned URL's signature reaches no log. */
export function shownPathOf(request: S3Request): string {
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

async function runSigned(
  { agent, buckets, refuseStandstill, gatewayDomain }: Port,
  exchange: S3Exchange,
  { caller, signing }: Signed,
  { request, body, handler: given }: Operation,
): Promise<Answer> {
  const { tokens, audit } = agent.access;
  exchange.isAuthenticated = true;
  const { reply } = exchange;
  const subjects: string[] = [];
  const isChange = !isRead(request);
  if (isChange) {
    checkScope(caller, 'write');
    auditChange(audit, caller, exchange, () => ({ path: shownPathOf(request), subjects }));
  }
  const handler = given ?? handlerOf(request);
  refuseUnsupported(request);
  refuseStandstill();
  let refusal: unknown;
  const call: Call = {
    ...request,
    caller,
    buckets,
    subjects,
    gatewayDomain,
    signal: isChange ? whenGone(reply) : neverAborted,
    payload: payloadOf(request, signing, body, (thrown) => {
      refusal = thrown;
    }),
    async *read(cid, span) {
      // Clients of S3 download many parts at once, and give up after a few refusals.
      await readersOf(agent)(exchange).reserveSoon(span.length);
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

async function runAnonymous(
  { agent, buckets, refuseStandstill, visitors, counted }: Port,
  exchange: Exchange,
  request: S3Request,
): Promise<Answer> {
  const { raw } = exchange.request;
  if (!counted.has(raw.socket) && !raw.socket.destroyed) visitors.countConnection(raw.socket);
  counted.add(raw.socket);
  // Nothing would end the turn of a connection that has closed already.
  if (raw.socket.destroyed) throw new AgentError('stopped', 'the client has left');
  const { action, handler } = publicOperationOf(request);
  const caller = anonymousAt(request.bucket, action);
  await new Promise<void>((start) => visitors.takeTurn(exchange, start));
  refuseStandstill();
  const reader = visitors.admitReader(exchange);
  const checkPolicy = (): Promise<unknown> =>
    buckets.get(caller, request.bucket).catch((thrown: unknown) => {
      throw thrown instanceof S3Error ? new AgentError('unauthorized', thrown.message) : thrown;
    });
  const answer = await handler({
    ...request,
    caller,
    buckets,
    subjects: [],
    gatewayDomain: null,
    signal: neverAborted,
    payload: payloadOf(request, unsignedBody, raw, () => undefined),
    async *read(cid, span) {
      reader.reserve(span.length);
      endWhenRefused(exchange.reply.raw, checkPolicy);
      for await (const block of agent.reads.cat(cid, '', { span })) yield visitors.pace(block);
    },
  });
  if (answer.body instanceof Uint8Array) reader.reserveMore(answer.body.length);
  return answer;
}

function runForm(port: Port, exchange: S3Exchange, { request, body }: Operation): Promise<Answer> {
  return withFormBody(body, request.headers.get('content-type') ?? '', async (form) => {
    const signed = await port.authenticate(parseFormSignature(form), exchange.request.raw);
    return runSigned(port, exchange, signed, putOfForm(request, form, Date.now()));
  });
}

async function answerOf(port: Port, exchange: S3Exchange, request: S3Request): Promise<Answer> {
  const { raw } = exchange.request;
  const cors = await corsHeadersOf(port.buckets, request);
  const vary = 'Origin, Access-Control-Request-Method, Access-Control-Request-Headers';
  exchange.reply.headers({ ...cors, vary });
  if (request.method === 'OPTIONS') {
    if (cors !== null) return {};
    throw new S3Error('AccessForbidden', "the bucket's CORS rules do not allow this request");
  }
  const withBody = (run: (operation: Operation) => Promise<Answer>): Promise<Answer> =>
    isRead(request) || hasSmallBody(raw)
      ? run({ request, body: bodyOf(exchange, raw) })
      : reading(raw, (body) => run({ request, body: bodyOf(exchange, body) }));
  if (isForm(request)) return withBody((posted) => runForm(port, exchange, posted));
  const signature = parseSignature(request, raw);
  if (signature === null) return runAnonymous(port, exchange, request);
  const signed = await port.authenticate(signature, raw);
  return withBody((operation) => runSigned(port, exchange, signed, operation));
}

export type Responder = (exchange: S3Exchange, request: S3Request) => Promise<Answer>;

export const createResponder = (
  agent: Agent,
  buckets: Buckets,
  gateway: GatewayConfig,
): Responder =>
  answerOf.bind(null, {
    agent,
    buckets,
    visitors: visitorLimitsOf(agent, gateway),
    gatewayDomain: gateway.domain,
    authenticate: createAuthenticator(agent.access.tokens),
    refuseStandstill: createStandstillCheck(agent),
    counted: new WeakSet(),
  });
