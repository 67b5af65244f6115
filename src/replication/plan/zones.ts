/**
 * Spreads out copies that ended up in one zone because other nodes were down or had no zone yet.
 * The planner first adds a copy in an empty zone, then trims one from a shared zone.
 */
import type { Term } from '#base/brand.ts';
import { fits } from '#base/wire/files/pin-rule.ts';
import { isFailing } from './copy-state.ts';
import type { NodeView } from './observed.ts';
import type { Copy, PinCopies } from './pin-copies.ts';

/** Copies in the same zone as this one, itself among them. */
export function zoneSize(copy: Copy, copies: readonly Copy[]): number {
  return copies.filter(({ node }) => node !== null && node.zone === copy.node?.zone).length;
}

/**
 * Whether all copies are verified and some share a zone although more zones exist. After a failed
 * attempt the pin is left alone for the rest of the term, since a retry would fail the same way.
 */
export function wantsZone(
  { pin, copies, verified }: PinCopies,
  term: Term,
  zones: number,
): boolean {
  if (verified.length !== pin.max || copies.length !== pin.max) return false;
  if (!copies.some((copy) => copy.fit !== fits.named && zoneSize(copy, copies) > 1)) return false;
  const taken = new Set(copies.map(({ node }) => node?.zone)).size;
  const { reason, term: since } = pin.allocation;
  return taken < zones && !(reason === 'zone-failed' && since === term);
}

/** Nodes in zones that have no copy. */
export function outside({ copies }: PinCopies, nodes: readonly NodeView[]): NodeView[] {
  const taken = new Set(copies.map(({ node }) => node?.zone));
  return nodes.filter(({ zone }) => !taken.has(zone));
}

/** Whether this copy is being fetched into an empty zone, to replace one in a shared zone. */
export function isAwaited(copy: Copy, copies: readonly Copy[]): boolean {
  const isShared = copies.some((other) => other.worth !== 'lost' && zoneSize(other, copies) > 1);
  return copy.worth === 'promised' && isShared && zoneSize(copy, copies) === 1;
}

/** Whether this copy was meant for an empty zone and could not be fetched. */
export const hasFailedZone = (copy: Copy, copies: readonly Copy[]): boolean =>
  isFailing(copy.state) && copy.node !== null && zoneSize(copy, copies) === 1;
