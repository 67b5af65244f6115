/**
 * The directory of peers, built from three sources: the configuration (authoritative for name, role
 * and rank), hellos (what a node reports over its own connection) and signed gossip (addresses,
 * HTTP API, content host). Only the configuration decides membership. The rest are hints, kept for
 * at most `nonMembersMax` nodes that are not members.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { MemberGossip } from '#base/wire/cluster/gossip.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Hello } from '#base/wire/cluster/node-message.ts';
import type { Provider } from '#base/wire/provider.ts';
import { isTooOld } from '#base/wire/releases.ts';
import type { Configuration } from '../consensus/api.ts';
import type { MeshPeer } from '../mesh/api.ts';

const nonMembersMax = 256;
/** Per node. A node's own report has the same limit. */
const addressesMax = 16;
/** Per content host, from all nodes that name it. A dial accepts at most 25. */
const contentAddressesMax = 24;

export interface NodeInfo {
  readonly certificate: Certificate | null;
  readonly addresses: readonly string[];
  readonly statusUrl: string | null;
  readonly version: string | null;
  /** The version to which it returns if the trial of its update fails. */
  readonly fallback: string | null;
  /** The id of the release that an automatic update installed. */
  readonly release: string | null;
  readonly content: Provider | null;
  readonly incarnation: number | null;
  /** Monotonic time of its last message; null if there was none. */
  readonly heardMs: Ms | null;
}

export interface Directory {
  readonly self: PeerId;
  configuration(): Configuration;
  setConfiguration(configuration: Configuration): void;
  hello(peer: PeerId, hello: Hello, certificate: Certificate, nowMs: Ms): void;
  /** Second-hand addresses. They are used only if the node has none yet. */
  hint(peer: PeerId, addresses: readonly string[]): void;
  /** Possible addresses of an unlinked node. They are tried first, until it reports its own. */
  foundAt(peer: PeerId, addresses: readonly string[]): void;
  gossip(peer: PeerId, record: MemberGossip, nowMs: Ms): void;
  heard(peer: PeerId, nowMs: Ms): void;
  /** Records the wall time in the peer's latest message. */
  wallTime(peer: PeerId, wallMs: Ms, nowMs: Ms): void;
  /** A lower bound of the peer's wall time now (transit time is missing); null if unknown. */
  wallTimeOf(peer: PeerId, nowMs: Ms): Ms | null;
  isMember(peer: PeerId): boolean;
  /** The member record, or the certificate from a non-member's hello. */
  certificateOf(peer: PeerId): Certificate | null;
  infoOf(peer: PeerId): NodeInfo;
  /** The peer's version if that is too old for a member, and else null. Cheap, for every frame. */
  refusedVersionOf(peer: PeerId): string | null;
  nameOf(peer: PeerId): string;
  byName(name: string): Certificate | null;
  /** The members, this node included. Before there is a configuration, all known peers. */
  meshPeers(): MeshPeer[];
  /** The content hosts of the other members for which `counts` holds. */
  providers(counts: (peer: PeerId) => boolean): Provider[];
  onChange(listener: () => void): void;
}

interface Mutable {
  hello: Certificate | null;
  addresses: readonly string[];
  statusUrl: string | null;
  version: string | null;
  fallback: string | null;
  release: string | null;
  content: Provider | null;
  incarnation: number | null;
  heardMs: Ms | null;
  /** The peer's wall time minus this node's monotonic one. */
  wallAheadMs: Ms | null;
}

