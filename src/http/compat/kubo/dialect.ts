/** kubo's RPC, as a dialect of our HTTP server. */
import type { Agent } from '../../agent.ts';
import type { Dialect } from '../../server/dialect.ts';
import { rpcPrefix } from '../options.ts';
import { createRpcBlockRoutes } from './blocks.ts';
import { createRpcPinRoutes } from './pins.ts';
import { createRpcReadRoutes } from './reads.ts';

export function createDialect(agent: Agent, version: string): Dialect {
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
