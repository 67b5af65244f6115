/** The route that shows what each node stores, when it will be full, and the totals by label. */

import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { localRead } from '#files/pins/api.ts';
import { fullInMsOf, growthOf } from '#fleet/monitoring/forecast.ts';
import type { Agent } from '../agent.ts';
import { limit } from '../server/fields.ts';
import { type Route, route, type Sent } from '../server/route.ts';

type Deps = Pick<Agent, 'member' | 'monitoring' | 'pinset' | 'query'>;

const dayMs: Ms = 86_400_000;

/** The growth over the last week, or over the last hours of a node that is younger than a day. */
async function growthOn(agent: Deps, node: string): Promise<number | null> {
  const toMs = Date.now();
  const pointsOf = (forMs: Ms, stepMs: Ms) =>
    agent
      .monitoring()
      .history({ metric: 'bytes_stored', node, fromMs: toMs - forMs, toMs, stepMs });
  try {
    const week = await pointsOf(7 * dayMs, 3_600_000);
    return growthOf(week.length > 24 ? week : await pointsOf(dayMs, 120_000));
  } catch {
    return null; // the history is off or busy, and the rest of the answer stands without it
  }
}

async function nodesOf(agent: Deps): Promise<Sent<'NodeUsage'>[]> {
  const nodes: Sent<'NodeUsage'>[] = [];
  for (const { name, peerId, zone, tags, pins, usage } of await agent.pinset.stores.usage()) {
    const growth = usage && (await growthOn(agent, name));
    nodes.push({
      node: name,
      peerId,
      state: (await agent.member(name))?.state ?? 'failed',
      zone,
      tags,
      pins,
      bytesStored: usage?.bytesStored ?? null,
      bytesFree: usage?.bytesFree ?? null,
      bytesPerDay: growth === null ? null : Math.round(growth * dayMs),
      fullInMs: usage && fullInMsOf(usage.bytesFree, growth),
    });
  }
  return nodes.sort((a, b) => (a.node < b.node ? -1 : 1));
}

export function createUsageRoutes(agent: Deps): Route[] {
  return [
    route({
      operationId: 'getUsage',
      method: 'GET',
      url: '/v1/usage',
      summary: 'Pins, bytes, free space and the forecast for each node, and totals by label',
      access: 'read',
      confirms: 'if-possible',
      query: z.strictObject({ limit }),
      answers: { 200: { description: '`limit` bounds the labels and the names', schema: 'Usage' } },
      handle: async ({ query }) => {
        const [nodes, old] = await Promise.all([
          nodesOf(agent),
          agent.pinset.names.oldVersions(null),
        ]);
        return {
          nodes,
          labels: (await agent.query('pins.byLabel', query, localRead)).value,
          oldVersions: { ...old, names: old.names.slice(0, query.limit) },
        };
      },
    }),
  ];
}
