/** The pins as the ports of ipfs-cluster and kubo show them: only those that a user asked for. */
import { present } from '../../base/assert.ts';
import { AgentError } from '../../base/error.ts';
import type { WriteOptions } from '../../pinset/api.ts';
import { isUsersPin, type StoredPin } from '../../pinset/pins/listing.ts';
import type { Pinset } from '../../pinset/pinset.ts';
import type { PinFields } from '../../wire/pin-fields.ts';

type Pins = Pinset['pins'];

/** `text` is a CID or a path. */
export async function findPin(pins: Pins, text: string): Promise<StoredPin | null> {
  const pin = await pins.latest(text);
  return pin !== null && isUsersPin(pin) ? pin : null;
}

export async function existingPin(pins: Pins, text: string): Promise<StoredPin> {
  const pin = await findPin(pins, text);
  if (pin === null) throw new AgentError('not-found', 'pin is not part of the pinset');
  return pin;
}

/** Writes the pins together, and returns them as they were committed. */
export async function pinAll(
  pins: Pins,
  items: readonly { readonly cid: string; readonly fields: PinFields }[],
  options: WriteOptions,
): Promise<StoredPin[]> {
  const asked = items.map((item) => ({ action: 'pin' as const, ...item }));
  const { results } = await pins.change(asked, options);
  return Promise.all(results.map(({ cid }) => existingPin(pins, cid)));
}

export const pinOne = async (
  pins: Pins,
  cid: string,
  fields: PinFields,
  options: WriteOptions,
): Promise<StoredPin> => present((await pinAll(pins, [{ cid, fields }], options))[0], 'its pin');

/** Removes the pins together, and returns them as they were. */
export async function unpinAll(
  pins: Pins,
  texts: readonly string[],
  options: WriteOptions,
): Promise<StoredPin[]> {
  const found = await Promise.all(texts.map((text) => existingPin(pins, text)));
  const asked = found.map(({ cid }) => ({ action: 'unpin' as const, cid }));
  await pins.change(asked, options);
  return found;
}

/** The fields that `pin update` gives to the new pin. */
export const fieldsOf = ({ name, min, max, on, labels, expiresAtMs }: StoredPin): PinFields => ({
  name,
  min,
  max,
  on: on && [...on],
  labels,
  expiresAt: expiresAtMs === null ? null : new Date(expiresAtMs).toISOString(),
});
