/**
 * Routes that show and rotate the private network's keys. Responses contain only fingerprints,
 * never a key.
 */
import { z } from 'zod';
import type { Agent } from '../agent.ts';
import { type Route, route } from '../server/route.ts';

const owner = z.string().min(1).max(128).default('unknown');
const someone = 'unknown';
const forced = z.strictObject({ owner, force: z.boolean().default(false) }).nullish();
const unforced = { owner: someone, force: false };

export const createNetworkKeyRoutes = (agent: Pick<Agent, 'operations'>): Route[] => [
  route({
    operationId: 'listNetworkKeys',
    method: 'GET',
    url: '/v1/network-keys',
    summary: 'The network keys by fingerprint, and which member has followed',
    access: 'read',
    confirms: 'if-possible',
    answers: { 200: { description: 'Keys and members', schema: 'NetworkKeys' } },
    handle: () => agent.operations.networkKeys.show(),
  }),
  route({
    operationId: 'addNetworkKey',
    method: 'POST',
    url: '/v1/network-keys',
    summary: 'Adds a new network key, which everybody accepts and sends once all accept it',
    access: 'write',
    body: z.strictObject({ owner }).nullish(),
    answers: {
      200: { description: 'Added', schema: 'NetworkKeys' },
      409: { description: 'One is on its way already, or a member cannot follow' },
    },
    handle: ({ body }) => agent.operations.networkKeys.rotate(body?.owner ?? someone),
  }),
  route({
    operationId: 'switchNetworkKey',
    method: 'POST',
    url: '/v1/network-keys/switch',
    summary: 'Everybody dials with the added key; the leader does this by itself, too',
    access: 'write',
    body: forced,
    answers: {
      200: { description: 'It is the one that is sent', schema: 'NetworkKeys' },
      409: { description: 'A running member has not followed, or there is nothing to switch to' },
    },
    handle: ({ body }) => agent.operations.networkKeys.switchOver(body ?? unforced),
  }),
  route({
    operationId: 'retireNetworkKeys',
    method: 'POST',
    url: '/v1/network-keys/retire',
    summary: 'Drops every network key but the one that is sent',
    access: 'write',
    body: forced,
    answers: {
      200: { description: 'Only one is accepted', schema: 'NetworkKeys' },
      409: { description: 'A member was not seen with the new key, or there is nothing to retire' },
    },
    handle: ({ body }) => agent.operations.networkKeys.retire(body ?? unforced),
  }),
];
