/**
 * Access control, checked before a body is read. `Host` must be one of this node's names, which
 * defeats DNS rebinding. Pages of other sites cannot write, and can load only content whose CID
 * they know. The token is required for writes, and for everything when the server listens beyond
 * loopback; `read-token.ts` has the rule for reads on loopback. It is the node's own token, or an
 * API token whose scope covers the route. A token for one name is refused wherever a route is not
 * opened to it. An API token is checked again, against the leader, before a change begins and each
 * time it is proposed.
 */
import { timingSafeEqual } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { isIP } from 'node:net';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { assert } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { isLoopback } from '#base/system/loopback.ts';
import { apiTokenPrefix, covers, type Scope } from '#base/wire/trust/api-token.ts';
import { type AccessServices, beyondName, type Caller, checkScope } from '#cluster/access/api.ts';
import type { ReadToken } from '#cluster/config/schema.ts';
import { withCallerCheck } from '#cluster/replica/caller-check.ts';
import { isNameReference } from '#content/ipld/name-reference.ts';
import type { NameOpening } from './name-tokens.ts';
import { tokenReasonOf } from './read-token.ts';

/** The name in a Host header: lower case, without port and brackets; null if it is malformed. */
export function hostNameOf(header: string | undefined): string | null {
  if (header === undefined) return null;
  const match = /^(?:\[([0-9a-f:.]+)\]|([a-z0-9._-]+))(?::\d{1,5})?$/i.exec(header);
  const name = match?.[1] ?? match?.[2];
  return name === undefined ? null : name.toLowerCase().replace(/\.$/, '');
}

export interface AccessRules {
  /** Address the port listens on. */
  readonly host: string;
  /** More names under which it may be called. */
  readonly names: readonly string[];
  /** The node's own token. */
  readonly token: string;
  readonly access: Omit<AccessServices, 'audit'>;
  /** Serve probes and metrics without a token, under any host name. */
  readonly openProbes: boolean;
  /** Which reads need the token. @default content */
  readonly readToken?: ReadToken;
  /** Refuse a wrong token also where none is needed. */
  readonly refusesWrongTokens?: boolean;
}

/** What a request asks of its caller. */
export interface Need {
  /** A write needs the token on loopback too. What shows only the fleet needs none there. */
  readonly kind: 'write' | 'read' | 'fleet';
  /** @default read */
  readonly scope?: Scope;
  readonly forOneName?: NameOpening | undefined;
}

export interface Access {
  /**
   * Rejects with `forbidden` or `unauthorized`. Resolves with null if no token was needed and none
   * was recognised.
   */
  check(request: FastifyRequest, need: Need): Promise<Caller | null>;
  /** Runs the handler of a request that needs the token, unless that has ended since `check`. */
  whileValid<T>(request: FastifyRequest, handle: () => T): T | Promise<T>;
  /** Ends a response that still runs when its API token expires or is revoked. */
  endWithToken(request: FastifyRequest, reply: FastifyReply): void;
  /** The only check for a route that is `open`. */
  checkHost(request: FastifyRequest): void;
}

const recheckMs = 2000;

const callers = new WeakMap<FastifyRequest, Caller>();

/** For the handler of a route that needs the token. */
export function callerOf(request: FastifyRequest): Caller {
  const caller = callers.get(request);
  assert(caller !== undefined, 'a route that needs the token has a caller');
  return caller;
}

export const isAnonymous = (request: FastifyRequest): boolean => !callers.has(request);

/** For the handler of a read route, which may have no caller. */
export const hasScope = (request: FastifyRequest, scope: Scope): boolean =>
  covers(callers.get(request)?.scope ?? 'read', scope);

/** The one name that the request's token reaches, or null if it is not limited to one. */
export const onlyNameOf = (request: FastifyRequest): string | null =>
  callers.get(request)?.only ?? null;

const safeVerbs = new Set(['GET', 'HEAD', 'OPTIONS']);

/** The paths that `openProbes` opens. */
const probe = /^\/(livez|readyz(\/\w+)?|leader|metrics)\/?(\?|$)/;

/** Whether a page of another site may load it: a stored page loads its own files in this way. */
export function isEmbeddable({ params }: FastifyRequest): boolean {
  const { cid } = (params ?? {}) as { readonly cid?: string };
  return cid !== undefined && !isNameReference(cid);
}

function isCrossSite({ headers }: FastifyRequest): boolean {
  const site = headers['sec-fetch-site'];
  return site === 'cross-site' || site === 'same-site';
}

/** A link from another site may be followed, because that site can't see the page. */
function refuseEmbedding(request: FastifyRequest): void {
  if (!isCrossSite(request) || isEmbeddable(request)) return;
  if (request.headers['sec-fetch-dest'] === 'document') return;
  throw new AgentError(
    'forbidden',
    'a page of another site can load content from this port only by its CID',
  );
}

function refuseCrossSite(request: FastifyRequest): void {
  const { origin, host } = request.headers;
  // The origin is https behind a TLS proxy. `host` has already been checked.
  const strange = origin !== undefined && origin.replace(/^https:/, 'http:') !== `http://${host}`;
  if (isCrossSite(request) || strange)
    throw new AgentError(
      'forbidden',
      `a request from another site (Origin ${origin ?? 'not given'}) is refused; ` +
        'call this port from a page of its own or from a program',
    );
}

const bearerOf = (header: string | undefined): string | undefined =>
  /^Bearer +(\S+)$/i.exec(header ?? '')?.[1];

