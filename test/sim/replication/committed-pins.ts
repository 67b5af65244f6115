/** The pins as of the newest committed entry, and since when each has been as it is. */
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { World } from '../world.ts';
import type { CatalogView } from './catalog-view.ts';

export interface CommittedPins {
  all(): ReadonlyMap<CidText, PinRecord>;
  /** How long ago this entry was committed, at least. */
  ageOf(index: LogIndex): Ms;
}

export function followCommittedPins({ log, queue }: World, view: CatalogView): CommittedPins {
  const seenMs: Ms[] = [0];
  let pins = new Map<CidText, PinRecord>();

  function all(): ReadonlyMap<CidText, PinRecord> {
    const index = log.history().length;
    if (seenMs.length > index) return pins;
    while (seenMs.length <= index) seenMs.push(queue.nowMs());
    const page = view.query(index, 'pins.list', { limit: 1000 });
    pins = new Map(page.pins.map((pin) => [pin.cid, pin]));
    return pins;
  }

  return {
    all,
    ageOf: (index) => queue.nowMs() - (seenMs[index] ?? queue.nowMs()),
  };
}
