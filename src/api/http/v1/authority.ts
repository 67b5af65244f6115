/**
 * Routes that list, rotate and retire the CA's keys. A key is named by its fingerprint, the start
 * of its public key.
 */
import { z } from 'zod';
import type { Agent } from '../agent.ts';
import { type Route, route } from '../server/route.ts';

export function createAuthorityRoutes(agent: Pick<Agent, 'identity'>): Route[] {
  return [
    route({
      operationId: 'getAuthority',
      method: 'GET',
      url: '/v1/authority',
      summary: 'The CA keys, and which one certified each member',
      access: 'read',
      confirms: 'if-possible',
      answers: {
        200: {
          description: 'Oldest key first; members as far as this node saw their certificates',
          schema: 'Authorities',
        },
      },
      handle: async () => agent.identity().authorities(),
    }),
    route({
      operationId: 'rotateAuthority',
      method: 'POST',
      url: '/v1/authority/rotate',
      summary: 'Creates a new signing key; masters only',
      access: 'write',
      answers: {
        200: {
          description: 'It signs; members take a certificate of it within seconds',
          schema: 'AuthorityRotation',
        },
        403: { description: 'This node is not a master' },
        409: {
          description: 'No other master has it, another one was first, or too many keys count',
        },
      },
      handle: () => agent.identity().rotateAuthority(),
    }),
    route({
      operationId: 'retireAuthority',
      method: 'POST',
      url: '/v1/authority/retire',
      summary: 'Retires the older CA keys; masters only',
      access: 'write',
      body: z.strictObject({ force: z.boolean().default(false) }).nullish(),
      answers: {
        200: {
          description: 'What the former keys signed gives no rights any more',
          schema: 'AuthorityRetirement',
        },
        403: { description: 'This node is not a master' },
        409: { description: 'There is no former key, or members are certified by one' },
      },
      handle: ({ body }) => agent.identity().retireAuthority(body?.force ?? false),
    }),
  ];
}
