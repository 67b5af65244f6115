/** What all responses of the gateways share: the resolved request, and its caching headers. */

import type { CID } from 'multiformats/cid';
import type { PathWalk } from '#content/ipld/resolve-path.ts';
import type { SiteHeaders } from '#content/ipld/site/headers-file.ts';
import type { Redirect } from '#content/ipld/site/redirects-file.ts';
import type { Blocks, OpenBlocks } from '#files/pins/blocks.ts';
import { isNotModified } from '../server/read-conditions.ts';
import { forwardingHeaderIn } from '../server/read-token.ts';
import type { Reader } from '../server/readers.ts';
import type { Exchange } from '../server/route.ts';
import type { Compressor } from './compression.ts';
import type { GatewayQuery, Negotiated } from './formats.ts';

/** How a port presents the content below one CID. */
export interface Mount {
  /** `/ipfs/CID` or `/ipns/NAME`. */
  readonly contentPath: string;
  /** The name of a share, which pages and archives show in its place. */
  readonly title?: string;
  /** What precedes the content's paths in a URL. Empty if it has an origin of its own. */
  readonly prefix: string;
  /** It is served on the API's port, and not by the public gateway. */
  readonly isOnApi?: boolean;
  readonly cacheControl: string;
  /** The cache control of generated pages, which a later release may write differently. */
  readonly pageCacheControl: string;
  /** Replaces the gateway's own rule for the CIDs that a request may start at. */
  readonly open?: OpenBlocks | undefined;
  /** Set if only files are served: no listing, archive or block. */
  readonly isFilesOnly?: boolean;
  /** The version that lends the files which this one lacks. */
  readonly previous?: CID | null;
}

/** What applies to a request for a page or a file at a site's own origin. */
export interface Site {
  readonly redirects: readonly Redirect[];
  /** The site's headers for this path. */
  readonly headers: SiteHeaders;
  readonly compressor: Compressor;
}

export interface GatewayRequest extends Exchange {
  readonly start: CID;
  readonly names: readonly string[];
  readonly query: GatewayQuery;
  readonly mount: Mount;
}

/** A request whose path is resolved. */
export interface Found extends GatewayRequest, PathWalk, Negotiated {
  readonly reader: Reader;
  readonly blocks: Blocks;
  readonly walk: (start: CID, names: readonly string[]) => Promise<PathWalk>;
  readonly site: Site | null;
}

/** What a response of about one block reserves. */
export const smallBytes = 1024 * 1024;

export const urlPathOf = (prefix: string, names: readonly string[]): string =>
  [prefix, ...names.map((name) => encodeURIComponent(name.toWellFormed()))].join('/');

/** The request's path and its query with the question mark, as they were sent. */
export function partsOf({ request }: Exchange): { path: string; search: string } {
  const [, path = '', search = ''] = /^([^?]*)(.*)$/s.exec(request.url) ?? [];
  return { path, search };
}

/**
 * The `Location` of a path on the API's port. Behind a proxy it is relative, because the proxy may
 * serve the agent under a prefix.
 */
export function apiLocationOf(exchange: Exchange, path: string): string {
  const { headers, raw } = exchange.request;
  if (forwardingHeaderIn(headers) === undefined && raw.httpVersion !== '1.0') return path;
  const depth = partsOf(exchange).path.split('/').length - 2;
  return `./${'../'.repeat(depth)}${path.slice(1)}`;
}

/** Relative links need the final slash. Returns null if the URL has it. */
export function redirectToSlash(found: Found): unknown {
  const { path, search } = partsOf(found);
  if (path.endsWith('/')) return null;
  const { reply, mount, names } = found;
  reply.header('cache-control', mount.pageCacheControl);
  const folder = `${urlPathOf(mount.prefix, names)}/${search}`;
  return reply.redirect(mount.isOnApi ? apiLocationOf(found, folder) : folder, 301);
}

/** Sends a 304 if the client has this version, or what `send` makes. Throws 412 for `If-Match`. */
export async function unlessCached(
  { request, reply, mount, site }: Found,
  etag: string,
  send: () => Promise<unknown>,
  cacheControl = mount.cacheControl,
): Promise<unknown> {
  const isCached = isNotModified(request.headers, [etag]);
  const own = site?.headers.get('cache-control')?.join(', ');
  reply.header('etag', etag).header('cache-control', own ?? cacheControl);
  if (isCached) return reply.code(304).send();
  try {
    return await send();
  } catch (thrown) {
    // An error must not be cached.
    reply.removeHeader('etag').removeHeader('cache-control').removeHeader('content-disposition');
    throw thrown;
  }
}

/** Sets the name under which a browser shows or saves the response. `?filename=` overrides it. */
export function nameAs({ reply, query }: Found, how: 'inline' | 'attachment', own: string): void {
  const name = query.filename || own;
  const plain = name.replace(/[^\w. -]/gu, '_');
  const exact = encodeURIComponent(name.toWellFormed()).replace(
    /['()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16)}`,
  );
  const kind = query.download === 'true' ? 'attachment' : how;
  reply.header('content-disposition', `${kind}; filename="${plain}"; filename*=UTF-8''${exact}`);
}

export function sendPage(found: Found, etag: string, render: () => Promise<string>) {
  const send = async (): Promise<unknown> => {
    const page = await render();
    found.reader.reserve(page.length);
    found.reader.reserveBlock(page.length);
    return found.reply.type('text/html').send(page);
  };
  return unlessCached(found, etag, send, found.mount.pageCacheControl);
}

export const titleOf = ({ mount, names }: Found): string =>
  [mount.title || mount.contentPath, ...names].join('/');
