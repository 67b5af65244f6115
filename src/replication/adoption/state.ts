/** The rows that say which ipfs-cluster is being adopted, and how far each node is with its end. */
import { connect } from 'node:net';
import { z } from 'zod';
import type { PeerId } from '../../base/brand.ts';

export const theirPeerSchema = z.object({
  id: z.string().min(1).max(128),
  name: z.string().max(256),
  /** The peer id of its kubo; empty if the peer or the kubo did not answer. */
  kubo: z.string().max(128),
  /** The multiaddrs on which it listens for other peers. */
  addresses: z.array(z.string().max(512)).max(16),
});
export type TheirPeer = z.infer<typeof theirPeerSchema>;

export interface AdoptionState {
  /** `node` is the member that stores its copies in the peer's kubo. */
  readonly peers: readonly (TheirPeer & { readonly node: PeerId | null })[];
  readonly isFinishing: boolean;
}

export interface Progress {
  /** The version of the state that this answers. */
  readonly stateVersion: number;
  /** Their kubo pins that became ours, that were removed, and that a user had made. */
  readonly taken: number;
  readonly removed: number;
  readonly left: number;
  readonly isDone: boolean;
  /** Why the node waits. */
  readonly obstacle: string | null;
}

const dialMsMax = 2000;

function accepts(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: dialMsMax });
    const end = (isOpen: boolean) => (): void => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.on('connect', end(true)).on('error', end(false)).on('timeout', end(false));
  });
}

/** An address at which the peer still listens. Loopback counts only on its own machine. */
export async function listeningAt(peer: TheirPeer, isLocal: boolean): Promise<string | undefined> {
  const open = await Promise.all(
    peer.addresses.map(async (address) => {
      const [, host, port] =
        /^\/(?:ip[46]|dns[46]?)\/([^/]+)\/tcp\/(\d{1,5})(?:\/p2p\/\w+)?$/.exec(address) ?? [];
      if (host === undefined || Number(port) > 65_535) return [];
      const isMeant = isLocal || !/^(127\.|::1$|localhost$)/.test(host);
      return isMeant && (await accepts(host, Number(port))) ? [`${host}:${port}`] : [];
    }),
  );
  return open.flat()[0];
}
