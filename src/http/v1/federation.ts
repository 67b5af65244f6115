/**
 * Serves the configuration that ipfs-cluster-follow starts from. It holds the cluster secret, so it
 * requires the node's token, which may be the password of the URL.
 */
import type { Agent } from '../agent.ts';
import { type Route, route } from '../server/route.ts';

export function createFederationRoutes(agent: Agent): Route[] {
  return [
    route({
      operationId: 'getFollowerConfig',
      method: 'GET',
      url: '/v1/federation/service.json',
      summary: 'What `ipfs-cluster-follow NAME init URL` takes: peers, trusted peers, secret',
      access: 'local-write',
      answers: {
        200: { description: 'service.json', schema: 'FollowerConfig' },
        503: { description: 'No node runs an ipfs-cluster daemon yet' },
      },
      handle: () => agent.daemons.followTemplate(),
    }),
  ];
}
