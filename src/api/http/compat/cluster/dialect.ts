/** ipfs-cluster's REST API, as a dialect of our HTTP server. */
import { AgentError } from '#base/error.ts';
import type { Agent } from '../../agent.ts';
import type { Dialect } from '../../server/dialect.ts';
import { factorsReversed } from './json.ts';
import { createGcRoute, createPeerRoutes } from './peers.ts';
import { createRestPinRoutes } from './pins.ts';

export const createDialect = (agent: Agent, version: string): Dialect => ({
  setting: 'clusterApi.port',
  routes: [
    ...createPeerRoutes(agent, version),
    ...createRestPinRoutes(agent),
    createGcRoute(agent),
  ],
  errorOf: ({ status, detail }) => {
    const code = detail === factorsReversed ? 500 : status;
    return { status: code, body: { code, message: detail } };
  },
  unknown: (method, path) =>
    new AgentError(
      'not-built',
      `Bellwether's ipfs-cluster API has no ${method} ${path}; it has id, version, peers ls, ` +
        'add, pin add|rm|ls|update, status, recover, health and ipfs gc',
    ),
});
