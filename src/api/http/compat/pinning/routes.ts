/** The routes of the IPFS Pinning Service API. All of them need the token, also on loopback. */
import { z } from 'zod';
import type { RequestedPin } from '#base/wire/files/pinning.ts';
import type { Pinset } from '../../agent.ts';
import { type Exchange, type Route, route } from '../../server/route.ts';
import { listQuery, pinBody } from './schemas.ts';

const params = z.object({ requestid: z.string() });
const accepted = {
  202: { description: 'The request is committed', schema: 'PinRequestStatus' },
} as const;
const unknown = { 404: { description: 'There is no such request' } };

export function createPinningRoutes({ requests }: Pick<Pinset, 'requests'>): Route[] {
  async function add({ reply }: Exchange, pin: RequestedPin, replaced?: string) {
    const status = await requests.add(pin, replaced);
    reply.code(202);
    return status;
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
      handle: ({ query }) => requests.list(query),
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
      handle: ({ params }) => requests.get(params.requestid),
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
