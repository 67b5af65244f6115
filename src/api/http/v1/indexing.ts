/** Routes that show the progress of indexing, and that ask for pins to be indexed. */

import { z } from 'zod';
import { cidField } from '#base/wire/files/pin-fields.ts';
import { reindexedAtOnce } from '#files/pins/indexing.ts';
import type { Agent } from '../agent.ts';
import { after, limit, timeoutMs } from '../server/fields.ts';
import { withFreshness } from '../server/fresh-reads.ts';
import { type Route, route } from '../server/route.ts';

export function createIndexingRoutes(
  agent: Pick<Agent, 'freshness' | 'pinset' | 'search'>,
): Route[] {
  return [
    route({
      operationId: 'getIndexing',
      method: 'GET',
      url: '/v1/indexing',
      summary: "The progress of indexing, what failed and why, and the size of this node's index",
      access: 'read',
      confirms: 'if-possible',
      query: z.strictObject({ limit }),
      answers: {
        200: { description: 'At most `limit` problems of each kind', schema: 'IndexingReport' },
      },
      handle: async ({ query }, { reply }) => {
        const search = agent.search();
        const fresh = agent.freshness();
        const sizes = await search.totals();
        const report = { ...(await search.status()), ...(await search.problems(query.limit)) };
        return withFreshness(reply, fresh, { ...report, totals: sizes });
      },
    }),
    route({
      operationId: 'rebuildIndexing',
      method: 'POST',
      url: '/v1/indexing/rebuild',
      summary: `Indexes one pin anew, or without \`cid\` the next ${reindexedAtOnce} of all pins`,
      access: 'write',
      query: z.strictObject({ timeoutMs }),
      body: z.strictObject({ cid: cidField.optional(), after }).nullish(),
      answers: {
        200: {
          description: 'Queued; `next` goes into `after`, null at the end',
          schema: 'IndexingQueued',
        },
        404: { description: 'No such pin' },
      },
      handle: ({ query, body }) => agent.pinset.pins.reindex(body ?? {}, query.timeoutMs),
    }),
  ];
}
