/** The text by which a pin itself is found. */
import { showGiven } from '#cluster/catalog/pins/given-cid.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';

export function pinWordsOf(pin: Pick<PinRecord, 'cid' | 'name' | 'labels'>): string {
  const pairs = Object.entries(showGiven(pin).labels).map((pair) => pair.join('='));
  return [pin.name, ...pairs].join(' ').trim();
}
