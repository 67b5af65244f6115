/**
 * Chooses the pins that a round of the mirror compares: the next window of a continuous scan over
 * the catalog and the service's pinset, and the pins that have changed lately. A small pinset fits
 * into one window.
 */

import type { CidText } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import { differenceOf } from '#replication/holder/list-difference.ts';
import { type ChangeCursor, createChangeCursor } from '#replication/machine/pin-changes.ts';
import type { MirrorNode } from './mirror-changes.ts';
import type { ServicePinset } from './service-pinset.ts';

export const windowPins = 1000;

export interface MirrorWindow {
  /** In CID order. `pin` is null if the catalog has none. */
  readonly pins: readonly { readonly cid: CidText; readonly pin: PinRecord | null }[];
  /** Whether these are all pins of both sides. */
  readonly isWhole: boolean;
  /** Moves on to the next window. The lately changed pins among `deferred` are in that one too. */
  advance(deferred?: ReadonlySet<CidText>): void;
}

/** `onAdvance` learns whether the scan has returned to its start. */
export function createMirrorScope(onAdvance: (isAtStart: boolean) => void) {
  let after: CidText | null = null;
  let changes: ChangeCursor | null = null;
  const changed = new Set<CidText>();
  const included: CidText[] = [];

  async function next(
    { stores }: MirrorNode,
    pinset: Pick<ServicePinset, 'cids'>,
  ): Promise<MirrorWindow> {
    const { catalog } = stores;
    const query: CatalogQuery = async (name, args) => (await catalog.query(name, args)).value;
    const page = await query('pins.list', { after, limit: windowPins });
    const theirs = pinset.cids(after, windowPins);
    const { onlySecond, after: end } = differenceOf(
      { keys: page.pins.map(({ cid }) => cid), last: page.next === null },
      { keys: theirs, last: theirs.length < windowPins },
    );
    const pins = new Map<CidText, PinRecord | null>(onlySecond.map((cid) => [cid, null]));
    for (const pin of page.pins) pins.set(pin.cid, pin);
    const isWhole = after === null && end === null;
    for (const cid of included.splice(0)) changed.add(cid);
    if (!isWhole) {
      changes ??= createChangeCursor(catalog.appliedIndex);
      const read = changed.size < windowPins / 2 ? changes.read(windowPins / 2) : null;
      for (const cid of read?.take(await query('pins.changed', read.args)) ?? []) changed.add(cid);
      const cids = [...changed].slice(0, windowPins);
      const found = await query('pins.getMany', { cids });
      for (const [i, cid] of cids.entries()) pins.set(cid, found.pins[i] ?? null);
    }
    return {
      isWhole,
      pins: [...pins.keys()].sort().map((cid) => ({ cid, pin: pins.get(cid) ?? null })),
      advance: (deferred) => {
        after = end;
        // Any other changed pin that is still not as wanted is left to the scan.
        for (const cid of changed) if (!deferred?.has(cid)) changed.delete(cid);
        onAdvance(end === null);
      },
    };
  }

  return {
    next,
    /** Adds a pin to the next window. */
    include: (cid: CidText): void => void included.push(cid),
  };
}
