/**
 * Decides whether a read on a loopback port needs the token. By default only the state of the fleet
 * is free, because any local user can connect, and a reverse proxy there passes on the requests of
 * others. A proxy that leaves no sign can't be told from a program.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isLoopback } from '#base/system/loopback.ts';
import type { ReadToken } from '#cluster/config/schema.ts';

export interface LoopbackRead {
  readonly method: string;
  readonly url: string;
  readonly httpVersion: string;
  readonly headers: IncomingHttpHeaders;
  /** The name in its `Host` header, or null. */
  readonly hostName: string | null;
  /** Whether its route only shows the fleet; see fleet-reads.ts. */
  readonly isOfFleet: boolean;
}

const forwarding =
  /^(via|(x-(original-)?)?forwarded(-.+)?|x-real-ip|.+-(client|connecting)-ip|x-envoy-.+)$/;

const healthProbe = /^\/(livez|readyz(\/\w+)?|leader)\/?(\?|$)/;
/** Their bodies describe the cluster, so only their status codes are always open. */
const detailedProbe = /^\/(status|safe-to-stop)\/?(\?|$)/;

const isProbe = ({ method, url }: LoopbackRead): boolean =>
  healthProbe.test(url) || ((method === 'HEAD' || method === 'OPTIONS') && detailedProbe.test(url));

/** The name of a header that proxies add, if the request has one. */
export const forwardingHeaderIn = (headers: object): string | undefined =>
  Object.keys(headers).find((name) => forwarding.test(name));

function signOfProxy({ headers, hostName, httpVersion }: LoopbackRead): string | null {
  const header = forwardingHeaderIn(headers);
  if (header !== undefined) return `has the header ${header}`;
  // Before 1.29.7, nginx speaks HTTP/1.0 by default. Later ones leave no sign.
  if (httpVersion === '1.0') return 'uses HTTP/1.0';
  return hostName !== null && isLoopback(hostName) ? null : 'has a Host that is not loopback';
}

/** Why a read on a loopback port needs the token, or null if it needs none. */
export function tokenReasonOf(read: LoopbackRead, setting: ReadToken): string | null {
  if (setting === 'beyond-loopback' || isProbe(read)) return null;
  if (setting === 'always') return "'readToken' is always";
  if (setting === 'content' && !read.isOfFleet)
    return "only the fleet's status is open without one";
  const sign = signOfProxy(read);
  return sign && `the request ${sign}, so it may come through a proxy`;
}
