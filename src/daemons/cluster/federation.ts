/**
 * What the ipfs-cluster adapters need to know about the federation, the ipfs-cluster that the
 * agents run together: its secret, its peers and which of them to trust. All of it comes from the
 * replicated catalog. The secret goes only to daemons and followers.
 */
import { multiaddr } from '@multiformats/multiaddr';
import { base58btc } from 'multiformats/bases/base58';
import { decode } from 'multiformats/hashes/digest';
import { identity } from 'multiformats/hashes/identity';
import { sha256 } from 'multiformats/hashes/sha2';
import type { DaemonType } from '#base/wire/enums.ts';

type ClusterKind = Extract<DaemonType, 'ipfs_cluster_service' | 'ipfs_cluster_follow'>;

export interface FederationPeer {
  /** The node whose daemon it is. */
  readonly node: string;
  readonly kind: ClusterKind;
  /** The daemon's own peer id. */
  readonly peerId: string;
  /** Multiaddrs without the peer id. */
  readonly addresses: readonly string[];
  /** True for the service of a node that may lead. Peers accept its pinset changes. */
  readonly trusted: boolean;
}

/** The federation's cluster name and follower folder. The secret keeps clusters apart. */
export const federationName = 'bellwether';

export interface FederationView {
  readonly secret: string;
  readonly peers: readonly FederationPeer[];
}

export interface Federation {
  /** The name that this node's daemons show. */
  readonly peerName: string;
  /**
   * Publishes the peer id and port of this node's daemon. Waits until the catalog has them, and
   * briefly for other nodes that are also starting.
   */
  announce(
    own: Pick<FederationPeer, 'kind' | 'peerId'> & { readonly port: number },
    signal: AbortSignal,
  ): Promise<FederationView>;
  /** Whether the catalog lists this peer id for this node. Waits until the node has joined. */
  isEnrolled(peerId: string, signal: AbortSignal): Promise<boolean>;
  /** The current view from the local catalog; null until a secret exists. */
  view(): FederationView | null;
  /** The peer id of the service on the leader's node; null without a leader or such a service. */
  leaderService(): string | null;
  /**
   * Returns the pins that the leader's service allocates to this follower; null: unknown. `onPart`
   * is called for each page. `isDoubted` has the leader list its service again soon.
   */
  expectedPins(
    peerId: string,
    signal: AbortSignal,
    onPart: () => void,
    isDoubted?: boolean,
  ): Promise<ReadonlySet<string> | null>;
  /** Where a follower of this node gets its configuration from. */
  templateUrl(): string;
}

/** A shorter digest is neither a key nor the hash of one. */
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

type Announcement = Pick<FederationPeer, 'peerId' | 'addresses'>;

/** Returns why ipfs-cluster would reject a member's announced peer id or addresses, or null. */
export function daemonIssue({ peerId, addresses }: Announcement): string | null {
  if (!isPeerId(peerId)) return `peerId: got '${peerId}'. It takes a peer id in base58`;
  const wrong = addresses.find((address) => !isAddress(address));
  if (wrong === undefined) return null;
  return `addresses: got '${wrong}'. They are like /ip4/10.0.0.1/tcp/9096`;
}

/**
 * Returns the peers' addresses with `/p2p/PEERID` appended. Invalid ones are dropped: ipfs-cluster
 * exits on one, and the log may contain entries that were never validated.
 */
export const peerAddresses = (view: FederationView, own: string): string[] =>
  view.peers
    .filter(({ peerId }) => peerId !== own && isPeerId(peerId))
    .flatMap(({ peerId, addresses }) =>
      addresses.filter(isAddress).map((address) => `${address}/p2p/${peerId}`),
    );

/** Returns only valid peer ids, because `*` would trust every peer. */
export const trustedPeers = (view: FederationView): string[] =>
  view.peers
    .filter(({ trusted, peerId }) => trusted && isPeerId(peerId))
    .map(({ peerId }) => peerId);
