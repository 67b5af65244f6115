/**
 * A name has one allocation, which outlasts its states: the pin of the current state carries it,
 * and each edit passes it on (apply-allocations.ts). The *positions* say how far each holder had
 * got when that edit was committed. Reports can't tell, because a busy name's state is gone before
 * its report arrives.
 */
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Leaving } from '#base/wire/files/edit-command.ts';

/** What only the newest state of a name has. */
export interface Head {
  /** The last entry that changed the holders. The leader's changes compare and set this. */
  readonly version: LogIndex;
  /** Holders that were a moment behind. That is healthy, but they are no copies of this state. */
  readonly close: readonly PeerId[];
  /** Holders that fail to store states, each with the time of the first such entry. */
  readonly failingSinceMs: Readonly<Record<PeerId, Ms>>;
  readonly leaving?: Leaving;
}

export interface Positions {
  /** The holders that had this state whole and synced before its entry. */
  readonly stored: readonly PeerId[];
  readonly head?: Head;
}

/** Forgets the holders that have left the allocation. */
export function positionsAmong({ stored, head }: Positions, peers: readonly PeerId[]): Positions {
  const stays = (peer: PeerId): boolean => peers.includes(peer);
  if (head === undefined) return { stored: stored.filter(stays) };
  const failing = Object.entries(head.failingSinceMs).filter(([peer]) => stays(peer));
  return {
    stored: stored.filter(stays),
    head: { ...head, close: head.close.filter(stays), failingSinceMs: Object.fromEntries(failing) },
  };
}
