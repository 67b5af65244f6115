/**
 * Our pins as the compatible ports see them. Nothing is stored here without a pin, so content that
 * a client uploads unpinned gets a temporary one, which these ports do not list.
 */

import { z } from 'zod';
import type { Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { showGiven } from '../../catalog/given-cid.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { cidOf } from '../../content/formats/cid-reference.ts';
import { resolvePinPath } from '../../pinset/pins/path.ts';
import { isPackPin } from '../../wire/reserved-keys.ts';
import type { Agent } from '../agent.ts';
import { timeoutMsDefault } from '../server/fields.ts';
import type { Exchange } from '../server/route.ts';
import { validated } from '../server/validation.ts';
import { createPinRoutes, policy as policyFields } from '../v1/pin.ts';
import { callRoute } from './own-routes.ts';

export type Pin = PinRecord & { readonly given: string };

const temporaryName = 'unpinned upload';
const temporaryMs: Ms = 86_400_000;
const pageSize = 500;
const timeoutMs = timeoutMsDefault;

export const temporaryPin = (agent: Agent) =>
  ({
    name: temporaryName,
    expiresAtMs: agent.clusterWallMs() + temporaryMs,
    keepsExisting: true,
  }) as const;

export function isListed(pin: Pick<PinRecord, 'name'>, hasExpiry: boolean): boolean {
  return !isPackPin(pin) && !(pin.name === temporaryName && hasExpiry);
}

/** Reads see every earlier write while there is a leader. Without one they are local. */
export async function catchUp(agent: Agent): Promise<void> {
  if (agent.leader().leader !== null)
    await agent.query('pins.getMany', { cids: [] }, { consistency: 'linearizable', timeoutMs });
}

/** Also finds a temporary pin. */
export async function recordOf(agent: Agent, cid: string): Promise<Pin | null> {
  await catchUp(agent);
  const { value } = await agent.query('pins.get', { cid }, { consistency: 'local', timeoutMs });
  return value && showGiven(value);
}

/** `text` is a CID or a path. */
export async function findPin(agent: Agent, text: string): Promise<Pin | null> {
  const pin = await recordOf(agent, cidOf(await resolvePinPath(agent, text)));
  return pin !== null && isListed(pin, pin.expiresAtMs !== null) ? pin : null;
}

export async function existingPin(agent: Agent, text: string): Promise<Pin> {
  const pin = await findPin(agent, text);
  if (pin === null) throw new AgentError('not-found', 'pin is not part of the pinset');
  return pin;
}

export async function* allPins(agent: Agent): AsyncGenerator<Pin> {
  await catchUp(agent);
  let after: string | null = null;
  do {
    const args = { after, limit: pageSize };
    const page = await agent.query('pins.list', args, { consistency: 'local', timeoutMs });
    for (const pin of page.value.pins)
      if (isListed(pin, pin.expiresAtMs !== null)) yield showGiven(pin);
    after = page.value.next as string | null;
  } while (after !== null);
}

const pinRequest = z.strictObject(policyFields);
export type PinRequestBody = z.infer<typeof pinRequest>;

/** Applies the limits of our own routes. */
export const checkedPolicy = (policy: PinRequestBody): PinRequestBody =>
  validated(pinRequest, policy, 'pin');

/** Writes the pin, and returns it as it was committed. */
export async function pin(
  agent: Agent,
  text: string,
  policy: PinRequestBody,
  exchange: Exchange,
): Promise<Pin> {
  const input = { params: { cid: text }, body: policy };
  const { cid } = await callRoute<'PinWritten'>(createPinRoutes(agent), 'putPin', input, exchange);
  return existingPin(agent, cid);
}

/** Returns the pin as it was. */
export async function unpin(agent: Agent, text: string, exchange: Exchange): Promise<Pin> {
  const old = await existingPin(agent, text);
  await callRoute(createPinRoutes(agent), 'deletePin', { params: { cid: old.cid } }, exchange);
  return old;
}

/** The policy that `pin update` gives to the new pin. */
export const policyOf = ({ name, min, max, on, labels, expiresAtMs }: Pin): PinRequestBody => ({
  name,
  min,
  max,
  on: on && [...on],
  labels,
  expiresAt: expiresAtMs === null ? null : new Date(expiresAtMs).toISOString(),
});
