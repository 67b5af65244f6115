/** Fetches single blocks from a trustless IPFS gateway. The caller checks their hashes. */
import { isIP } from 'node:net';
import { AgentError, errorText } from '../../../base/error.ts';
import { createHttpClient, type HttpResponse } from '../../../system/http-client.ts';
import { bareHostOf } from '../../../system/loopback.ts';
import { type BlockSource, blockBytesMax } from '../../stores/block-source.ts';

const redirectsMax = 3;
const redirectStatuses = [301, 302, 303, 307, 308];
const connections = 16;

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

async function blockIn({ body }: HttpResponse): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > blockBytesMax) throw new Error(`an answer of more than ${blockBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export function createGatewaySource(base: string): BlockSource & { close(): Promise<void> } {
  const gateway = new URL(base);
  const root = `${gateway.origin}${gateway.pathname.replace(/(\/ipfs)?\/*$/, '')}`;
  const http = createHttpClient({ connections });

  async function fetchBlock(first: URL, signal: AbortSignal): Promise<Uint8Array | null> {
    let hop: Hop = { url: first, host: first.host };
    for (let redirects = 0; ; redirects++) {
      const headers = { accept: 'application/vnd.ipld.raw', host: hop.host };
      const response = await http.request(hop.url, { method: 'GET', headers, signal });
      const status = response.statusCode;
      if (status < 300) return blockIn(response);
      await response.body.dump();
      if (status === 404) return null;
      const target = URL.parse(String(response.headers.location ?? ''), hop.url.href);
      if (!redirectStatuses.includes(status) || target === null) throw new Error(`HTTP ${status}`);
      if (redirects === redirectsMax)
        throw new Error(`HTTP ${status} after ${redirectsMax} redirects`);
      const next = hopTo(gateway, target);
      if (next === null) throw new Error(`HTTP ${status} to ${target.origin} is not followed`);
      hop = next;
    }
  }

  return {
    name: `the gateway ${root}`,
    get: (cid, signal) =>
      fetchBlock(new URL(`${root}/ipfs/${cid}?format=raw`), signal).catch((cause: unknown) => {
        if (signal.aborted) throw new AgentError('timeout', 'no answer in time', { cause });
        throw new AgentError('unavailable', errorText(cause), { cause });
      }),
    close: http.close,
  };
}
