/** The routes of the IPFS Pinning Service API. All of them need the token, also on loopback. */
import { z } from 'zod';
import { beforeWrite, resolveToCid } from '../../../pinset/names/resolve.ts';
import { pinNow } from '../../../pinset/pins/listing.ts';
import { createListing } from '../../../pinset/requests/listing.ts';
import { createProviderHints } from '../../../pinset/requests/provider-hints.ts';
import { createPinRequests } from '../../../pinset/requests/requests.ts';
import type { PinRequest } from '../../../pinset/requests/rows.ts';
import { progressOf } from '../../../pinset/requests/status.ts';
import type { Agent } from '../../agent.ts';
import { timeoutMsDefault } from '../../server/fields.ts';
import { type Exchange, type Route, route } from '../../server/route.ts';
import { listQuery, type Pin, type PinStatus, pinBody } from './schemas.ts';

const params = z.object({ requestid: z.string() });
const accepted = {
  202: { description: 'The request is committed', schema: 'PinRequestStatus' },
} as const;
const unknown = { 404: { description: 'There is no such request' } };

export function createPinningRoutes(agent: Agent): Route[] {
  const requests = createPinRequests(agent);
  const hints = createProviderHints(agent);

  async function statusOf({ id, createdMs, cid, pin }: PinRequest): Promise<PinStatus> {
    const created = new Date(createdMs).toISOString();
    const progress = progressOf(await pinNow(agent, cid));
    return { requestid: id, created, pin, delegates: await hints.delegates(), ...progress };
  }

  const list = createListing({ requests, statusOf });

  async function add({ reply }: Exchange, pin: Pin, replaced?: string): Promise<PinStatus> {
    // The request keeps the CID, since clients parse that field.
    const cid = await resolveToCid(agent, pin.cid, beforeWrite(timeoutMsDefault));
    const request = await requests.add({ ...pin, cid }, replaced);
    hints.dial(pin.origins ?? []);
    const now = await statusOf(request);
    reply.code(202);
    // This node may not have applied the new pin yet, which would read as a removed one.
    return now.status === 'failed' ? { ...now, status: 'queued', info: {} } : now;
  }

  return [
    route({
      operationId: 'listPinRequests',
      method: 'GET',
      url: '/pinning/pins',
      summary: 'Pinning Service API: requests, newest first; without a filter the pinned ones',
      access: 'local-write',
      query: listQuery,
      answers: {
        200: {
          description: '`count` includes the matches beyond `limit`',
          schema: 'PinRequestList',
        },
      },
      handle: async ({ query }) => {
        const cids = query.cid?.map((text) => resolveToCid(agent, text));
        return list({ ...query, cid: cids && (await Promise.all(cids)) });
      },
    }),
    route({
      operationId: 'addPinRequest',
      method: 'POST',
      url: '/pinning/pins',
      summary: 'Pinning Service API: requests a pin',
      access: 'write',
      body: pinBody,
      answers: accepted,
      handle: ({ body }, exchange) => add(exchange, body),
    }),
    route({
      operationId: 'getPinRequest',
      method: 'GET',
      url: '/pinning/pins/{requestid}',
      summary: 'Pinning Service API: one request',
      access: 'local-write',
      params,
      answers: { 200: { description: 'The request', schema: 'PinRequestStatus' }, ...unknown },
      handle: async ({ params }) => statusOf(await requests.get(params.requestid)),
    }),
    route({
      operationId: 'replacePinRequest',
      method: 'POST',
      url: '/pinning/pins/{requestid}',
      summary: 'Pinning Service API: replaces a request by a new one',
      access: 'write',
      params,
      body: pinBody,
      answers: { ...accepted, ...unknown },
      handle: ({ params, body }, exchange) => add(exchange, body, params.requestid),
    }),
    route({
      operationId: 'deletePinRequest',
      method: 'DELETE',
      url: '/pinning/pins/{requestid}',
      summary: 'Pinning Service API: removes a request, and its pin if nothing else needs that',
      access: 'write',
      params,
      answers: { 202: { description: 'The removal is committed' }, ...unknown },
      handle: async ({ params }, { reply }) => {
        await requests.remove(params.requestid);
        return reply.code(202).send();
      },
    }),
  ];
}
