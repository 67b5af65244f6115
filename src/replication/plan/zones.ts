/**
 * Copies that came to stand in one zone (the others were away, or had no zones yet) move apart
 * again: first one is added where none is, then one of those that share a zone is trimmed.
 */
import type { Term } from '../../base/brand.ts';
import { type CopyStates, isFailing } from './copy-state.ts';
import type { NodeView } from './observed.ts';

export type Copy = CopyStates['copies'][number];

/** Copies in the same zone as this one, itself among them. */
export function zoneSize(copy: Copy, copies: readonly Copy[]): number {
  return copies.filter(({ node }) => node !== null && node.zone === copy.node?.zone).length;
}

/**
 * Whether all copies are proved and some share a zone although there are more zones. Where the last
 * try came to nothing the pin rests for the term: who can't fetch it now could not the next time.
 */
export function wantsZone(
  { pin, copies, verified }: CopyStates,
  term: Term,
  zones: number,
): boolean {
  if (verified.length !== pin.max || copies.length !== pin.max) return false;
  const taken = new Set(copies.map(({ node }) => node?.zone)).size;
  const { reason, term: since } = pin.allocation;
  return taken < Math.min(copies.length, zones) && !(reason === 'zone-failed' && since === term);
}

/** Nodes in zones that have no copy. */
export function outside({ copies }: CopyStates, nodes: readonly NodeView[]): NodeView[] {
  const taken = new Set(copies.map(({ node }) => node?.zone));
  return nodes.filter(({ zone }) => !taken.has(zone));
}

/** On its way to a zone that has no other, while others share one: it takes a place of theirs. */
export function isAwaited(copy: Copy, copies: readonly Copy[]): boolean {
  const isShared = copies.some((other) => other.worth !== 'lost' && zoneSize(other, copies) > 1);
  return copy.worth === 'promised' && isShared && zoneSize(copy, copies) === 1;
}

/** It was to take such a place, and could not fetch the pin. */
export const hasFailedZone = (copy: Copy, copies: readonly Copy[]): boolean =>
  isFailing(copy.report) && copy.node !== null && zoneSize(copy, copies) === 1;
