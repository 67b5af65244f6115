/**
 * Blocks that no provider was asked for yet. Those of reads, for which somebody waits, and those of
 * copies take turns: a copy wants a hundred at once, and a read that came after them all would wait
 * for minutes on a thin line.
 */
export interface Queued {
  readonly isRead: boolean;
}

export interface WantQueue<W extends Queued> {
  add(want: W): void;
  /** Somebody waits now for what a copy wanted. */
  hurry(want: W): void;
  delete(want: W): void;
  /** Takes out the one that a provider is asked for now; the next turn is the others'. */
  take(want: W): void;
  isEmpty(): boolean;
  /** All of them, in the order in which they are to be asked for. */
  exclusive(): W[];
}

export function createWantQueue<W extends Queued>(): WantQueue<W> {
  const reads = new Set<W>();
  const copies = new Set<W>();
  let isTurnOfReads = true;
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
      isTurnOfReads = !reads.delete(want);
      copies.delete(want);
    },
    isEmpty: () => reads.size + copies.size === 0,
    exclusive: () => {
      const [first, second] = (isTurnOfReads ? [reads, copies] : [copies, reads]).map((side) => [
        ...side,
      ]) as [W[], W[]];
      const length = Math.max(first.length, second.length);
      return Array.from({ length }, (_, i) => [first[i], second[i]])
        .flat()
        .filter((want) => want !== undefined);
    },
  };
}
