/** What ipfs-cluster is started with: it exits at one address or peer that it can't read. */
import { expect, test } from 'vitest';
import { type FederationPeer, peerAddresses, trustedPeers } from '#daemons/cluster/federation.ts';
import { peerIdFor } from './peer-names.ts';

const at = '/ip4/10.0.0.1/tcp/9096';
const [own, other] = [peerIdFor('own'), '12D3KooWSbmGpqfDss5KCijqhRMPgsBqdGE2Yng3pVDU1v7KKxTp'];
const kind = 'ipfs_cluster_service';

const peer = (peerId: string, addresses: readonly string[]): FederationPeer => {
  return { node: peerId, kind, peerId, addresses, trusted: true };
};

test("a member's invalid record reaches no launch, even if the log has it", () => {
  const made = ['x', '*', '', `${own},${other}`, `${other}1`].map((peerId) => peer(peerId, [at]));
  const mixed = peer(other, ['/x', `${at}/`, at, '/ip4/10.0.0.1/tcp/99999', `${at}/p2p/x`]);
  const view = { secret: '', peers: [...made, peer(own, [at]), mixed] };
  expect(peerAddresses(view, own)).toEqual([`${at}/p2p/${other}`]);
  // '*' would trust everybody.
  expect(trustedPeers(view)).toEqual([own, other]);
});
