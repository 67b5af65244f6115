/**
 * Guards against a script that removes every pin by accident. The leader counts the removals that
 * users request through any node, including expiries set to the near future. Beyond a share of all
 * pins, each further removal must be confirmed. The count is in memory, so a new leader starts from
 * zero. Expired pins and confirmed removals are not counted. A batch passes or fails as a whole.
 */

import type { Ms } from '#base/brand.ts';
import { decodeEnvelope } from '#base/wire/cluster/command.ts';
import { simpleCommandsOf } from '#base/wire/files/adds-command.ts';
import type { CommandCheck } from '../consensus/api.ts';

/** The removals allowed per hour, or this share of all pins if that is more. */
const removedFree = 100;
const shareFree = 1 / 4;
const hourMs: Ms = 3_600_000;
const howToConfirm = 'pin rm --confirm-many, name rm --confirm-many, or ?confirmMany=true';

export const removalsAllowed = (pins: number): number =>
  Math.max(removedFree, Math.floor(pins * shareFree));

/** The field that only removals have. */
const removalMark = Buffer.from('ofPins');

/** For each removal of the entry that counts, the number of pins that its requester saw. */
function removalsIn(data: Uint8Array): number[] {
  if (!Buffer.from(data.buffer, data.byteOffset, data.length).includes(removalMark)) return [];
  try {
    const { command } = decodeEnvelope(data);
    return simpleCommandsOf(command).flatMap((one) =>
      one.type === 'pin.rm' || one.type === 'pin.put' ? (one.ofPins ?? []) : [],
    );
  } catch {
    return []; // applying the entry reports the error
  }
}

export function createUnpinGuard(): CommandCheck {
  /** The current hour, which begins with a removal. */
  let hour = { sinceMs: Number.NEGATIVE_INFINITY, removed: 0, pins: 0 };
  return (data, { monoMs }) => {
    const removals = removalsIn(data);
    if (removals.length === 0) return null;
    const pins = Math.max(...removals);
    if (monoMs - hour.sinceMs >= hourMs) hour = { sinceMs: monoMs, removed: 0, pins };
    hour.pins = Math.max(hour.pins, pins);
    const left = removalsAllowed(hour.pins) - hour.removed;
    if (removals.length <= left) {
      hour.removed += removals.length;
      return null;
    }
    if (removals.length > 1) {
      const detail =
        `the batch removes ${removals.length} of ${hour.pins} pins, but only ${left} more may be ` +
        `removed within the hour without a confirmation. Confirm it: ${howToConfirm}`;
      return { code: 'needs-confirmation', detail };
    }
    const detail =
      `${hour.removed} of ${hour.pins} pins were removed within the hour without a ` +
      `confirmation. To remove more, confirm each: ${howToConfirm}`;
    return { code: 'needs-confirmation', detail };
  };
}