export function createDirectory(self: PeerId, own: () => Certificate): Directory {
  const nodes = new Map<PeerId, Mutable>();
  const refusedVersions = new Map<PeerId, string>();
  const listeners: (() => void)[] = [];
  let configuration: Configuration = { members: [], voters: [], outgoing: null };
  /** The highest rank first. */
  let members = new Map<PeerId, Certificate>();

  const changed = (): void => {
    for (const listener of listeners) listener();
  };

  function node(peer: PeerId): Mutable {
    const known = nodes.get(peer);
    if (known !== undefined) return known;
    const fresh: Mutable = {
      hello: null,
      addresses: [],
      statusUrl: null,
      version: null,
      fallback: null,
      release: null,
      content: null,
      incarnation: null,
      heardMs: null,
      wallAheadMs: null,
    };
    if (!members.has(peer)) dropNonMembers();
    nodes.set(peer, fresh);
    return fresh;
  }

  function setVersion(peer: PeerId, version: string): void {
    node(peer).version = version;
    if (isTooOld(version)) refusedVersions.set(peer, version);
    else refusedVersions.delete(peer);
  }

  function dropNonMembers(): void {
    const nonMembers = [...nodes.keys()].filter((peer) => !members.has(peer));
    for (const peer of nonMembers.slice(0, nonMembers.length - nonMembersMax + 1)) {
      nodes.delete(peer);
      refusedVersions.delete(peer);
    }
  }

  const certificateOf = (peer: PeerId): Certificate | null =>
    members.get(peer) ?? (peer === self ? own() : (nodes.get(peer)?.hello ?? null));

  return {
    self,
    configuration: () => configuration,
    setConfiguration: (next) => {
      configuration = next;
      const ranked = [...next.members].sort((a, b) => b.rank - a.rank);
      members = new Map(ranked.map((member) => [member.peerId, member]));
      changed();
    },
    hello: (peer, hello, certificate, nowMs) => {
      const entry = node(peer);
      entry.hello = certificate;
      if (hello.addresses.length > 0) entry.addresses = hello.addresses;
      entry.statusUrl = hello.statusUrl;
      setVersion(peer, hello.version);
      entry.fallback = hello.fallback ?? null;
      entry.heardMs = nowMs;
      changed();
    },
    hint: (peer, addresses) => {
      if (peer === self || addresses.length === 0) return;
      const entry = node(peer);
      if (entry.addresses.length > 0) return;
      entry.addresses = addresses;
      changed();
    },
    foundAt: (peer, addresses) => {
      const entry = node(peer);
      entry.addresses = [...new Set([...addresses, ...entry.addresses])].slice(0, addressesMax);
      changed();
    },
    gossip: (peer, record, nowMs) => {
      const entry = node(peer);
      const { version, fallback, release, incarnation } = record;
      if (record.addresses.length > 0) entry.addresses = record.addresses;
      entry.statusUrl = record.statusUrl;
      entry.content = record.content;
      if (typeof version === 'string') setVersion(peer, version.slice(0, 64));
      entry.fallback = typeof fallback === 'string' ? fallback.slice(0, 64) : null;
      entry.release = typeof release === 'string' ? release.slice(0, 64) : null;
      if (typeof incarnation === 'number') entry.incarnation = incarnation;
      entry.heardMs = nowMs;
      changed();
    },
    heard: (peer, nowMs) => {
      const entry = nodes.get(peer);
      if (entry !== undefined) entry.heardMs = nowMs;
    },
    wallTime: (peer, wallMs, nowMs) => {
      node(peer).wallAheadMs = wallMs - nowMs;
    },
    wallTimeOf: (peer, nowMs) => {
      const aheadMs = nodes.get(peer)?.wallAheadMs ?? null;
      return aheadMs === null ? null : aheadMs + nowMs;
    },
    isMember: (peer) => members.has(peer),
    certificateOf,
    infoOf: (peer) => {
      const entry = nodes.get(peer);
      return {
        certificate: certificateOf(peer),
        addresses: entry?.addresses ?? [],
        statusUrl: entry?.statusUrl ?? null,
        version: entry?.version ?? null,
        fallback: entry?.fallback ?? null,
        release: entry?.release ?? null,
        content: entry?.content ?? null,
        incarnation: entry?.incarnation ?? null,
        heardMs: entry?.heardMs ?? null,
      };
    },
    refusedVersionOf: (peer) => refusedVersions.get(peer) ?? null,
    nameOf: (peer) => certificateOf(peer)?.name ?? peer,
    byName: (name) => configuration.members.find((member) => member.name === name) ?? null,
    meshPeers: () => {
      const peers = members.size > 0 ? [...members.keys()] : [self, ...nodes.keys()];
      return peers.map((peer) => ({
        peerId: peer,
        votes: members.has(peer)
          ? configuration.voters.includes(peer)
          : (nodes.get(peer)?.hello?.votes ?? false),
        addresses: nodes.get(peer)?.addresses ?? [],
      }));
    },
    providers: (counts) => {
      const out = new Map<PeerId, Provider>();
      for (const peerId of members.keys()) {
        const content = nodes.get(peerId)?.content ?? null;
        if (peerId === self || content === null || !counts(peerId)) continue;
        // Two members may name the same host, and one may lie. The dial verifies the host's key.
        const known = out.get(content.peerId);
        const all = [...new Set([...(known?.addresses ?? []), ...content.addresses])];
        out.set(content.peerId, {
          peerId: content.peerId,
          addresses: all.slice(0, contentAddressesMax),
          // A false claim that it holds nothing, or needs no callers, can't cut a host off.
          onDemand: content.onDemand && (known === undefined || known.onDemand),
          callers: content.callers?.concat(known?.callers ?? []) ?? known?.callers,
        });
      }
      return [...out.values()];
    },
    onChange: (listener) => {
      listeners.push(listener);
    },
  };
}
