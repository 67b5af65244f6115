/**
 * Tracks the repairs and moves that have begun and not ended, from the pins that the rounds
 * examine. Rebalancing waits for the first, and limits the second.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { isFailing } from '../plan/copy-state.ts';
import { moveOf } from '../plan/moves.ts';
import type { PinCopies } from '../plan/pin-copies.ts';
import { waitingPeersOf } from './surplus.ts';

/** Repairs count as running for this long after one was planned, since more usually follow. */
const lullMs: Ms = 5000;
/** A move may fail because a node restarted, so all moves wait this long and then try again. */
const retryMs: Ms = 30_000;
/** If moves to the same node fail again, the others go on without it for this long. */
const shunnedMs: Ms = 600_000;
const failedPinsMax = 10_000;
const repairReasons: ReadonlySet<string> = new Set(['below-min', 'below-max', 'rule', 'zone']);

export interface CopiesUnderWay {
  note(states: PinCopies): void;
  forget(cid: CidText): void;
  cids(): CidText[];
  /** A round has begun or put off a repair. */
  noteRepair(): void;
  noteMove(cid: CidText, bytes: number): void;
  noteFailedMove(cid: CidText, to: PeerId): void;
  isRepairing(): boolean;
  /** What follows from the recent failed moves to this node; null if nothing does. */
  penaltyOf(peer: PeerId): 'retry' | 'shunned' | null;
  /** Whether exactly one move of the pin has failed under this leader. */
  hasFailedOnce(cid: CidText): boolean;
  /** The moves whose old copy has not been dropped yet. */
  moves(): { readonly count: number; readonly bytes: number };
  /** When the last of them ended, or the tracking began. */
  movedMs(): Ms;
}

export function createCopiesUnderWay(nowMs: () => Ms): CopiesUnderWay {
  const repairs = new Set<CidText>();
  const moves = new Map<CidText, number>();
  const failedNodes = new Map<PeerId, { readonly atMs: Ms; readonly isRepeated: boolean }>();
  const failedPins = new Map<CidText, number>();
  let repairedMs: Ms = -Infinity;
  let movedMs: Ms | null = null;

  function endMove(cid: CidText): void {
    if (moves.delete(cid)) movedMs = nowMs();
  }

  function note(states: PinCopies): void {
    const { pin, copies } = states;
    const { cid, allocation } = pin;
    const isFetched = copies.some(({ worth, state }) => worth === 'promised' && !isFailing(state));
    if (isFetched && repairReasons.has(allocation.reason)) repairs.add(cid);
    else repairs.delete(cid);
    const isDropped = allocation.reason === 'moved' && waitingPeersOf(states).length > 0;
    if (moveOf(pin) === null && !isDropped) endMove(cid);
    else if (!moves.has(cid)) moves.set(cid, pin.bytes ?? 0);
  }

  function noteFailedMove(cid: CidText, to: PeerId): void {
    if (failedPins.size >= failedPinsMax) failedPins.clear();
    failedPins.set(cid, (failedPins.get(cid) ?? 0) + 1);
    const last = failedNodes.get(to);
    const agoMs = nowMs() - (last?.atMs ?? -Infinity);
    // Moves that fail together count as one failure.
    const isRepeated = agoMs < retryMs ? last?.isRepeated === true : agoMs < 2 * shunnedMs;
    failedNodes.set(to, { atMs: nowMs(), isRepeated });
  }

  function penaltyOf(peer: PeerId): ReturnType<CopiesUnderWay['penaltyOf']> {
    const last = failedNodes.get(peer);
    if (last === undefined) return null;
    if (nowMs() - last.atMs >= (last.isRepeated ? shunnedMs : retryMs)) return null;
    return last.isRepeated ? 'shunned' : 'retry';
  }

  return {
    note,
    forget: (cid) => {
      repairs.delete(cid);
      endMove(cid);
    },
    cids: () => [...repairs, ...moves.keys()],
    noteRepair: () => {
      repairedMs = nowMs();
    },
    noteMove: (cid, bytes) => void moves.set(cid, bytes),
    noteFailedMove,
    isRepairing: () => repairs.size > 0 || nowMs() - repairedMs < lullMs,
    penaltyOf,
    hasFailedOnce: (cid) => failedPins.get(cid) === 1,
    moves: () => ({ count: moves.size, bytes: [...moves.values()].reduce((a, b) => a + b, 0) }),
    movedMs: () => {
      movedMs ??= nowMs();
      return movedMs;
    },
  };
}
