/** The rules for making and ending a share, as pure functions from the rows to commands. */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { type ShareRow, shareIdOf, shareRows } from '#base/wire/files/share.ts';
import { type Holds, holdForShare } from '#cluster/catalog/pins/holds.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';

export const sharesMax = 1000;
export const shareSecondsMax = 366 * 86_400;

export const hasEnded = ({ isRemoved, expiresAtMs }: ShareRow, nowMs: Ms): boolean =>
  isRemoved || expiresAtMs <= nowMs;

export function checkNewShare(shares: number): void {
  if (shares >= sharesMax)
    throw new AgentError('too-large', `there are ${sharesMax} shares; remove one first`);
}

/** Only what is pinned can be shared. Throws `not-found`. */
export function sourcePinOf({ cid, pin }: Holds): PinRecord {
  if (pin !== null && !isPackPin(pin)) return pin;
  throw new AgentError('not-found', `no pin ${cid}; share a pin or a name, or a path inside one`);
}

function checkOutlivesShare({ cid, pin }: Holds, { expiresAtMs }: ShareRow): void {
  if ((pin?.expiresAtMs ?? expiresAtMs) >= expiresAtMs) return;
  throw new AgentError(
    'conflict',
    `the pin ${cid} expires before the share would end; share it for less time, or first run ` +
      `'bellwether pin add ${cid} --expire-in never'`,
  );
}

/**
 * A part of a pin gets a pin of its own, with the copies and the rule of the whole. `found` is the
 * whole as it was first read. The state of a name is pinned again if an edit has passed it since.
 */
export function shareCommands(
  row: ShareRow,
  own: Holds,
  source: Holds,
  found: PinRecord,
): SimpleCommand[] {
  const { min, max, on } = found.kind === 'state' ? found : sourcePinOf(source);
  const request = { name: `shared: ${row.name}`, min, max, on, expiresAtMs: null };
  const held = row.sourceCid === null ? [own] : [own, source];
  for (const holds of held) checkOutlivesShare(holds, row);
  const holding = held.flatMap((holds) => holdForShare(holds, pinPut(holds.cid, request)));
  return [shareRows.put(shareIdOf(row.sha256), row, 0), ...holding];
}
