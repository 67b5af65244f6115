/**
 * The guard against a script that removes every pin by mistake. As the leader, this node counts
 * what people remove through any node, an end that is near included; beyond a share of all pins
 * each further one has to be confirmed. The count is this node's memory: another leader begins its
 * own. Pins whose time is over, and removals that are confirmed, are not counted.
 */
import type { Ms } from '../../base/brand.ts';
import type { Objection } from '../../consensus/api.ts';
import { decodeEnvelope } from '../../wire/command.ts';

/** So many may go within an hour, or this share of all pins if that is more. */
const removedFree = 100;
const shareFree = 1 / 4;
const hourMs: Ms = 3_600_000;

/** No removal is longer, whatever its idempotency key and, where it is an end, its labels. */
const removalBytesMax = 65_536;
/** The field that only removals have. */
const removalMark = Buffer.from('ofPins');

/** How many pins there were for whoever asks for this removal; null: nothing to count. */
function ofPinsIn(data: Uint8Array): number | null {
  if (data.length > removalBytesMax) return null;
  if (!Buffer.from(data.buffer, data.byteOffset, data.length).includes(removalMark)) return null;
  try {
    const { command } = decodeEnvelope(data);
    const mayRemove = command.type === 'pin.rm' || command.type === 'pin.put';
    return mayRemove ? (command.ofPins ?? null) : null;
  } catch {
    return null; // applying answers what it is
  }
}

export function createUnpinGuard(): Objection {
  /** It begins with a removal. */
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
      `${hour.removed} of ${hour.pins} pins were removed within the hour without a confirmation. ` +
      'If more are meant to go, confirm each: pin rm --confirm-many, or ?confirmMany=true';
    return { code: 'needs-confirmation', detail };
  };
}
