/** Reads pins as the API shows them: one by its CID, or a filtered page. */
import { z } from 'zod';
import type { PeerId } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { showGiven } from '../../catalog/given-cid.ts';
import type { Agent } from '../../http/agent.ts';
import type { PinReport } from '../../replication/pin-reports.ts';
import { matches as isAllowed, type Tagged } from '../../wire/pin-rule.ts';
import { isPackPin } from '../../wire/reserved-keys.ts';

export type ShownPin = PinReport & { readonly given: string };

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
  { state, name, label = [], node }: PinFilter,
  members: Members,
): boolean =>
  !isPackPin(pin) &&
  (state === undefined || hasState(pin, state, members)) &&
  (name === undefined || pin.name.toLowerCase().includes(name.toLowerCase())) &&
  [label].flat().every((each) => hasLabel(pin, each)) &&
  (node === undefined || pin.copies.some((copy) => copy.node === node || copy.peerId === node));

/** A filtered page may be short or empty although `next` is not null. */
export async function listPins(
  agent: Pick<Agent, 'pins' | 'stores'>,
  { after, limit, ...filter }: PinFilter & { after?: string | undefined; limit: number },
): Promise<{ pins: ShownPin[]; next: string | null }> {
  let size = Object.keys(filter).length === 0 ? limit : scannedPageSize;
  const members = filter.state === 'outside-rule' ? await agent.stores().taggedMembers() : [];
  const pins: ShownPin[] = [];
  let next = after ?? null;
  for (let pages = 0; pages < scannedPagesMax; pages++) {
    const page = await agent.pins(next, size);
    pins.push(...page.pins.map(showGiven).filter((pin) => matches(pin, filter, members)));
    next = pins.length > limit ? (pins[limit - 1]?.cid ?? null) : page.next;
    if (next === null || pins.length >= limit) break;
    // The page had pins of packs. Larger ones reach the end of a long run of them.
    size = Math.max(size, Math.min(scannedPageSize, 2 * size));
  }
  return { pins: pins.slice(0, limit), next };
}

/** The pin as it is, or null. */
export async function pinNow(agent: Pick<Agent, 'pin'>, cid: string): Promise<ShownPin | null> {
  try {
    return showGiven(await agent.pin(cid));
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
    throw thrown;
  }
}
