/**
 * Finds what a public request asks for, from its host and its path:
 * - `NAME.DOMAIN`, a name's own domain, `KEY.ipns.DOMAIN` and `CID.ipfs.DOMAIN` are origins of one
 *   site each, with all their paths.
 * - On any other host, `/ipfs/CID` and `/ipns/NAME` share an origin and are sandboxed.
 */

import { AgentError } from '../../../base/error.ts';
import { wrongField } from '../../../base/problem-error.ts';
import { validatorOf } from '../../../base/validation.ts';
import type { NameRecord } from '../../../catalog/names.ts';
import { cidText, inlineBytes } from '../../../content/formats/cid-text.ts';
import { labelCharactersMax, subdomainOf } from '../../../pinset/public/address.ts';
import type { PublicContent } from '../../../pinset/public/content.ts';
import type { Exchange } from '../../server/route.ts';
import { gatewayQuery, negotiate } from '../formats.ts';
import { type Gateway, namesOf, sandbox, startOf } from '../gateway.ts';
import { type Mount, partsOf } from '../response.ts';
import { createRecords, type SendRecord } from './ipns-records.ts';

const cachingOfCids = {
  cacheControl: 'public, max-age=29030400, immutable',
  pageCacheControl: 'public, max-age=604800, stale-while-revalidate=2678400',
};
/** A browser asks each time, and mostly gets a 304. A CDN may be ten seconds behind. */
const mutable = 'public, max-age=0, s-maxage=10';
const cachingOfNames = { cacheControl: mutable, pageCacheControl: mutable };

const validateQuery = validatorOf(gatewayQuery, 'querystring');

interface Place {
  readonly space: 'ipfs' | 'ipns';
  /** A CID; or a name, its domain or its key. */
  readonly id: string;
  /** As it was sent, with its first slash. */
  readonly path: string;
  readonly hasOwnOrigin: boolean;
}

function decodedPath(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    throw wrongField('path', path, 'It takes percent-encoded UTF-8');
  }
}

export interface Sites {
  readonly sendRecord: SendRecord;
  /** null if the request is for no content. */
  placeOf(exchange: Exchange): Promise<Place | null>;
  send(exchange: Exchange, place: Place): Promise<unknown>;
}

export function createSites(
  { nameOf }: Pick<PublicContent, 'nameOf'>,
  serve: Gateway,
  domain: string | null,
): Sites {
  const sendRecord = createRecords(nameOf);

  async function placeOf(exchange: Exchange): Promise<Place | null> {
    const { path } = partsOf(exchange);
    const host = hostOf(exchange);
    const own = { path, hasOwnOrigin: true };
    const sub = subdomainOf(host, domain);
    // A name's own domain never takes over the address of other public content.
    const isTaken = sub !== null && (sub.space !== 'name' || (await nameOf(sub.id)) !== null);
    if (!isTaken && host !== domain && host.includes('.') && (await nameOf(host)) !== null)
      return { space: 'ipns', id: host, ...own };
    if (sub !== null) return { space: sub.space === 'ipfs' ? 'ipfs' : 'ipns', id: sub.id, ...own };
    const [, space, id = '', below = ''] = /^\/(ipfs|ipns)\/([^/]*)(.*)$/s.exec(path) ?? [];
    if (space === undefined) return null;
    return {
      space: space as Place['space'],
      id: decodedPath(id),
      path: below,
      hasOwnOrigin: false,
    };
  }

  /** The labels of the subdomain that has this content, or null if there can be none. */
  function labelsOf({ space, id }: Place, record: NameRecord | null): string | null {
    if (space === 'ipns') return record?.name ?? null;
    const cid = cidText(startOf(id));
    return cid.length <= labelCharactersMax ? `${cid}.ipfs` : null;
  }

  async function send(exchange: Exchange, place: Place): Promise<unknown> {
    const { request, reply } = exchange;
    const { space, id, path, hasOwnOrigin } = place;
    const checked = validateQuery(request.query);
    if ('error' in checked) throw checked.error;
    const query = checked.value as ReturnType<typeof gatewayQuery.parse>;
    const record = space === 'ipns' ? await nameOf(id) : null;
    if (space === 'ipns' && record === null)
      throw new AgentError('not-found', `the name ${id.slice(0, 253)} is not published here`);
    const { format } = negotiate(query, request.headers.accept);
    if (space === 'ipns' && format === 'ipns-record' && /^\/?$/.test(path))
      return sendRecord(exchange, id);
    const start = startOf(record?.versions[0].cid ?? id);
    const caching = record === null ? cachingOfCids : cachingOfNames;
    // Programs that verify blocks need no origin, and may have no DNS for one.
    const labels = format === null && hostOf(exchange) === domain ? labelsOf(place, record) : null;
    if (labels !== null) {
      const origin = `${request.protocol}://${labels}.${request.host}`;
      reply.header('cache-control', mutable).header('vary', 'Accept');
      return reply.redirect(origin + (path || '/') + partsOf(exchange).search, 301);
    }
    // Whoever writes an identity CID chooses its content, so that runs no script.
    if (record === null && inlineBytes(start) !== null)
      reply.header('content-security-policy', "sandbox; default-src 'none'");
    else if (!hasOwnOrigin) reply.header('content-security-policy', sandbox);
    const contentPath = record === null ? `/ipfs/${start}` : `/ipns/${id}`;
    const prefix = hasOwnOrigin ? '' : contentPath;
    const mount: Mount = { contentPath, prefix, isLenient: false, ...caching };
    return serve({ request, reply, query, start, names: namesOf(decodedPath(path)), mount });
  }

  return { placeOf, send, sendRecord };
}

const hostOf = ({ request }: Exchange): string => request.hostname.toLowerCase().replace(/\.$/, '');
