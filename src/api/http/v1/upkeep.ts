/** Routes that have the nodes re-hash, retry or collect now. Each node's result stands alone. */
import { z } from 'zod';
import { cidField } from '#base/wire/files/pin-fields.ts';
import type { Pinset } from '../agent.ts';
import { type Route, route } from '../server/route.ts';

const nodeName = z.string().min(1).max(63);

export function createUpkeepRoutes({ stores }: Pick<Pinset, 'stores'>): Route[] {
  const scrub = {
    url: '/v1/members/{name}/scrub',
    params: z.object({ name: nodeName }),
    answers: {
      200: { description: 'The running pass, or else the last one', schema: 'ScrubPass' },
      404: { description: 'No such node holds copies' },
    },
  } as const;

  return [
    route({
      operationId: 'verifyPin',
      method: 'POST',
      url: '/v1/pins/{cid}/verify',
      summary: 'Has every holder read and hash its copy now; a damaged one is fetched again',
      access: 'write',
      params: z.object({ cid: cidField }),
      answers: {
        200: { description: 'The result on each allocated node', schema: 'VerifiedCopies' },
        404: { description: 'Not pinned' },
      },
      handle: ({ params }) => stores.verifyPin(params.cid),
    }),
    route({
      operationId: 'retryPins',
      method: 'POST',
      url: '/v1/pins/retry',
      summary: 'Has the nodes try their failed copies again now, of one pin or of all',
      access: 'write',
      query: z.strictObject({ cid: cidField.optional() }),
      answers: {
        200: { description: 'How many copies each node tries', schema: 'RetriedCopies' },
        404: { description: 'Not pinned' },
      },
      handle: async ({ query }) => ({ nodes: await stores.retryPins(query) }),
    }),
    route({
      ...scrub,
      operationId: 'startScrub',
      method: 'POST',
      summary: 'Has a node begin to read and hash all its copies now',
      access: 'write',
      handle: ({ params }) => stores.scrubNode(params.name, true),
    }),
    route({
      ...scrub,
      operationId: 'getScrub',
      method: 'GET',
      summary: 'How far a node is with that',
      access: 'read',
      handle: ({ params }) => stores.scrubNode(params.name, false),
    }),
    route({
      operationId: 'collectGarbage',
      method: 'POST',
      url: '/v1/gc',
      summary: 'Deletes the blocks that no pin needs, on every node or on one',
      access: 'write',
      query: z.strictObject({
        node: nodeName.optional(),
        /** Also runs `ipfs repo gc` in a user's kubo, which deletes the user's unpinned blocks. */
        inUsersKubo: z.stringbool().default(false),
      }),
      answers: {
        200: { description: 'What each node has freed', schema: 'CollectedGarbage' },
        404: { description: 'No such node holds copies' },
      },
      handle: async ({ query }) => ({ nodes: await stores.collectGarbage(query) }),
    }),
  ];
}
