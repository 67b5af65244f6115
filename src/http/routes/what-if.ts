/** The route that tells what the loss of some members would do. */
import { z } from 'zod';
import type { Agent } from '../../agent/api.ts';
import { listOf } from '../../node/config/as-typed.ts';
import { type Route, route } from '../route.ts';
import { wrongField } from '../validation.ts';

const repeatable = z.union([z.string(), z.array(z.string())]).optional();

export function createWhatIfRoutes(agent: Agent): Route[] {
  return [
    route({
      operationId: 'whatIf',
      method: 'GET',
      url: '/v1/what-if',
      summary: 'What would happen if these members (a,b) or this zone were lost; changes nothing',
      access: 'read',
      query: z.strictObject({ lose: repeatable, zone: repeatable }),
      answers: {
        200: { description: "From this node's view of the cluster", schema: 'LossOutcome' },
        404: { description: 'No such member or zone' },
      },
      handle: ({ query: { lose, zone } }, { reply }) => {
        const loss = { names: [lose ?? []].flat().flatMap(listOf), zones: [zone ?? []].flat() };
        if (loss.names.length + loss.zones.length === 0)
          throw wrongField('query.lose', lose, 'It takes names of members, or give query.zone');
        const gone = new AbortController();
        reply.raw.once('close', () => gone.abort());
        return agent.whatIf(loss, gone.signal);
      },
    }),
  ];
}
