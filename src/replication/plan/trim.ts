/**
 * Chooses the copies to remove: those beyond `max`, least valuable first, and those outside the
 * pin's rule. At least `min` verified copies must remain, and always at least one. The catalog
 * checks this again when it applies the entry.
 */

import type { PeerId } from '#base/brand.ts';
import { fits } from '#base/wire/files/pin-rule.ts';
import type { Action } from './action.ts';
import { isFailing } from './copy-state.ts';
import { type Move, moveOf, standInsOf } from './moves.ts';
import type { Copy, PinCopies } from './pin-copies.ts';
import { scoreKeyOf, scoreOf } from './placement.ts';
import { hasFailedZone, isAwaited, zoneSize } from './zones.ts';

type Trim = Extract<Action, { type: 'trim' }>;

/**
 * Copies outside the allocation (the node that added the content, or one that was trimmed while it
 * was away) may go once enough others are verified; asked once, until the allocation changes.
 */
export function planRelease(states: PinCopies): Extract<Action, { type: 'release' }> | null {
  const { pin, strays, verified } = states;
  const needed = Math.max(1, pin.min);
  if (strays.length === 0 || verified.length < needed) return null;
  if (pin.allocation.reliesOn.length >= needed) return null;
  return {
    type: 'release',
    cid: pin.cid,
    peers: pin.allocation.peers,
    strays,
    reliesOn: verified,
    expectedVersion: pin.allocation.version,
    reason: { code: 'held-outside-allocation' },
  };
}

const isVerified = ({ worth }: Copy): boolean => worth === 'verified';

const isFailedTarget = ({ peer, node, state, worth }: Copy, move: Move | null): boolean =>
  peer === move?.to && (worth === 'lost' || isFailing(state) || node?.state === 'failed');

/**
 * Removal order: non-members, failed nodes, other lost copies, stand-ins, a move's, promised,
 * verified. So a stand-in takes no holder's place before that one is lost.
 */
function keepRank(copy: Copy, move: Move | null, standIns: readonly PeerId[]): number {
  if (copy.node === null) return 0;
  if (copy.worth === 'lost') return copy.node.state === 'failed' ? 1 : 2;
  if (isFailedTarget(copy, move) || standIns.includes(copy.peer)) return 3;
  if (copy.peer === move?.from) return 4;
  return copy.worth === 'promised' ? 5 : 6;
}

/** The copies that exceed `max` and may go now. */
function excessOf({ pin }: PinCopies, copies: readonly Copy[]): Copy[] {
  const move = moveOf(pin);
  const awaited = move === null ? copies.filter((copy) => isAwaited(copy, copies)) : [];
  const score = (copy: Copy): number =>
    copy.node === null ? 0 : scoreOf(scoreKeyOf(pin), copy.node);
  const standIns = standInsOf(pin);
  const kept = [...copies];
  while (kept.length > pin.max) {
    const [worst] = kept
      .filter((copy) => !awaited.includes(copy))
      .sort(
        (a, b) =>
          keepRank(a, move, standIns) - keepRank(b, move, standIns) ||
          a.fit - b.fit ||
          // Extra copies in one zone go before a zone's only copy.
          zoneSize(b, kept) - zoneSize(a, kept) ||
          score(a) - score(b) ||
          (a.peer < b.peer ? -1 : 1),
      );
    if (worst === undefined) break;
    const left = kept.filter((copy) => copy !== worst);
    // Keep the existing copy until its replacement has arrived.
    const isAwaitedElsewhere =
      worst.peer === move?.from ? !left.every(isVerified) : kept.length - pin.max <= awaited.length;
    if (worst.worth !== 'lost' && isAwaitedElsewhere) break;
    if (left.filter(isVerified).length < Math.max(1, pin.min)) break;
    kept.splice(kept.indexOf(worst), 1);
  }
  return copies.filter((copy) => !kept.includes(copy));
}

/** Copies outside the rule stay until those within it are enough, and none is on its way. */
function isRuleMet({ pin }: PinCopies, within: readonly Copy[]): boolean {
  const isComing = ({ worth, state }: Copy): boolean => worth === 'promised' && !isFailing(state);
  return within.filter(isVerified).length >= Math.max(1, pin.min) && !within.some(isComing);
}

function codeOf({ pin, copies }: PinCopies, removed: readonly Copy[]): Trim['reason']['code'] {
  const move = moveOf(pin);
  const target = removed.find((copy) => isFailedTarget(copy, move));
  if (target !== undefined) return isFailing(target.state) ? 'move-failed' : 'above-max';
  if (removed.some(({ peer }) => peer === move?.from)) return 'moved';
  if (removed.some((copy) => hasFailedZone(copy, copies))) return 'zone-failed';
  return removed.some(({ fit }) => fit === fits.outside) ? 'rule' : 'above-max';
}

export function planTrim(states: PinCopies): Trim | null {
  const { pin, copies } = states;
  const within = copies.filter(({ fit }) => fit !== fits.outside);
  const outside = copies.filter(({ fit }) => fit === fits.outside);
  const removed = within.length > pin.max ? excessOf(states, within) : [];
  const staying = within.filter((copy) => !removed.includes(copy));
  if (outside.length > 0 && isRuleMet(states, staying)) removed.push(...outside);
  if (removed.length === 0) return null;
  const kept = copies.filter((copy) => !removed.includes(copy));
  return {
    type: 'trim',
    cid: pin.cid,
    peers: kept.map(({ peer }) => peer),
    remove: removed.map(({ peer }) => peer),
    reliesOn: kept.filter(isVerified).map(({ peer }) => peer),
    expectedVersion: pin.allocation.version,
    reason: { code: codeOf(states, removed), max: pin.max },
  };
}
