/** Asks a trustless IPFS gateway for a block or a record, and follows its redirects. */
import { isIP } from 'node:net';
import type { HttpClient, HttpResponse } from '#base/system/http-client.ts';
import { bareHostOf } from '#base/system/loopback.ts';
import { type Waiter, withinRateLimit } from './rate-limit.ts';

const redirectsMax = 3;
const redirectStatuses = [301, 302, 303, 307, 308];

/** Where to connect, and the host to ask for. */
interface Hop {
  readonly url: URL;
  readonly host: string;
}

/**
 * A gateway may send us to itself, to a subdomain, or to a named host with TLS. Anything else could
 * be a service of this network, so the result is null.
 */
export function hopTo(gateway: URL, target: URL): Hop | null {
  const { hostname, protocol, port, host } = target;
  const isBelow = hostname.endsWith(`.${gateway.hostname}`);
  const isOwn = hostname === gateway.hostname || isBelow;
  if (isOwn && protocol === gateway.protocol && port === gateway.port) {
    const url = new URL(target);
    // kubo redirects to CID.ipfs.localhost, which many resolvers do not know.
    if (gateway.hostname === 'localhost') url.hostname = 'localhost';
    return { url, host };
  }
  const isNamed = isIP(bareHostOf(target)) === 0 && !/(^|\.)localhost\.?$/.test(hostname);
  return protocol === 'https:' && isNamed ? { url: target, host } : null;
}

/** What precedes `/ipfs/` and `/ipns/` in the URLs of a configured gateway. */
export function gatewayRootOf(base: string): string {
  const { origin, pathname } = new URL(base);
  return `${origin}${pathname.replace(/(\/ipfs)?\/*$/, '')}`;
}

async function bodyOf(
  { body }: HttpResponse,
  { bytesMax, onBytes }: GatewayRequest,
): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`an answer of more than ${bytesMax} bytes`);
    chunks.push(chunk);
    onBytes?.(chunk.length);
  }
  return Buffer.concat(chunks);
}

interface GatewayRequest extends Waiter {
  readonly accept: string;
  readonly bytesMax: number;
  readonly onBytes?: ((count: number) => void) | undefined;
}

/** The body of the answer, or null for a 404. */
export async function askGateway(
  http: HttpClient,
  first: URL,
  request: GatewayRequest,
): Promise<Uint8Array | null> {
  const { accept, signal } = request;
  let hop: Hop = { url: first, host: first.host };
  for (let redirects = 0; ; redirects++) {
    const headers = { accept, host: hop.host };
    const send = (): Promise<HttpResponse> =>
      http.request(hop.url, { method: 'GET', headers, signal });
    const response = await withinRateLimit(first.origin, request, send);
    const { statusCode: status, headers: got } = response;
    if (status < 300) return bodyOf(response, request);
    await response.body.dump();
    if (status === 404) return null;
    const isRedirect = redirectStatuses.includes(status) && typeof got.location === 'string';
    const target = isRedirect ? URL.parse(`${got.location}`, hop.url.href) : null;
    if (target === null) throw new Error(`HTTP ${status}`);
    if (redirects === redirectsMax)
      throw new Error(`HTTP ${status} after ${redirectsMax} redirects`);
    const next = hopTo(first, target);
    if (next === null) throw new Error(`HTTP ${status} to ${target.origin} is not followed`);
    hop = next;
  }
}
