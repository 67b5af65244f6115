/**
 * Asks this machine's ipfs-cluster peer to pin again what vanished from kubo. By itself the peer
 * notices that only every 12 minutes.
 */
import type { CidText, Ms } from '../../base/brand.ts';
import { recover } from '../../daemons/cluster/rest.ts';
import { createDaemonClient } from '../../daemons/daemon-client.ts';
import type { Daemons } from '../../daemons/local-daemons.ts';
import { withDeadline } from '../../system/deadline.ts';
import { createMutex } from '../../system/mutex.ts';

const askMsMax: Ms = 10_000;
/** Further pins are left to the peer's own check. */
const waitingMax = 1000;

export function createPeerRecovery(daemons: Pick<Daemons, 'one'>) {
  const oneAtATime = createMutex();
  let waiting = 0;

  async function ask(cid: CidText): Promise<void> {
    const peers = ['ipfs_cluster_service', 'ipfs_cluster_follow'].map((type) => daemons.one(type));
    const endpoint = peers.find((peer) => peer.view().state === 'running')?.endpoint();
    if (!endpoint) return;
    const client = createDaemonClient(endpoint);
    const work = (signal: AbortSignal) => recover(client, cid, signal, true);
    await withDeadline(askMsMax, 'ipfs-cluster', work).finally(client.close);
  }

  return async (cid: CidText): Promise<void> => {
    if (waiting >= waitingMax) return;
    waiting += 1;
    await oneAtATime(() => ask(cid)).finally(() => {
      waiting -= 1;
    });
  };
}