/** Programs that only take a URL send the token as the password; the user name is ignored. */
function passwordOf(header: string | undefined): string | undefined {
  const encoded = /^Basic +([A-Za-z0-9+/=]+)$/i.exec(header ?? '')?.[1];
  const text = encoded === undefined ? '' : Buffer.from(encoded, 'base64').toString('utf8');
  return text.includes(':') ? text.slice(text.indexOf(':') + 1) : undefined;
}

export const tokenOf = ({ headers: { authorization } }: FastifyRequest): string | undefined =>
  bearerOf(authorization) ?? passwordOf(authorization);

/** Ends a response that still runs once `verify` rejects with `unauthorized`. */
export function endWhenRefused(response: ServerResponse, verify: () => Promise<unknown>): void {
  if (response.closed) return;
  const timer = setInterval(() => {
    verify().catch((thrown: unknown) => {
      if (thrown instanceof AgentError && thrown.code === 'unauthorized') response.destroy();
    });
  }, recheckMs).unref();
  response.once('close', () => clearInterval(timer));
}

export function createAccess(rules: AccessRules): Access {
  // The listen name is part of the URL that this agent advertises.
  const own = isIP(rules.host) === 0 ? [rules.host] : [];
  const names = new Set([...own, ...rules.names].map((name) => name.toLowerCase()));
  const beyondLoopback = !isLoopback(rules.host);
  const { owner, tokens, certificate } = rules.access;
  const wanted = Buffer.from(rules.token);

  /** Compares as many bytes for a token of any length. */
  function isOwnToken(text: string): boolean {
    const given = Buffer.from(text);
    const hasLength = given.length === wanted.length;
    return timingSafeEqual(hasLength ? given : wanted, wanted) && hasLength;
  }

  /** The last Host header that is right on every connection. Most requests repeat it. */
  let knownHost: string | null = null;

  function isOurs(host: string | undefined, localAddress: string | undefined): boolean {
    const name = hostNameOf(host);
    if (name === null) return false;
    if (names.has(name) || isLoopback(name)) {
      knownHost = host ?? null;
      return true;
    }
    const leaf = certificate?.current().leaf;
    if (isIP(name) === 0 ? leaf?.checkHost(name) : leaf?.checkIP(name)) return true;
    // An address cannot be rebound, so the connection's local address is accepted too. A server on
    // `::` sees IPv4 addresses in their IPv6 form.
    return beyondLoopback && name === localAddress?.replace(/^::ffff:/, '');
  }

  function checkHost(request: FastifyRequest): void {
    const { host } = request.headers;
    if (host === knownHost) return;
    // HTTP/1.0 needs none: load balancers probe like that, and no browser does.
    if (host === undefined && request.raw.httpVersion === '1.0') return;
    if (isOurs(host, request.socket.localAddress)) return;
    throw new AgentError(
      'forbidden',
      `Host '${host ?? ''}' is none of this node's names; use ` +
        (beyondLoopback ? "this machine's address" : '127.0.0.1, localhost') +
        " or a name from 'httpHosts' in its config (BELLWETHER_HTTP_HOSTS)",
    );
  }

  function reasonOnLoopback(request: FastifyRequest, isOfFleet: boolean): string | null {
    const { method, url, headers, raw } = request;
    const hostName = hostNameOf(headers.host);
    const read = { method, url, headers, hostName, httpVersion: raw.httpVersion, isOfFleet };
    return tokenReasonOf(read, rules.readToken ?? 'content');
  }

  async function identify(request: FastifyRequest, kind: Need['kind']): Promise<Caller | null> {
    const given = tokenOf(request);
    if (given !== undefined && isOwnToken(given)) return owner;
    // An API token is checked even where none is needed, so that its holder learns of its end.
    if (given?.startsWith(apiTokenPrefix)) return tokens.verify(given, false);
    const isWrong = given !== undefined && rules.refusesWrongTokens === true;
    const mayBeFree = kind !== 'write' && !beyondLoopback && !isWrong;
    const reason = mayBeFree ? reasonOnLoopback(request, kind === 'fleet') : null;
    if (mayBeFree && reason === null) return null;
    const fault = given === undefined ? 'no token was sent' : 'the token is wrong';
    throw new AgentError(
      'unauthorized',
      `${fault}${reason === null ? '' : `, and ${reason}`}: send ` +
        "'Authorization: Bearer TOKEN'; it is in the file http.token of the node's data folder, " +
        "or comes from 'bellwether api-token create'",
    );
  }

  return {
    checkHost,
    async check(request, { kind, scope = 'read', forOneName }) {
      const isSafe = safeVerbs.has(request.method);
      if (rules.openProbes && isSafe && probe.test(request.url)) return null;
      checkHost(request);
      if (isSafe) refuseEmbedding(request);
      else refuseCrossSite(request);
      const caller = await identify(request, kind);
      if (caller === null) return null;
      if (caller.only !== null && !forOneName?.(request, caller.only)) throw beyondName(caller);
      checkScope(caller, scope);
      callers.set(request, caller);
      return caller;
    },
    whileValid(request, handle) {
      if (callerOf(request) === owner) return handle();
      const token = tokenOf(request) ?? '';
      const check = (timeoutMs?: Ms): Promise<void> => tokens.confirm(token, timeoutMs);
      return tokens.verify(token, true).then(() => withCallerCheck(check, handle));
    },
    endWithToken(request, { raw }) {
      if ((callers.get(request) ?? owner) === owner) return;
      endWhenRefused(raw, () => tokens.verify(tokenOf(request) ?? '', false));
    },
  };
}
