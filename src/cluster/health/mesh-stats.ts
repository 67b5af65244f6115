/** Computes the statistics behind the mesh score from the links and the peer directory. */

import type { Ms, PeerId } from '#base/brand.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { Mesh, MeshLink } from '../mesh/api.ts';
import type { Directory } from '../replica/peer-directory.ts';
import type { MeshReport } from './api.ts';
import type { MeshStats } from './rules/mesh-score.ts';

export function meshStatsOf(input: {
  readonly self: PeerId;
  readonly directory: Directory;
  readonly links: readonly MeshLink[];
  readonly alive: (peer: PeerId) => boolean;
  readonly gossipAgeMs: Ms | null;
  readonly upForMs: Ms;
}): MeshStats {
  const { directory, links } = input;
  const members = directory
    .configuration()
    .members.map(({ peerId }) => peerId)
    .filter((peer) => peer !== input.self);
  const isMember = new Set(members);
  const open = links.filter(({ peerId, connected }) => connected && isMember.has(peerId));
  const linked = new Set(open.map(({ peerId }) => peerId));
  const wanted = links.filter(({ peerId, wanted }) => wanted && input.alive(peerId));
  const namesOf = (some: readonly MeshLink[]): string[] =>
    some.map(({ peerId }) => directory.nameOf(peerId));
  return {
    members: members.length,
    discovered: members.filter(
      (peer) => linked.has(peer) || directory.infoOf(peer).addresses.length > 0,
    ).length,
    wanted: wanted.length,
    connected: wanted.filter(({ connected }) => connected).length,
    links: open.length,
    roundTripsMs: open.flatMap(({ rttMs }) => (rttMs === null ? [] : [rttMs])),
    gossipAgeMs: input.gossipAgeMs,
    upForMs: input.upForMs,
    oneSided: namesOf(open.filter(({ oneSided, silent }) => oneSided && !silent)),
    silent: namesOf(open.filter(({ peerId, silent }) => silent && input.alive(peerId))),
  };
}

/** The field `voterLinks` of this node's health record. */
export function voterLinksField(
  { mesh, directory }: { readonly mesh: Pick<Mesh, 'links'>; readonly directory: Directory },
  leaseMs: Ms,
): Pick<HealthGossip, 'voterLinks'> {
  const { voters } = directory.configuration();
  if (!voters.includes(directory.self)) return {};
  const trips = mesh
    .links()
    .flatMap(({ peerId, rttMs }) =>
      rttMs !== null && voters.includes(peerId)
        ? [[directory.nameOf(peerId), Math.round(rttMs)]]
        : [],
    );
  return { voterLinks: { leaseMs, roundTripsMs: Object.fromEntries(trips) } };
}

function portOf(addresses: readonly string[]): number | null {
  const port = /\/tcp\/(\d+)/.exec(addresses[0] ?? '')?.[1];
  return port === undefined ? null : Number(port);
}

export function meshReportOf(
  stats: MeshStats,
  mesh: Mesh,
  more: Pick<MeshReport, 'bootstrapPeers' | 'lastHealAt'>,
): MeshReport {
  const addresses = mesh.addresses();
  const { sent, received } = mesh.traffic();
  return {
    ...stats,
    ...more,
    peerId: mesh.peerId,
    port: portOf(addresses),
    addresses,
    protocols: mesh.protocols(),
    bytesSent: sent,
    bytesReceived: received,
  };
}
