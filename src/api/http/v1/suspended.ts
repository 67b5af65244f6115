/** The routes that list and resume what a restore has suspended. */
import { z } from 'zod';
import { localRead } from '#files/pins/api.ts';
import type { Pinset } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import { readFields, timeoutMs } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const item = z.object({
  id: z.string().describe("@NAME, a pin's CID, share:ID or token:ID"),
  kind: z.enum(['name', 'pin', 'share', 'token']),
  title: z.string(),
});

export const createSuspendedRoutes = ({ suspended }: Pick<Pinset, 'suspended'>): Route[] => [
  route({
    operationId: 'listSuspended',
    method: 'GET',
    url: '/v1/suspended',
    summary: 'The public names and pins, shares and tokens that a restore has suspended',
    access: 'local-write',
    confirms: 'always',
    query: z.strictObject(readFields),
    answers: { 200: { description: 'The list', schema: z.object({ suspended: z.array(item) }) } },
    handle: async (_input, { request }) => ({
      suspended: await suspended.list(callerOf(request), localRead),
    }),
  }),
  route({
    operationId: 'resumeSuspended',
    method: 'POST',
    url: '/v1/suspended/resume',
    summary: 'Opens again what a restore has suspended',
    access: 'write',
    query: z.strictObject({ timeoutMs }),
    body: z
      .strictObject({
        ids: z.array(z.string().max(200)).min(1).max(10_000).optional(),
        all: z.literal(true).optional(),
      })
      .refine(({ ids, all }) => (ids === undefined) !== (all === undefined), 'It takes ids or all'),
    answers: {
      200: { description: 'What is open again', schema: z.object({ resumed: z.array(item) }) },
      404: { description: 'An id is not suspended; nothing was resumed' },
    },
    handle: async ({ query, body }, { request }) => ({
      resumed: await suspended.resume(callerOf(request), body.ids ?? null, query.timeoutMs),
    }),
  }),
];
