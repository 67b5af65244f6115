/** ipfs-cluster's REST API and kubo's RPC, as dialects of our HTTP server. */
import type { Agent } from '../agent.ts';
import type { Dialect } from '../server/dialect.ts';
import { factorsReversed } from './cluster/json.ts';
import { createPeerRoutes } from './cluster/peers.ts';
import { createPinRoutes } from './cluster/pins.ts';
import { createGcRoute } from './cluster/upkeep.ts';
import { createRpcBlockRoutes } from './kubo/blocks.ts';
import { createRpcPinRoutes } from './kubo/pins.ts';
import { createRpcReadRoutes } from './kubo/reads.ts';
import { rpcPrefix } from './options.ts';

export const restDialect = (agent: Agent, version: string): Dialect => ({
  setting: 'clusterApi.port',
  routes: [...createPeerRoutes(agent, version), ...createPinRoutes(agent), createGcRoute(agent)],
  errorOf: ({ status, detail }) => {
    const code = detail === factorsReversed ? 500 : status;
    return { status: code, body: { code, message: detail } };
  },
  unknown: (request) =>
    `Bellwether's ipfs-cluster API has no ${request}; it has id, version, peers ls, add, ` +
    'pin add|rm|ls|update, status, recover, health and ipfs gc',
});

export function rpcDialect(agent: Agent, version: string): Dialect {
  const routes = [
    ...createRpcPinRoutes(agent),
    ...createRpcReadRoutes(agent, version),
    ...createRpcBlockRoutes(agent),
  ];
  const names = routes.map(({ url }) => url.slice(rpcPrefix.length)).sort();
  return {
    setting: 'clusterApi.proxyPort',
    routes,
    // kubo's client takes a 404 for an unknown command, and does not show its message.
    errorOf: ({ status, detail }) => ({
      status: status === 404 ? 500 : status,
      body: { Message: detail, Code: 0, Type: 'error' },
    }),
    unknown: (request) =>
      `Bellwether's kubo RPC has no ${request}; it takes a POST of ${names.join(', ')}`,
  };
}
