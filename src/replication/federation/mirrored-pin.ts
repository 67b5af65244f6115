/** What a pin of the catalog is in ipfs-cluster's terms, and whether it is there like that. */
import type { PeerId } from '../../base/brand.ts';
import type { FederationRecord } from '../../catalog/query-federation.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { type ClusterAllocation, isFor } from '../../daemons/cluster/rest.ts';
import { bytesUnknown } from '../plan/observed.ts';

export interface Wanted {
  readonly cid: string;
  readonly name: string;
  readonly bytes: number;
  readonly min: number;
  readonly max: number;
  /** Peers of the cluster; empty: every peer. */
  readonly peers: readonly string[];
}

/**
 * The allocation in the cluster's terms. Only services can be named: a follower holds what every
 * peer holds, so where one of the nodes follows, or has no daemon, every peer holds it. Who is no
 * member any more has a place until another copy is proved, and holds nothing.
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
  if (peers.length < nodes.length) return { ...pin, min: -1, max: -1, peers: [] };
  return { ...pin, min: peers.length, max: peers.length, peers };
}

/** The nodes whose kubo would get it anew; the leader's gets the blocks of every new one. */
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

/**
 * The service leaves peers that suffice in number as they are, whichever are asked for: only if it
 * forgets them first does a pin move away from one of them.
 */
export const mustForget = (have: ClusterAllocation, wanted: Wanted): boolean =>
  wanted.peers.length > 0 && (have.allocations ?? []).some((peer) => !wanted.peers.includes(peer));
