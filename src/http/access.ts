/**
 * Access control, checked before a body is read. `Host` must be one of this node's names, which
 * defeats DNS rebinding. Cross-site browser requests cannot write. The token is required for
 * writes, and for everything when the server listens beyond loopback.
 */
import { hash, timingSafeEqual } from 'node:crypto';
import { BlockList, isIP } from 'node:net';
import type { FastifyRequest } from 'fastify';
import { AgentError } from '../base/error.ts';

const loopback = new BlockList();
loopback.addSubnet('127.0.0.0', 8, 'ipv4');
loopback.addAddress('::1', 'ipv6');

/** Whether an address or name means this machine only. */
export function isLoopback(host: string): boolean {
  if (host === 'localhost') return true;
  const family = isIP(host);
  if (family === 0) return false;
  return loopback.check(host, family === 4 ? 'ipv4' : 'ipv6');
}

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
  readonly token: string;
  /** Serve probes and metrics without a token, under any host name. */
  readonly openProbes: boolean;
}

export interface Access {
  /** Throws `forbidden` or `unauthorized`; `write` is what the route says. */
  check(request: FastifyRequest, write: boolean): void;
  /** The only check for a route that is `open`. */
  checkHost(request: FastifyRequest): void;
}

const safeVerbs = new Set(['GET', 'HEAD', 'OPTIONS']);

/** The paths that `openProbes` opens. */
const probe = /^\/(livez|readyz|leader|metrics)\/?(\?|$)/;

function refuseCrossSite(request: FastifyRequest): void {
  const { origin, host } = request.headers;
  const site = request.headers['sec-fetch-site'];
  const crossing = site === 'cross-site' || site === 'same-site';
  // The origin is https behind a TLS proxy. `host` has already been checked.
  const strange = origin !== undefined && origin.replace(/^https:/, 'http:') !== `http://${host}`;
  if (crossing || strange)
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

export function createAccess(rules: AccessRules): Access {
  // The listen name is part of the URL that this agent advertises.
  const own = isIP(rules.host) === 0 ? [rules.host] : [];
  const names = new Set([...own, ...rules.names].map((name) => name.toLowerCase()));
  const beyondLoopback = !isLoopback(rules.host);
  const wanted = hash('sha256', rules.token, 'buffer');

  function isOurs(host: string | undefined, localAddress: string | undefined): boolean {
    const name = hostNameOf(host);
    if (name === null) return false;
    if (name === 'localhost' || names.has(name) || isLoopback(name)) return true;
    // An address cannot be rebound, so the connection's local address is accepted too. A server on
    // `::` sees IPv4 addresses in their IPv6 form.
    return beyondLoopback && name === localAddress?.replace(/^::ffff:/, '');
  }

  function checkHost(request: FastifyRequest): void {
    const { host } = request.headers;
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

  function checkToken(request: FastifyRequest): void {
    const given = tokenOf(request);
    if (given !== undefined && timingSafeEqual(hash('sha256', given, 'buffer'), wanted)) return;
    throw new AgentError(
      'unauthorized',
      `${given === undefined ? 'no token was sent' : 'the token is wrong'}: send ` +
        "'Authorization: Bearer TOKEN'; it is in the file http.token of the node's data folder",
    );
  }

  return {
    checkHost,
    check(request, write) {
      const isSafe = safeVerbs.has(request.method);
      if (rules.openProbes && isSafe && probe.test(request.url)) return;
      checkHost(request);
      if (!isSafe) refuseCrossSite(request);
      if (write || beyondLoopback) checkToken(request);
    },
  };
}
