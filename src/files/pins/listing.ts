/** Reads pins: one by its CID or name, a filtered page, or all of them. */

import { z } from 'zod';
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { pagesOf } from '#base/system/pages.ts';
import { pinKindOf } from '#base/wire/files/pin-kind.ts';
import { matches as isAllowed, type Tagged } from '#base/wire/files/pin-rule.ts';
import { showGiven } from '#cluster/catalog/pins/given-cid.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { PinReport } from '#replication/pin-reports.ts';
import { latestRead, localRead, type PinDeps, type Reading } from './api.ts';
import { followingName, resolvePathCid } from './references.ts';

/** A pin with its copies. */
export type ShownPin = PinReport & { readonly given: string };
/** A pin as the catalog has it. */
export type StoredPin = PinRecord & { readonly given: string };

/** The first two compare the verified copies with the minimum. The others match any one copy. */
const pinStates = [
  'pinned',
  'under-replicated',
  'outside-rule',
  'queued',
  'fetching',
  'failed',
  'unavailable',
] as const;

const text = z.string().min(1).max(512);
export const pinFilter = z.object({
  state: z.enum(pinStates).optional(),
  /** A part of the name, in any case. */
  name: text.optional(),
  /** `KEY` or `KEY=VALUE`; a pin must have all of them. */
  label: z.union([text, z.array(text).max(64)]).optional(),
  /** The name or peer id of a node that holds the pin or is to hold it. */
  node: text.optional(),
});
type PinFilter = z.infer<typeof pinFilter>;

/** A request examines at most this many pages, so a rare match never blocks the node for long. */
const scannedPagesMax = 20;
const scannedPageSize = 500;

type Members = readonly (Tagged & { readonly peerId: PeerId })[];

function hasState(pin: ShownPin, state: PinFilter['state'], members: Members): boolean {
  const { verified, min, copies, on, allocations } = pin;
  if (state === 'outside-rule')
    return members.some((member) => allocations.includes(member.peerId) && !isAllowed(on, member));
  if (state === 'pinned') return verified !== null && verified >= min;
  if (state === 'under-replicated') return verified !== null && verified < min;
  return copies.some(({ status }) => (status?.state ?? 'queued') === state);
}

function hasLabel({ labels }: ShownPin, label: string): boolean {
  return Object.entries(labels).some(
    ([key, value]) => label === key || label === `${key}=${value}`,
  );
}

const matches = (
  pin: ShownPin,
  { state, label = [], node }: PinFilter,
  members: Members,
): boolean =>
  (state === undefined || hasState(pin, state, members)) &&
  [label].flat().every((each) => hasLabel(pin, each)) &&
  (node === undefined || pin.copies.some((copy) => copy.node === node || copy.peerId === node));

/** The pins that have `part` in their name, or in another name under which they were added. */
async function namedLike(deps: PinDeps, pins: ShownPin[], part: string): Promise<ShownPin[]> {
  const cids = pins.map(({ cid }) => cid);
  const { value: others } = await deps.query('addedNames.others', { cids }, localRead);
  const hits = [...pins, ...others].filter(({ name }) => name.toLowerCase().includes(part));
  const found = new Set(hits.map(({ cid }) => cid));
  return pins.filter(({ cid }) => found.has(cid));
}

/** A filtered page may be short or empty although `next` is not null. */
export async function listPins(
  deps: PinDeps,
  { after, limit, ...filter }: PinFilter & { after?: string | null | undefined; limit: number },
): Promise<{ pins: ShownPin[]; next: string | null }> {
  const size = Object.keys(filter).length === 0 ? limit : scannedPageSize;
  const members = filter.state === 'outside-rule' ? await deps.stores().taggedMembers() : [];
  const part = filter.name?.toLowerCase();
  const pins: ShownPin[] = [];
  let next = after ?? null;
  for (let pages = 0; pages < scannedPagesMax; pages++) {
    const page = await deps.pins(next, size);
    const matching = page.pins.map(showGiven).filter((pin) => matches(pin, filter, members));
    pins.push(...(part === undefined ? matching : await namedLike(deps, matching, part)));
    next = pins.length > limit ? (pins[limit - 1]?.cid ?? null) : page.next;
    if (next === null || pins.length >= limit) break;
  }
  return { pins: pins.slice(0, limit), next };
}

/** The pin as it is, or null. */
export async function pinNow(deps: Pick<PinDeps, 'pin'>, cid: string): Promise<ShownPin | null> {
  try {
    return showGiven(await deps.pin(cid));
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
    throw thrown;
  }
}

/** Throws `not-found`. */
export async function existingPinRecord(
  deps: PinDeps,
  text: string,
  how: Reading = localRead,
  { ofUsers = false } = {},
): Promise<PinRecord> {
  const read = async (cid: string) => (await deps.query('pins.get', { cid, ofUsers }, how)).value;
  const { cid, result } = await followingName(deps, text, read, { hasMissed: isNull, how });
  if (result === null) throw new AgentError('not-found', `no pin ${cid}`);
  return result;
}

const isNull = (value: unknown): boolean => value === null;

/** The pin of a CID or of `@NAME` with its copies, or null. */
export const findPin = (
  deps: PinDeps,
  text: string,
): Promise<{ cid: string; result: ShownPin | null }> =>
  followingName(deps, text, (cid) => pinNow(deps, cid), { hasMissed: isNull });

/** Lets the next local reads see every earlier write, if there is a leader to ask. */
export async function catchUpWithLeader(deps: PinDeps): Promise<void> {
  if (deps.leader().leader !== null) await deps.query('pins.getMany', { cids: [] }, latestRead());
}

/** The pin after every earlier write, or null. A CID may have a path. */
export async function latestPin(deps: PinDeps, text: string): Promise<StoredPin | null> {
  await deps.confirm('required');
  const cid = await resolvePathCid(deps, text);
  const { value } = await deps.query('pins.get', { cid }, localRead);
  return value && showGiven(value);
}

/** Whether a user asked for this pin. Those of search results and unpinned uploads are ours. */
export function isUsersPin(pin: StoredPin | ShownPin): boolean {
  const expiresAtMs =
    'expiresAt' in pin ? pin.expiresAt && Date.parse(pin.expiresAt) : pin.expiresAtMs;
  const kind = pinKindOf({ ...pin, expiresAtMs: expiresAtMs || null });
  return kind !== 'pack' && kind !== 'upload';
}

/** Every pin that a user asked for, after every earlier write. */
export async function* usersPins(deps: PinDeps): AsyncGenerator<StoredPin> {
  await deps.confirm('required');
  const read = async (after: string | null) =>
    (await deps.query('pins.list', { after, limit: scannedPageSize }, localRead)).value;
  for await (const { pins } of pagesOf(read)) yield* pins.map(showGiven).filter(isUsersPin);
}
