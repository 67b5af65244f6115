/** Finds the machines behind a configured peer. One DNS name may stand for all members. */
import { lookup } from 'node:dns/promises';
import { isLoopback } from '#base/system/loopback.ts';
import { tcpAddress } from '#base/tcp-address.ts';

/** Of a name with more addresses, each search dials a random choice. */
export const hostsMax = 16;

/** `family` is 4, 6, or 0 for both. */
export type LookUp = (name: string, family: number) => Promise<readonly string[]>;

export const lookUpAll: LookUp = async (name, family) =>
  (await lookup(name, { all: true, family })).map(({ address }) => address);

export interface PeerTarget {
  /** How a message names it. */
  readonly label: string;
  readonly address: string;
}

/** A dial of a name connects to one address only, and the resolver lists the own one first. */
export async function targetsOf(peer: PeerTarget, lookUp: LookUp): Promise<PeerTarget[]> {
  const [, family, name, port = ''] =
    /^\/dns([46]?)\/([^/]+)\/tcp\/(\d+)$/.exec(peer.address) ?? [];
  if (name === undefined || isLoopback(name)) return [peer];
  // The dial reports why the name does not resolve.
  const hosts = [...new Set(await lookUp(name, Number(family)).catch(() => []))];
  if (hosts.length < 2) return [peer];
  const first = hosts.length > hostsMax ? Math.floor(Math.random() * hosts.length) : 0;
  return [...hosts.slice(first), ...hosts.slice(0, first)].slice(0, hostsMax).map((host) => ({
    label: `${peer.label} at ${host}`,
    address: tcpAddress(host, port),
  }));
}
