/** The pins as the ports of ipfs-cluster and kubo show them: only those that a user asked for. */

import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import { cidOf } from '#content/ipld/cid-reference.ts';
import type { WriteOptions } from '#files/pins/api.ts';
import type { Waiting } from '#files/pins/holder-wait.ts';
import { isUsersPin, type ShownPin, type StoredPin } from '#files/pins/listing.ts';
import { directLabel, rawCidOf } from '#replication/adoption/their-pins.ts';
import type { Pinset } from '../agent.ts';
import { mapItems } from './streams.ts';

type Pins = Pinset['pins'];

type Spelled = Pick<StoredPin, 'cid' | 'given' | 'labels'>;
export type Listed<Pin> = Pin & { readonly isDirect: boolean };
export type ListedPin = Listed<StoredPin>;

/** An adopted direct pin is stored as a pin of its raw block, and shown under its own CID. */
export function asListed<Pin extends Spelled>(pin: Pin): Listed<Pin> {
  const { [directLabel]: given, ...labels } = pin.labels;
  const isDirect = given !== undefined && rawCidOf(given) === pin.cid;
  return isDirect ? { ...pin, given, labels, isDirect } : { ...pin, isDirect };
}

export const listedPins = (pins: Pins): AsyncIterable<ListedPin> =>
  mapItems(pins.ofUsers(), asListed<StoredPin>);

/** Looks for the pin of `text` with `read`, and then for a direct pin of that CID. */
export async function findWith<Pin extends StoredPin | ShownPin>(
  read: (text: string) => Promise<Pin | null>,
  text: string,
): Promise<Listed<Pin> | null> {
  const pin = await read(text);
  if (pin !== null && isUsersPin(pin)) return asListed(pin);
  const cid = text.replace(/^\/ipfs\//, '');
  const raw = rawCidOf(cid);
  const block = raw === null ? null : await read(raw);
  const listed = block && asListed(block);
  return listed?.isDirect === true && cidOf(listed.given) === cidOf(cid) ? listed : null;
}

/** `text` is a CID or a path. */
export const findPin = (pins: Pins, text: string): Promise<ListedPin | null> =>
  findWith(pins.latest, text);

/** `missing` is the text of the refusal, by default that of ipfs-cluster. */
export async function existingPin(
  pins: Pins,
  text: string,
  missing = 'pin is not part of the pinset',
): Promise<ListedPin> {
  const pin = await findPin(pins, text);
  if (pin === null) throw new AgentError('not-found', missing);
  return pin;
}

/** Writes the pins together, and returns them as they were committed. */
export async function pinAll(
  pins: Pins,
  items: readonly { readonly cid: string; readonly fields: PinFields }[],
  options: WriteOptions & Waiting,
): Promise<ListedPin[]> {
  const asked = items.map((item) => ({ action: 'pin' as const, ...item }));
  const { results } = await pins.change(asked, options);
  return Promise.all(results.map(({ cid }) => existingPin(pins, cid)));
}

export const pinOne = async (
  pins: Pins,
  cid: string,
  fields: PinFields,
  options: WriteOptions & Waiting,
): Promise<ListedPin> => present((await pinAll(pins, [{ cid, fields }], options))[0], 'its pin');

/** Removes the pins together. */
export async function unpinAll(
  pins: Pins,
  found: readonly ListedPin[],
  options: WriteOptions,
): Promise<void> {
  const asked = found.map(({ cid }) => ({ action: 'unpin' as const, cid }));
  await pins.change(asked, options);
}

const laterOf = (a: number | null, b: number | null): number | null =>
  a === null || b === null ? null : Math.max(a, b);

/**
 * The fields that `pin update` gives to the pin of `to`. If that is pinned already, it keeps its
 * rule and labels, and gets neither fewer copies nor a shorter life.
 */
export async function updatedFields(pins: Pins, old: StoredPin, to: string): Promise<PinFields> {
  const target: StoredPin = (await findPin(pins, to)) ?? old;
  const on = target.on?.length ? target.on : old.on;
  const expiresAtMs = laterOf(old.expiresAtMs, target.expiresAtMs);
  return {
    name: old.name,
    min: Math.max(old.min, target.min),
    max: Math.max(old.max, target.max),
    on: on && [...on],
    labels: { ...target.labels, ...old.labels },
    expiresAt: expiresAtMs === null ? null : new Date(expiresAtMs).toISOString(),
  };
}
