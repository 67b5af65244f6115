/**
 * Estimates the disk space of one copy. A pin records the size of its files, but repeated blocks
 * are stored once: 150 MiB of zeros take 1 MiB.
 */
import type { PinCopies } from './pin-copies.ts';

/** The assumed size of a pin of unknown size, for budgets and free space. */
export const bytesUnknown = 1024 * 1024;
/** No store takes a larger block. */
const blockBytesMax = 4 * 1024 * 1024;

/** `measured` is what a holder has said about its complete copy, if one was asked. */
export function storedBytesOf({ pin, copies, surplus }: PinCopies, measured?: number): number {
  for (const node of [...surplus, ...copies.map((copy) => copy.node)]) {
    const status = node?.listed.get(pin.cid)?.status;
    if (status?.state === 'pinned' && status.bytesTotal !== null) return status.bytesTotal;
  }
  return measured ?? Math.min(pin.bytes ?? bytesUnknown, (pin.blocks || Infinity) * blockBytesMax);
}
