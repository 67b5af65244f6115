/**
 * Decides when new copies are allocated. A node gets no more while it has a full window of copies
 * to fetch, so a burst or a repair waits in the catalog and not in memory. Content that was just
 * added waits a moment for its node's report, because that node should keep the first copy.
 */
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { PinCopies } from '../plan/pin-copies.ts';
import type { LeaderContext } from './api.ts';

const adderWaitMs: Ms = 2500;

export interface Pacing {
  /** Begins a round. */
  begin(): void;
  /**
   * Takes a place in each peer's window. Returns false, and takes none, if one is full. Content
   * that was just added has a single copy, so it gets twice the window.
   */
  admit(peers: readonly PeerId[], states: PinCopies): boolean;
  committed(index: LogIndex, takers: readonly PeerId[]): void;
  awaitsAdder(states: PinCopies): boolean;
}

export function createPacing(context: LeaderContext): Pacing {
  const { observed, runtime, limits } = context;
  /** Committed copies that their nodes have not reported on yet. */
  let unreported: { index: LogIndex; peer: PeerId; copies: number; atMs: Ms }[] = [];
  let taken = new Map<PeerId, number>();
  /** The applied indexes of recent rounds. The first is `adderWaitMs` old, or the oldest known. */
  const marks: { index: LogIndex; atMs: Ms }[] = [];
  const take = (peer: PeerId, copies: number): void =>
    void taken.set(peer, (taken.get(peer) ?? 0) + copies);

  return {
    begin: () => {
      const nowMs = runtime.nowMs();
      marks.push({ index: context.appliedIndex(), atMs: nowMs });
      while (nowMs - (marks[1]?.atMs ?? nowMs) >= adderWaitMs) marks.shift();
      unreported = unreported.filter(({ index, peer, atMs }) => {
        const claim = observed.node(peer)?.claim;
        return claim?.type === 'vouching' ? claim.through < index : nowMs - atMs < adderWaitMs;
      });
      taken = new Map();
      for (const { peerId, totals } of observed.nodes()) take(peerId, totals.fetching);
      for (const { peer, copies } of unreported) take(peer, copies);
    },
    admit: (peers, { pin, strays }) => {
      const isJustAdded = pin.allocation.version === 0 && strays.length > 0;
      const most = isJustAdded ? 2 * limits.window : limits.window;
      if (peers.some((peer) => (taken.get(peer) ?? 0) >= most)) return false;
      for (const peer of peers) take(peer, 1);
      return true;
    },
    committed: (index, takers) => {
      for (const [peer, copies] of Map.groupBy(takers, (taker) => taker))
        unreported.push({ index, peer, copies: copies.length, atMs: runtime.nowMs() });
    },
    awaitsAdder: ({ pin, surplus }) =>
      pin.allocation.version === 0 &&
      pin.bytes !== null &&
      surplus.length === 0 &&
      pin.version > (marks[0]?.index ?? Infinity),
  };
}
