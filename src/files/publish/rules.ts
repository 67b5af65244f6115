/** The rules for making a pin public or private, as pure functions from the rows to commands. */
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import {
  markPublic,
  type PublicRoots,
  publicPinsMax,
  unmarkPublic,
} from '#cluster/catalog/pins/public.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';

const isMarked = (cid: CidText, { pins }: PublicRoots): boolean =>
  pins.some((pin) => pin.cid === cid);

export function publishCommands(
  cid: CidText,
  pin: PinRecord | null,
  roots: PublicRoots,
): SimpleCommand[] {
  if (pin === null || isPackPin(pin)) throw new AgentError('not-found', `no pin ${cid}`);
  if (isMarked(cid, roots)) return [];
  if (roots.pins.length >= publicPinsMax)
    throw new AgentError('too-large', `${publicPinsMax} pins are public, which is the limit`);
  // Each new row clears two, so rows of removed pins cannot pile up.
  return [...roots.stale.slice(0, 2).map(unmarkPublic), markPublic(pin)];
}

export const unpublishCommands = (cid: CidText, roots: PublicRoots): SimpleCommand[] =>
  [...roots.pins, ...roots.suspended].some((pin) => pin.cid === cid) || roots.stale.includes(cid)
    ? [unmarkPublic(cid)]
    : [];
