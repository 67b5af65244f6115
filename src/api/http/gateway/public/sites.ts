/**
 * Finds what a public request asks for, from its host and its path:
 * - `NAME.DOMAIN`, a name's own domain, `ID.ipns.DOMAIN` and `CID.ipfs.DOMAIN` are origins of one
 *   site each, with all their paths.
 * - On any other host, `/ipfs/CID` and `/ipns/NAME` share an origin and are sandboxed.
 * What only a bucket policy has made public is data at all of these: see `Blocks.isData`.
 */

import { AgentError } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import { validatorOf } from '#base/validation.ts';
import { asciiDomain, domainPattern } from '#base/wire/files/domain.ts';
import { furtherDomainsOf, type NameRecord } from '#cluster/catalog/names/names.ts';
import { cidText, inlineBytes } from '#content/ipld/cid-text.ts';
import { fallbackVersionOf } from '#files/names/rules.ts';
import { inlinedDomainOf, labelCharactersMax, subdomainOf } from '#files/publish/address.ts';
import type { PublicContent } from '#files/publish/content.ts';
import type { Exchange } from '../../server/route.ts';
import {
  type GatewayQuery,
  gatewayQuery,
  isForPrograms,
  negotiate,
  withoutPageParameters,
} from '../formats.ts';
import { type Gateway, namesOf, sandbox, startOf } from '../gateway.ts';
import { type Mount, partsOf } from '../response.ts';
import { pathOfUri } from '../uri-path.ts';
import { createRecordSender, type SendRecord } from './ipns-records.ts';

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
  /** The public name that `id` stands for, if there is one. */
  readonly record: NameRecord | null;
}

export function decodedPath(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    throw wrongField('path', path, 'It takes percent-encoded UTF-8');
  }
}

/** A site's or a share's page may have any query. A request for a block or an archive may not. */
export function queryOf({ request }: Exchange, isPage: boolean): GatewayQuery {
  const checked = validateQuery(request.query);
  if ('value' in checked) return checked.value as GatewayQuery;
  const query = gatewayQuery.parse(withoutPageParameters(request.query));
  if (isPage && !isForPrograms(negotiate(query, request.headers.accept).format)) return query;
  throw checked.error;
}

export interface Sites {
  readonly sendRecord: SendRecord;
  /** null if the request is for no content. */
  placeOf(exchange: Exchange): Promise<Place | null>;
  send(exchange: Exchange, place: Place): Promise<unknown>;
  /** Whether a proxy should obtain a certificate for this host. */
  isOurs(host: string): Promise<boolean>;
}

