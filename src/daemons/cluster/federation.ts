/**
 * What the adapters of ipfs-cluster need to know of the cluster that the agents run together (the
 * federation): its secret, who its peers are and whom to trust. All of it comes from the
 * replicated catalog; the secret goes to daemons and followers and into no other answer.
 */
import { multiaddr } from '@multiformats/multiaddr';
import { base58btc } from 'multiformats/bases/base58';
import { decode } from 'multiformats/hashes/digest';
import { identity } from 'multiformats/hashes/identity';
import { sha256 } from 'multiformats/hashes/sha2';
import type { DaemonType } from '../api.ts';

type ClusterKind = Extract<DaemonType, 'ipfs_cluster_service' | 'ipfs_cluster_follow'>;

export interface FederationPeer {
  /** The node whose daemon it is. */
  readonly node: string;
  readonly kind: ClusterKind;
  /** The daemon's own peer id. */
  readonly peerId: string;
  /** Multiaddrs without the peer id. */
  readonly addresses: readonly string[];
  /** A service of a node that may lead: its word about pins counts. */
  readonly trusted: boolean;
}

/** What followers of our own call it, in their folders too; the secret keeps clusters apart. */
export const federationName = 'bellwether';

export interface FederationView {
  readonly secret: string;
  readonly peers: readonly FederationPeer[];
}

export interface Federation {
  /** The name that this node's daemons show. */
  readonly peerName: string;
  /**
   * Tells the cluster who this node's daemon is and on which port its peers reach it, and waits
   * until the catalog says so, and a little for the other nodes that are starting too.
   */
  announce(
    own: Pick<FederationPeer, 'kind' | 'peerId'> & { readonly port: number },
    signal: AbortSignal,
  ): Promise<FederationView>;
  /** As this node's catalog has it now; null before there is a secret. */
  view(): FederationView | null;
  /** Peer id of the service on the leader's node; null: nobody leads, or it has none. */
  leaderService(): string | null;
  /**
   * Pins that the leader's service wants this follower to hold; null: not known. `onPart` hears of
   * each page.
   */
  expectedPins(
    peerId: string,
    signal: AbortSignal,
    onPart: () => void,
  ): Promise<ReadonlySet<string> | null>;
  /** Where a follower of this node gets its configuration from. */
  templateUrl(): string;
}

/** Shorter is no key and no hash of one. */
const peerIdBytesMin = 32;
const addressShape = /^\/(ip4|ip6|dns|dns4|dns6)\/[^/]+\/tcp\/\d+$/;

function isPeerId(text: string): boolean {
  try {
    const { code, size } = decode(base58btc.decode(`z${text}`));
    return (code === identity.code || code === sha256.code) && size >= peerIdBytesMin;
  } catch {
    return false;
  }
}

function isAddress(text: string): boolean {
  try {
    return addressShape.test(text) && multiaddr(text).getComponents().length > 0;
  } catch {
    return false;
  }
}

type Told = Pick<FederationPeer, 'peerId' | 'addresses'>;

/** Why ipfs-cluster would not start with what a member says of its daemon, or null. */
export function daemonIssue({ peerId, addresses }: Told): string | null {
  if (!isPeerId(peerId)) return `peerId: got '${peerId}'. It takes a peer id in base58`;
  const wrong = addresses.find((address) => !isAddress(address));
  if (wrong === undefined) return null;
  return `addresses: got '${wrong}'. They are like /ip4/10.0.0.1/tcp/9096`;
}

/**
 * Addresses with the peer id at their end, as ipfs-cluster takes them. It exits at one that it
 * can't read, and the log may hold some that were not looked at when they were told.
 */
export const peerAddresses = (view: FederationView, own: string): string[] =>
  view.peers
    .filter(({ peerId }) => peerId !== own && isPeerId(peerId))
    .flatMap(({ peerId, addresses }) =>
      addresses.filter(isAddress).map((address) => `${address}/p2p/${peerId}`),
    );

/** Only real ones, too: `*` would mean everybody. */
export const trustedPeers = (view: FederationView): string[] =>
  view.peers
    .filter(({ trusted, peerId }) => trusted && isPeerId(peerId))
    .map(({ peerId }) => peerId);
