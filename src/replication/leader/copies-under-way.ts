/**
 * Tracks the repairs and moves that have begun and not ended, from the pins that the rounds
 * examine. Rebalancing waits for the first, and limits the second.
 */
import type { CidText, Ms, PeerId } from '../../base/brand.ts';
import { moveOf } from '../plan/moves.ts';
import { isFailing, type PinCopies } from '../plan/pin-copies.ts';
import { waitingPeersOf } from './surplus.ts';

/** Repairs count as running for this long after one was planned, since more usually follow. */
const lullMs: Ms = 5000;
/** After a failed move, its node is given no copies for this long. */
const shunnedMs: Ms = 600_000;
const repairReasons: ReadonlySet<string> = new Set(['below-min', 'below-max', 'rule', 'zone']);

export interface CopiesUnderWay {
  note(states: PinCopies): void;
  forget(cid: CidText): void;
  /** A round has begun or put off a repair. */
  noteRepair(): void;
  noteMove(cid: CidText, bytes: number): void;
  noteFailedMove(to: PeerId): void;
  isRepairing(): boolean;
  isShunned(peer: PeerId): boolean;
  /** The moves whose old copy has not been dropped yet. */
  moves(): { readonly count: number; readonly bytes: number };
  /** When the last of them ended, or the tracking began. */
  movedMs(): Ms;
}

export function createCopiesUnderWay(nowMs: () => Ms): CopiesUnderWay {
  const repairs = new Set<CidText>();
  const moves = new Map<CidText, number>();
  const failedMs = new Map<PeerId, Ms>();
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

  return {
    note,
    forget: (cid) => {
      repairs.delete(cid);
      endMove(cid);
    },
    noteRepair: () => {
      repairedMs = nowMs();
    },
    noteMove: (cid, bytes) => void moves.set(cid, bytes),
    noteFailedMove: (to) => void failedMs.set(to, nowMs()),
    isRepairing: () => repairs.size > 0 || nowMs() - repairedMs < lullMs,
    isShunned: (peer) => nowMs() - (failedMs.get(peer) ?? -Infinity) < shunnedMs,
    moves: () => ({ count: moves.size, bytes: [...moves.values()].reduce((a, b) => a + b, 0) }),
    movedMs: () => {
      movedMs ??= nowMs();
      return movedMs;
    },
  };
}
