/**
 * Holds a new pin back from ipfs-cluster while its blocks are on their way into the first kubo. The
 * holders store them with `dag/import`, which wakes no Bitswap request. A peer that asked earlier
 * would wait for its pin timeout, two minutes by default.
 */

import type { CidText } from '#base/brand.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { PinReport } from '#replication/pin-reports.ts';

/** Further pins that wait are left to the mirror's scan. */
const waitingMax = 256;

export interface ArrivalsDeps {
  readonly copiesOf: (cid: CidText) => Promise<PinReport['copies']>;
}

export interface Arrivals {
  /** False if a peer's node has the whole pin, or if none is fetching it. */
  isAwaited(cid: CidText, record: FederationRecord): Promise<boolean>;
  /** Returns the awaited pins that are due for another look, and forgets them. */
  take(isDue: (cid: CidText) => boolean): CidText[];
}

export function createArrivals(deps: ArrivalsDeps): Arrivals {
  const waiting = new Set<CidText>();

  return {
    isAwaited: async (cid, { peers }) => {
      // Waiting only saves time, so a pin whose copies are unknown goes ahead.
      const copies = await deps.copiesOf(cid).catch(() => []);
      const states = copies
        .filter(({ peerId }) => peers.some(({ node }) => node === peerId))
        .map(({ status }) => status?.state ?? 'queued');
      if (states.includes('pinned')) return false;
      const isAwaited = states.includes('queued') || states.includes('fetching');
      if (isAwaited && waiting.size < waitingMax) waiting.add(cid);
      return isAwaited;
    },
    take: (isDue) => {
      const due = [...waiting].filter(isDue);
      for (const cid of due) waiting.delete(cid);
      return due;
    },
  };
}
