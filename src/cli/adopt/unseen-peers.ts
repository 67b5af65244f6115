/** Finds the peers that hold copies, but did not say which kubo is theirs. */

import type { Adoption } from '#api/client/index.ts';
import { plural } from '#base/words.ts';
import { isSharded } from '#replication/adoption/their-pins.ts';
import { clean, tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';
import type { TheirCluster } from './their-cluster.ts';

export interface UnseenPeer {
  readonly id: string;
  /** Empty if it is not known. */
  readonly name: string;
  /** The number of pins that are allocated to it. */
  readonly pins: number;
}

/** A peer that an earlier run has matched with a node is known, although it is down now. */
export function unseenPeersOf(theirs: TheirCluster, matched: Adoption['peers']): UnseenPeer[] {
  const seen = new Set([
    ...theirs.peers.filter(({ kubo }) => kubo !== '').map(({ id }) => id),
    ...matched.filter(({ node }) => node !== null).map(({ id }) => id),
  ]);
  const everyPeer = theirs.peers.map(({ id }) => id);
  const counts = new Map<string, number>();
  for (const pin of [...theirs.pins.values()].flat()) {
    if (isSharded(pin)) continue;
    for (const id of pin.allocations?.length ? pin.allocations : everyPeer)
      if (!seen.has(id)) counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  const nameOf = (id: string): string => matched.find((peer) => peer.id === id)?.name ?? '';
  return [...counts].map(([id, pins]) => ({ id, name: nameOf(id), pins }));
}

export function unseenText(unseen: readonly UnseenPeer[]): string {
  if (unseen.length === 0) return '';
  const rows = unseen.map(({ id, name, pins }) => [name || null, id, `${pins}`]);
  const warning =
    `${plural(unseen.length, 'peer')} can't be seen, because the peer or its kubo is down. Such ` +
    'copies are made anew, and the old ones stay pinned in that kubo.\n';
  return `${tableOf(['UNSEEN PEER', 'ID', 'PINS'], rows)}\n${wrapText(warning)}`;
}

export const idsOf = (unseen: readonly UnseenPeer[]): string =>
  clean(unseen.map(({ id }) => id).join(', '));