export function createSites(
  { nameOf, isRoot, openVersionOf }: Pick<PublicContent, 'nameOf' | 'isRoot' | 'openVersionOf'>,
  serve: Gateway,
  domain: string | null,
): Sites {
  const sendRecord = createRecordSender(nameOf);

  /** What a host is the origin of, or null if it is a shared one. */
  async function originOf(host: string): Promise<Pick<Place, 'space' | 'id' | 'record'> | null> {
    const named = async (id: string) => ({ space: 'ipns', id, record: await nameOf(id) }) as const;
    const sub = subdomainOf(host, domain);
    if (sub?.space === 'ipfs') return { space: 'ipfs', id: sub.id, record: null };
    // A name's own domain never takes over the address of other public content.
    const byLabel = sub && (await named(sub.id));
    if (byLabel?.record) return byLabel;
    if (host === domain || !host.includes('.')) return null;
    const byDomain = await named(sub?.space === 'ipns' ? inlinedDomainOf(sub.id) : host);
    return byDomain.record ? byDomain : byLabel;
  }

  async function placeOf(exchange: Exchange): Promise<Place | null> {
    const { path } = partsOf(exchange);
    const origin = await originOf(hostOf(exchange));
    if (origin !== null) return { ...origin, path, hasOwnOrigin: true };
    const [, space, sent = '', below = ''] = /^\/(ipfs|ipns)\/([^/]*)(.*)$/s.exec(path) ?? [];
    if (space !== 'ipfs' && space !== 'ipns') return null;
    const id = decodedPath(sent);
    const record = space === 'ipns' ? await nameOf(id) : null;
    return { space, id, record, path: below, hasOwnOrigin: false };
  }

  /** The labels of this content's subdomain, or null if it has none that gets a certificate. */
  async function labelsOf({ space, id, record }: Place): Promise<string | null> {
    if (space === 'ipns') return record?.name ?? null;
    const cid = cidText(startOf(id));
    return cid.length <= labelCharactersMax && (await isRoot(cid)) ? `${cid}.ipfs` : null;
  }

  function mountOf(record: NameRecord | null) {
    if (record === null) return cachingOfCids;
    const fallback = fallbackVersionOf(record, Date.now());
    const previous = fallback === null ? null : startOf(fallback);
    const isFilesOnly = !record.settings.listing;
    return { ...cachingOfNames, open: openVersionOf(record), isFilesOnly, previous };
  }

  /** Inner blocks and other spellings of a CID are too many to have certificates. */
  async function isOurs(typed: string): Promise<boolean> {
    const host = asciiDomain(typed);
    if (!domainPattern.test(host)) return false;
    const origin = await originOf(host);
    if (origin === null) return host === domain;
    return origin.space === 'ipfs' ? isRoot(origin.id) : origin.record !== null;
  }

  async function send(exchange: Exchange, place: Place): Promise<unknown> {
    const { request, reply } = exchange;
    const { space, id, path, hasOwnOrigin, record } = place;
    const uri = id === '' && new URLSearchParams(partsOf(exchange).search).get('uri');
    if (uri) return reply.redirect(pathOfUri(uri, ['ipfs', 'ipns']), 301);
    if (hasOwnOrigin && space === 'ipfs' && id.length > labelCharactersMax)
      throw wrongField(
        'Host',
        id,
        `A DNS label has ${labelCharactersMax} characters; use /ipfs/CID`,
      );
    if (
      record !== null &&
      id === hostOf(exchange) &&
      furtherDomainsOf(record.settings).includes(id)
    )
      return redirectTo(exchange, `${record.settings.domain}${portOf(exchange)}`, path);
    const query = queryOf(exchange, hasOwnOrigin);
    if (space === 'ipns' && record === null)
      throw new AgentError('not-found', `the name ${id.slice(0, 253)} is not published here`);
    const { format } = negotiate(query, request.headers.accept);
    if (space === 'ipns' && format === 'ipns-record' && /^\/?$/.test(path))
      return sendRecord(exchange, id);
    const start = startOf(record?.versions[0].cid ?? id);
    // Programs that verify blocks need no origin, and may have no DNS for one.
    const labels = format === null && hostOf(exchange) === domain ? await labelsOf(place) : null;
    if (labels !== null) return redirectTo(exchange, `${labels}.${request.host}`, path);
    // Whoever writes an identity CID chooses its content, so that runs no script.
    if (record === null && inlineBytes(start) !== null)
      reply.header('content-security-policy', "sandbox; default-src 'none'");
    else if (!hasOwnOrigin) reply.header('content-security-policy', sandbox);
    const contentPath = record === null ? `/ipfs/${start}` : `/ipns/${id}`;
    const prefix = hasOwnOrigin ? '' : contentPath;
    const mount: Mount = { contentPath, prefix, ...mountOf(record) };
    return serve({ request, reply, query, start, names: namesOf(decodedPath(path)), mount });
  }

  return { placeOf, send, sendRecord, isOurs };
}

const hostOf = ({ request }: Exchange): string => request.hostname.toLowerCase().replace(/\.$/, '');

const portOf = ({ request }: Exchange): string => /:\d+$/.exec(request.host)?.[0] ?? '';

function redirectTo(exchange: Exchange, host: string, path: string): unknown {
  const { request, reply } = exchange;
  const below = path.startsWith('/') ? path : '/';
  reply.header('cache-control', mutable).header('vary', 'Accept');
  return reply.redirect(`${request.protocol}://${host}${below}${partsOf(exchange).search}`, 301);
}
