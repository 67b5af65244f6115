/**
 * What a local program sees without a token: the routes that show the fleet, without the names and
 * CIDs in their answers. A route that is not listed here needs a token. A text on these routes must
 * write a name as `@NAME`, and never quote a path or a pin's name.
 */
import type { FastifyReply } from 'fastify';
import type { Route } from './route.ts';

const fleetRoutes = [
  /^\/(status|metrics|livez|readyz|readyz\/\{type\}|leader|safe-to-stop|openapi\.json)$/,
  /^\/v1\/(members|drains|why|history|alerts|pause|update)(\/|$)/,
  /^\/v1\/daemons(\/\{type\})?$/,
  /^\/api\/dashboard\/(status|metrics\/realtime|health\/check|(daemon|cluster)\/action)$/,
  /^\/api\/dashboard\/(backends\/\{name\}\/status|cluster\/\{which\}\/(status|peers))$/,
  /^\/api\/v0\/ipfs\/daemon\/status$/,
];

export const showsOnlyFleet = ({ url, access }: Pick<Route, 'url' | 'access'>): boolean =>
  access === 'read' && fleetRoutes.some((pattern) => pattern.test(url));

const hidden = '[hidden]';
const nameWithPath = /(?<![\w.-])@[a-z0-9][a-z0-9-]*(?::\d+)?(?:\/[^\s`]*)?/g;
/** Any hash in base32, as in CIDv1 and the keys of blocks; inline CIDs; and IPNS names. */
const cidV1 = /[a-z2-7]{45,}|[A-Z2-7]{45,}|\bbafkq[a-z2-7]+|\bk51\w{40,}/g;
/** An old kubo's peer id looks the same. */
const cidV0 = /\bQm\w{44}/g;
const ofPeers = /peer|address|^id$/i;
/** These lists have an entry with the field `name` for each name. */
const listsOfNames = ['stranded', 'detached', 'soleStates'];

function revive(key: string, value: unknown): unknown {
  if (listsOfNames.includes(key) && Array.isArray(value))
    return value.map((entry: object) => ({ ...entry, name: hidden }));
  if (typeof value !== 'string') return value;
  const text = value.replace(nameWithPath, `@${hidden}`).replace(cidV1, hidden);
  return ofPeers.test(key) ? text : text.replace(cidV0, hidden);
}

/** Spares most answers the parsing. Each entry of a list of names has a CID. */
const mayShowContent = /@|bafkq|k51|Qm|\b(?:[a-z2-7]{45}|[A-Z2-7]{45})/;

/** The JSON text without names and CIDs. */
export const withoutContent = (json: string): string =>
  mayShowContent.test(json) ? JSON.stringify(JSON.parse(json, revive)) : json;

/** The metrics name only sites that are public, and the description of the API has examples. */
export const needsHiding = ({ url }: Pick<Route, 'url'>): boolean =>
  url !== '/metrics' && url !== '/openapi.json';

export function hideContent(reply: FastifyReply, payload: unknown): unknown {
  const isJson = String(reply.getHeader('content-type')).includes('json');
  return isJson && typeof payload === 'string' ? withoutContent(payload) : payload;
}
