/** The routes of the HTTP API that mark pins as public, and list all that is public. */
import { z } from 'zod';
import type { Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { markPublic, publicPinsMax, unmarkPublic } from '../../catalog/public.ts';
import { cidOf } from '../../content/formats/cid-reference.ts';
import { beforeWrite, localRead, resolveToCid } from '../../pinset/names/resolve.ts';
import { type PublicAddress, publicUrlOf } from '../../pinset/public/address.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { isPackPin } from '../../wire/reserved-keys.ts';
import type { Agent } from '../agent.ts';
import { cidField, refusalOf, timeoutMs } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const params = z.object({ cid: cidField });
const query = z.strictObject({ timeoutMs });
const written = { description: 'Committed and applied', schema: 'PublicWritten' } as const;

export function createPublicRoutes(agent: Agent, address: PublicAddress | null): Route[] {
  /** A row that is missing already is no failure. */
  async function commit(command: SimpleCommand, timeout: Ms): Promise<void> {
    const result = await agent.propose(command, { idempotency: null, timeoutMs: timeout });
    if (!result.ok && result.code !== 'not-found') throw refusalOf(result);
  }

  async function answer(cid: string, timeout: Ms) {
    const { value } = await agent.query('public.has', { cid }, beforeWrite(timeout));
    return { cid, public: value, url: value ? publicUrlOf(address, { cid }) : null };
  }

  async function publish(cid: string, timeout: Ms): Promise<void> {
    const { value: pin } = await agent.query('pins.get', { cid }, beforeWrite(timeout));
    if (pin === null || isPackPin(pin)) throw new AgentError('not-found', `no pin ${cid}`);
    const { pins, stale } = (await agent.query('public.list', {}, localRead)).value;
    if (pins.some((one) => one.cid === cid)) return;
    if (pins.length >= publicPinsMax)
      throw new AgentError('too-large', `${publicPinsMax} pins are public, which is the limit`);
    // Each new row clears two, so rows of removed pins cannot pile up.
    for (const old of stale.slice(0, 2)) await commit(unmarkPublic(old), timeout);
    await commit(markPublic(pin), timeout);
  }

  return [
    route({
      operationId: 'listPublic',
      method: 'GET',
      url: '/v1/public',
      summary: 'The names and pins that the public gateway serves',
      access: 'read',
      answers: {
        200: { description: "With their URLs at this node's gateway", schema: 'PublicList' },
      },
      handle: async () => {
        const { names, pins } = (await agent.query('public.list', {}, localRead)).value;
        return {
          names: names.map((one) => ({ ...one, url: publicUrlOf(address, one) })),
          pins: pins.map((pin) => ({ ...pin, url: publicUrlOf(address, { cid: pin.cid }) })),
        };
      },
    }),
    route({
      operationId: 'publishPin',
      method: 'PUT',
      url: '/v1/public/{cid}',
      summary: 'Lets the public gateway serve a pin',
      access: 'write',
      params,
      query,
      answers: { 200: written, 404: { description: 'Not pinned' } },
      handle: async ({ params, query }) => {
        const cid = cidOf(await resolveToCid(agent, params.cid, beforeWrite(query.timeoutMs)));
        await publish(cid, query.timeoutMs);
        return answer(cid, query.timeoutMs);
      },
    }),
    route({
      operationId: 'unpublishPin',
      method: 'DELETE',
      url: '/v1/public/{cid}',
      summary: "Makes a pin private, unless it is a public name's current version",
      access: 'write',
      params,
      query,
      answers: { 200: written },
      handle: async ({ params, query }) => {
        const cid = cidOf(await resolveToCid(agent, params.cid, beforeWrite(query.timeoutMs)));
        await commit(unmarkPublic(cid), query.timeoutMs);
        return answer(cid, query.timeoutMs);
      },
    }),
  ];
}
