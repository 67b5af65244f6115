/** Translates a catalog pin into ipfs-cluster's terms, and compares it with the pin there. */
import type { PeerId } from '#base/brand.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { type ClusterAllocation, isFor } from '#daemons/cluster/rest.ts';
import { bytesUnknown } from '#replication/plan/stored-size.ts';

export interface Wanted {
  readonly cid: string;
  readonly name: string;
  readonly bytes: number;
  readonly min: number;
  readonly max: number;
  /** Peers of the cluster; empty if the factors are -1 (every peer) or 0 (none). */
  readonly peers: readonly string[];
}

/** No holder has a peer that can be named, so the pin does not belong in ipfs-cluster. */
export const isNowhere = ({ max }: Wanted): boolean => max === 0;

/**
 * The allocation in ipfs-cluster's terms: the services of the holders. A follower can't be named,
 * and gets only what every peer gets. That is a pin without a rule which either has no limit, or
 * is allocated to every node with a peer. A former member stays allocated until another copy is
 * verified, but holds nothing.
 */
export function wantedOf(
  pinned: PinRecord,
  record: FederationRecord,
  isMember: (peer: PeerId) => boolean,
): Wanted | null {
  const nodes = pinned.allocation.peers.filter(isMember);
  if (nodes.length === 0) return null;
  const services = record.peers.filter(({ kind }) => kind === 'ipfs_cluster_service');
  const peerOf = new Map(services.map(({ node, peerId }) => [node, peerId]));
  const peers = nodes.flatMap((node) => peerOf.get(node) ?? []).sort();
  const pin = { cid: pinned.cid, name: pinned.name, bytes: pinned.bytes ?? bytesUnknown };
  const hasFollower = services.length < record.peers.length;
  const allHold = hasFollower && record.peers.every(({ node }) => nodes.includes(node));
  if (pinned.on === undefined && (pinned.max === copiesMax || allHold))
    return { ...pin, min: -1, max: -1, peers: [] };
  return { ...pin, min: peers.length, max: peers.length, peers };
}

/** The nodes whose kubo would newly get the pin. The leader's gets the blocks of every new pin. */
export function takersOf(
  { peers }: Wanted,
  record: FederationRecord,
  have: ClusterAllocation | undefined,
  leader: PeerId,
): PeerId[] {
  const gets = ({ node, peerId }: FederationRecord['peers'][number]): boolean => {
    if (have === undefined && node === leader) return true;
    const isMeant = peers.length === 0 || peers.includes(peerId);
    return isMeant && (have === undefined || !isFor(have, peerId));
  };
  return record.peers.filter(gets).map(({ node }) => node);
}

export function matches(have: ClusterAllocation, wanted: Wanted): boolean {
  if (have.replication_factor_max !== wanted.max) return false;
  if (wanted.peers.length === 0) return true;
  return JSON.stringify([...(have.allocations ?? [])].sort()) === JSON.stringify(wanted.peers);
}

/** Whether every peer has the pin, and only `peers` are to keep it. */
export const narrows = (have: ClusterAllocation, peers: readonly string[]): boolean =>
  peers.length > 0 && (have.allocations ?? []).length === 0;

/** Whether a named peer is to lose the pin, which takes more than a plain pin (reallocate.ts). */
export const dropsPeer = (have: ClusterAllocation, wanted: Wanted): boolean =>
  wanted.peers.length > 0 && (have.allocations ?? []).some((peer) => !wanted.peers.includes(peer));
