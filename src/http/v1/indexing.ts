/** Routes that show the progress of indexing, and that ask for pins to be indexed. */
import { z } from 'zod';
import { AgentError } from '../../base/error.ts';
import { cidOf } from '../../content/formats/cid-reference.ts';
import { appliedOf } from '../../node/replica/commit.ts';
import { resolveToCid } from '../../pinset/names/resolve.ts';
import { requestIndexing } from '../../search/plan/rows.ts';
import { isPackPin } from '../../wire/reserved-keys.ts';
import type { Agent } from '../agent.ts';
import { after, cidField, limit, timeoutMs, withFreshness } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const pinsPerRequest = 1000;

/** Throws if this node must not ask for indexing. */
export function checkIndexing(agent: Agent): void {
  if (!agent.search().isEnabled)
    throw new AgentError('forbidden', 'this node does not index: index.enabled is false');
}

export function createIndexingRoutes(agent: Agent): Route[] {
  async function pinsOf(given: string | undefined, from: string | null, timeout: number) {
    const how = { consistency: 'linearizable', timeoutMs: timeout } as const;
    if (given === undefined) {
      const { value } = await agent.query('pins.list', { after: from, limit: pinsPerRequest }, how);
      return { pins: value.pins.filter((pin) => !isPackPin(pin)), next: value.next };
    }
    const cid = cidOf(await resolveToCid(agent, given, how));
    const { value } = await agent.query('pins.get', { cid }, how);
    if (value === null || isPackPin(value)) throw new AgentError('not-found', `no pin ${cid}`);
    return { pins: [value], next: null };
  }

  return [
    route({
      operationId: 'getIndexing',
      method: 'GET',
      url: '/v1/indexing',
      summary: "The progress of indexing, what failed and why, and the size of this node's index",
      access: 'read',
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
      summary: `Indexes one pin anew, or without \`cid\` the next ${pinsPerRequest} of all pins`,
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
      handle: async ({ query, body }) => {
        checkIndexing(agent);
        const { pins, next } = await pinsOf(body?.cid, body?.after ?? null, query.timeoutMs);
        const commands = pins.map(({ cid }) => requestIndexing(cid, true));
        const how = { idempotency: null, timeoutMs: query.timeoutMs };
        if (pins.length > 0) appliedOf(await agent.propose({ type: 'batch', commands }, how));
        return { queued: pins.length, next };
      },
    }),
  ];
}
