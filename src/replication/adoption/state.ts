/** Finds out whether a peer of the ipfs-cluster that is being adopted still runs. */
import { connect } from 'node:net';
import type { TheirPeer } from '#base/wire/replication/adoption-rows.ts';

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
