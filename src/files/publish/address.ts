/** The URLs of public content at a gateway. */
import { isIP } from 'node:net';
import { bareHostOf, isLoopbackUrl } from '#base/system/loopback.ts';
import type { Traffic } from './traffic.ts';

export interface PublicAddress {
  /** `gateway.url`, or else that of the port itself, such as `http://10.0.0.1:8080`. */
  readonly url: string;
  readonly domain: string | null;
}

/** What the HTTP API knows of this node's public gateway. */
export interface PublicGateway extends PublicAddress {
  readonly traffic: Traffic;
}

interface MemberGateway {
  readonly name: string;
  readonly address: PublicAddress;
  readonly isUp: boolean;
}

/** Prefers a member that is up, then an address that other machines can reach, then by name. */
export function bestGatewayOf(gateways: readonly MemberGateway[]): PublicAddress | null {
  const rankOf = ({ isUp, address }: MemberGateway): number =>
    (isUp ? 0 : 2) + Number(isLoopbackUrl(address.url));
  const [best] = gateways.toSorted((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1));
  return best?.address ?? null;
}

/** Public content. If it has a name, its URL uses that instead of the CID. */
interface Published {
  readonly cid: string;
  readonly name?: string;
  readonly domain?: string | null;
}

export const labelCharactersMax = 63;

export interface Subdomain {
  readonly space: 'ipfs' | 'ipns' | 'name';
  readonly id: string;
}

/** What a host stands for as a subdomain of the gateway's domain, or null. */
export function subdomainOf(host: string, domain: string | null): Subdomain | null {
  if (domain === null || !host.endsWith(`.${domain}`)) return null;
  const labels = host.slice(0, -domain.length - 1);
  const [, id, space = 'name'] = /^([^.]+)(?:\.(ipfs|ipns))?$/.exec(labels) ?? [];
  return id === undefined ? null : { space: space as Subdomain['space'], id };
}

/** The domain that one label stands for: `-` is a dot, and `--` a hyphen. */
export const inlinedDomainOf = (label: string): string =>
  label.replace(/--?/g, (hyphens) => (hyphens === '-' ? '.' : '-'));

/** null if no member has a public gateway. */
export function publicUrlOf(address: PublicAddress | null, what: Published): string | null {
  if (address === null) return null;
  const { cid, name, domain } = what;
  const url = new URL(address.url);
  const label = name ?? (cid.length <= labelCharactersMax ? `${cid}.ipfs` : null);
  const host = domain ?? (address.domain && label && `${label}.${address.domain}`);
  if (host) url.hostname = host;
  else url.pathname = name === undefined ? `/ipfs/${cid}` : `/ipns/${name}/`;
  return url.href;
}

/** A share is served at the gateway's own domain or address. null if there is no gateway. */
export function shareUrlOf(address: PublicAddress | null, urlPath: string): string | null {
  if (address === null) return null;
  const url = new URL(urlPath, address.url);
  if (address.domain !== null) url.hostname = address.domain;
  return url.href;
}

/** A gateway's origin as the multiaddr that IPFS nodes take for an HTTP provider. */
export function multiaddrOfUrl(url: URL): string {
  const host = bareHostOf(url);
  const isTls = url.protocol === 'https:';
  const kind = isIP(host) === 0 ? 'dns' : `ip${isIP(host)}`;
  return `/${kind}/${host}/tcp/${url.port || (isTls ? 443 : 80)}/${isTls ? 'https' : 'http'}`;
}
