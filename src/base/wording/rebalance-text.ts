/** Puts the state of rebalancing into words, for `status` and the dashboard. */

import type { Rebalance } from '../wire/cluster/node-message.ts';
import { sizeOf, spanOf } from '../words.ts';

/** What rebalancing waits for, as the end of a sentence. */
export const obstacles: Readonly<Record<string, string>> = {
  pause: 'the cluster is resumed',
  update: 'all nodes run one release, and no restart is planned',
  adoption: 'adopt ipfs-cluster --finish has ended',
  operator: 'you run config set replication.rebalance true',
  nodes: 'every node has been up for 30 s',
  retry: 'failed moves are tried again',
  writes: 'a burst of writes has ended',
  repairs: 'the repairs are done',
};

/** null if nothing is known to be left to move. */
export function rebalanceText({ state, waitsFor, bytesLeft, etaMs }: Rebalance): string | null {
  const left = `about ${sizeOf(bytesLeft)} to move`;
  if (state === 'moving') return etaMs === null ? left : `${left}, ${spanOf(etaMs)} to go`;
  const until = obstacles[waitsFor ?? ''] ?? 'freed space is collected';
  if (state !== 'waiting') return null;
  if (bytesLeft > 0) return `${left}, once ${until}`;
  return waitsFor === 'retry' ? `goes on once ${until}` : null;
}
