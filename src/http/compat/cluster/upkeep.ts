/** ipfs-cluster's `ipfs gc` and `recover`, as our `gc` and `pin retry`. */
import type { Agent } from '../../agent.ts';
import type { Exchange, Route } from '../../server/route.ts';
import { createUpkeepRoutes } from '../../v1/upkeep.ts';
import { command } from '../command.ts';
import type { Options } from '../options.ts';
import { callRoute } from '../own-routes.ts';
import { peersOf } from './peers.ts';

/** Has the nodes try the failed copies of one pin again, or with null those of all pins. */
export async function retry(agent: Agent, cid: string | null, options: Options, at: Exchange) {
  if (options.flag('local'))
    await agent.stores().upkeep((await peersOf(agent)).self.peerId, { type: 'retry', cid });
  else
    await callRoute(
      createUpkeepRoutes(agent),
      'retryPins',
      { query: { cid: cid ?? undefined } },
      at,
    );
}

/** The command means `ipfs repo gc`, so it also collects a user's kubo. Our nodes list no CIDs. */
async function collect(agent: Agent, options: Options, exchange: Exchange) {
  const { self, peers } = await peersOf(agent);
  const query = { inUsersKubo: 'true', ...(options.flag('local') && { node: self.name }) };
  const routes = createUpkeepRoutes(agent);
  const { nodes } = await callRoute<'CollectedGarbage'>(
    routes,
    'collectGarbage',
    { query },
    exchange,
  );
  const rows = nodes.map(({ node, detail }) => {
    const peer = peers.find(({ name }) => name === node)?.peerId ?? node;
    return [peer, { peer, peername: node, keys: [], error: detail }];
  });
  return { peer_map: Object.fromEntries(rows) };
}

export const createGcRoute = (agent: Agent): Route =>
  command('POST', '/ipfs/gc', 'write', [{ known: ['local'] }], (options, exchange) =>
    collect(agent, options, exchange),
  );
