/** Makes pins public or private, and tells what is public. */
import type { CidText, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { markPublic, type PublicRoots, publicPinsMax, unmarkPublic } from '../../catalog/public.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { appliedOf } from '../../node/replica/commit.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { isPackPin } from '../../wire/reserved-keys.ts';
import { latestRead, localRead, type PinsetDeps, type Reading } from '../api.ts';
import { existingPin } from '../pins/listing.ts';
import { resolveCid } from '../references.ts';

/** Whether the CID is a public pin or a public name's current version. */
export const isPublicRoot = async (
  deps: PinsetDeps,
  cid: CidText,
  how: Reading = localRead,
): Promise<boolean> => (await deps.query('public.has', { cid }, how)).value;

export async function withPublicMarks<T extends { readonly cid: CidText }>(
  deps: PinsetDeps,
  items: readonly T[],
): Promise<(T & { readonly public: boolean })[]> {
  const cids = items.map(({ cid }) => cid);
  const found = new Set((await deps.query('public.among', { cids }, localRead)).value);
  return items.map((item) => ({ ...item, public: found.has(item.cid) }));
}

export const publicRoots = async (deps: PinsetDeps): Promise<PublicRoots> =>
  (await deps.query('public.list', {}, localRead)).value;

/** The commands that make a pin public. Each is committed by itself. */
export function publishCommands(pin: PinRecord, { pins, stale }: PublicRoots): SimpleCommand[] {
  if (isPackPin(pin)) throw new AgentError('not-found', `no pin ${pin.cid}`);
  if (pins.some(({ cid }) => cid === pin.cid)) return [];
  if (pins.length >= publicPinsMax)
    throw new AgentError('too-large', `${publicPinsMax} pins are public, which is the limit`);
  // Each new row clears two, so rows of removed pins cannot pile up.
  return [...stale.slice(0, 2).map(unmarkPublic), markPublic(pin)];
}

/** A public name's current version stays public in any case, and the answer says so. */
export async function setPublic(
  deps: PinsetDeps,
  text: string,
  { isPublic, timeoutMs }: { readonly isPublic: boolean; readonly timeoutMs: Ms },
): Promise<{ cid: CidText; public: boolean }> {
  const how = latestRead(timeoutMs);
  const cid = await resolveCid(deps, text, how);
  const commands = isPublic
    ? publishCommands(await existingPin(deps, cid, how), await publicRoots(deps))
    : [unmarkPublic(cid)];
  for (const command of commands) {
    const result = await deps.propose(command, { idempotency: null, timeoutMs });
    // A row that is missing already is no failure.
    if (result.ok || result.code !== 'not-found') appliedOf(result);
  }
  return { cid, public: await isPublicRoot(deps, cid, how) };
}
