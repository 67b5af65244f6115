/** The routes that tell what the loss of some members would do, or a new one. */

import { z } from 'zod';
import { wrongField } from '#base/problem-error.ts';
import { tagsSchema } from '#base/wire/files/pin-rule.ts';
import { listOf } from '#cluster/config/as-typed.ts';
import type { Agent } from '../agent.ts';
import { wholeNumber } from '../server/fields.ts';
import { whenGone } from '../server/request-body.ts';
import { type Route, route } from '../server/route.ts';

const repeatable = z.union([z.string(), z.array(z.string())]).optional();

export function createWhatIfRoutes(agent: Pick<Agent, 'whatIf'>): Route[] {
  return [
    route({
      operationId: 'whatIf',
      method: 'GET',
      url: '/v1/what-if',
      summary: 'What would happen if these members (a,b) or this zone were lost; changes nothing',
      access: 'read',
      confirms: 'if-possible',
      query: z.strictObject({ lose: repeatable, zone: repeatable }),
      answers: {
        200: { description: "From this node's view of the cluster", schema: 'LossOutcome' },
        404: { description: 'No such member or zone' },
      },
      handle: ({ query: { lose, zone } }, { reply }) => {
        const loss = { names: [lose ?? []].flat().flatMap(listOf), zones: [zone ?? []].flat() };
        if (loss.names.length + loss.zones.length === 0)
          throw wrongField('query.lose', lose, 'It takes names of members, or give query.zone');
        return agent.whatIf().lose(loss, whenGone(reply));
      },
    }),
    route({
      operationId: 'whatIfAdded',
      method: 'GET',
      url: '/v1/what-if/add',
      summary: 'What a new machine with this many bytes of room would receive; changes nothing',
      access: 'read',
      confirms: 'if-possible',
      query: z.strictObject({
        bytes: wholeNumber(1),
        zone: z.string().min(1).max(63).default('default'),
        tag: repeatable,
      }),
      answers: {
        200: { description: "An estimate from this node's view", schema: 'ArrivalOutcome' },
      },
      handle: ({ query: { bytes, zone, tag = [] } }, { reply }) => {
        const terms = [tag].flat().flatMap(listOf);
        const tags = tagsSchema.safeParse(Object.fromEntries(terms.map((term) => term.split('='))));
        if (!tags.success) throw wrongField('query.tag', tag, 'It takes KEY=VALUE');
        return agent.whatIf().add({ bytes, zone, tags: tags.data }, whenGone(reply));
      },
    }),
  ];
}
