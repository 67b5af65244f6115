/**
 * Guards against a script that removes every pin by accident. The leader counts the removals that
 * users request through any node, including expiries set to the near future. Beyond a share of all
 * pins, each further removal must be confirmed. The count is in memory, so a new leader starts from
 * zero. Expired pins and confirmed removals are not counted.
 */
import type { Ms } from '../../base/brand.ts';
import type { Objection } from '../../consensus/api.ts';
import { decodeEnvelope } from '../../wire/command.ts';

/** The removals allowed per hour, or this share of all pins if that is more. */
const removedFree = 100;
const shareFree = 1 / 4;
const hourMs: Ms = 3_600_000;

/** No removal is larger, whatever its idempotency key or, for an expiry, its labels. */
const removalBytesMax = 65_536;
/** The field that only removals have. */
const removalMark = Buffer.from('ofPins');

/** The number of pins that the requester of this removal saw; null if the entry doesn't count. */
function ofPinsIn(data: Uint8Array): number | null {
  if (data.length > removalBytesMax) return null;
  if (!Buffer.from(data.buffer, data.byteOffset, data.length).includes(removalMark)) return null;
  try {
    const { command } = decodeEnvelope(data);
    const mayRemove = command.type === 'pin.rm' || command.type === 'pin.put';
    return mayRemove ? (command.ofPins ?? null) : null;
  } catch {
    return null; // applying the entry reports the error
  }
}

export function createUnpinGuard(): Objection {
  /** The current hour, which begins with a removal. */
  let hour = { sinceMs: Number.NEGATIVE_INFINITY, removed: 0, pins: 0 };
  return (data, { monoMs }) => {
    const pins = ofPinsIn(data);
    if (pins === null) return null;
    if (monoMs - hour.sinceMs >= hourMs) hour = { sinceMs: monoMs, removed: 0, pins };
    hour.pins = Math.max(hour.pins, pins);
    if (hour.removed < Math.max(removedFree, Math.floor(hour.pins * shareFree))) {
      hour.removed += 1;
      return null;
    }
    const detail =
      `${hour.removed} of ${hour.pins} pins were removed within the hour without a ` +
      'confirmation. To remove more, confirm each: pin rm --confirm-many, or ' +
      '?confirmMany=true';
    return { code: 'needs-confirmation', detail };
  };
}
