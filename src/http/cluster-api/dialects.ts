/** ipfs-cluster's REST API and kubo's RPC, as dialects of our HTTP server. */
import type { Agent } from '../../agent/api.ts';
import type { Dialect } from '../dialect.ts';
import { rpcPrefix } from './options.ts';
import { factorsReversed } from './rest-json.ts';
import { createPeerRoutes } from './rest-peers.ts';
import { createPinRoutes } from './rest-pins.ts';
import { createGcRoute } from './rest-upkeep.ts';
import { createRpcBlockRoutes } from './rpc-blocks.ts';
import { createRpcPinRoutes } from './rpc-pins.ts';
import { createRpcReadRoutes } from './rpc-reads.ts';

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
