/**
 * Queues the wants that have no provider assigned yet. Wants of reads and wants of replication
 * alternate. Replication requests a hundred blocks at once, and on a slow link a read queued behind
 * them would wait for minutes.
 */
export interface Queued {
  readonly isRead: boolean;
}

export interface WantQueue<W extends Queued> {
  add(want: W): void;
  /** Promotes a replication want because a reader now waits for it. */
  hurry(want: W): void;
  delete(want: W): void;
  /** Removes a want that was assigned to a provider. The other kind goes next. */
  take(want: W): void;
  isEmpty(): boolean;
  /** Returns all wants in the order in which to request them. */
  interleaved(): W[];
}

export function createWantQueue<W extends Queued>(): WantQueue<W> {
  const reads = new Set<W>();
  const copies = new Set<W>();
  let readsGoNext = true;
  return {
    add: (want) => (want.isRead ? reads : copies).add(want),
    hurry: (want) => {
      if (copies.delete(want)) reads.add(want);
    },
    delete: (want) => {
      reads.delete(want);
      copies.delete(want);
    },
    take: (want) => {
      readsGoNext = !reads.delete(want);
      copies.delete(want);
    },
    isEmpty: () => reads.size + copies.size === 0,
    interleaved: () => {
      const [first, second] = (readsGoNext ? [reads, copies] : [copies, reads]).map((side) => [
        ...side,
      ]) as [W[], W[]];
      const length = Math.max(first.length, second.length);
      return Array.from({ length }, (_, i) => [first[i], second[i]])
        .flat()
        .filter((want) => want !== undefined);
    },
  };
}
