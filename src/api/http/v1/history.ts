/** Routes that read a node's history of figures. */

import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { wrongField } from '#base/problem-error.ts';
import type { HistoryQuery } from '#fleet/monitoring/api.ts';
import { historyMetrics, sampleMs } from '#fleet/monitoring/history/metrics.ts';
import type { Agent } from '../agent.ts';
import { askedNode, orDuration, relayRefusals, wholeNumber } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const rangeDaysMax = 366;
const rangeMsMax: Ms = rangeDaysMax * 86_400_000;
const rangeMsDefault: Ms = 3_600_000;
const pointsMax = 11_000;
const pointsDefault = 500;

/** Unix milliseconds, or RFC 3339 text. */
const instant = z.preprocess((given) => {
  const isText = z.iso.datetime({ offset: true }).safeParse(given).success;
  return isText ? Date.parse(String(given)) : given;
}, wholeNumber(0));

const historyQuery = z.strictObject({
  metric: z.enum(historyMetrics.map(({ name }) => name)),
  from: instant.optional(),
  to: instant.optional(),
  step: orDuration(wholeNumber(1, rangeMsMax)).optional(),
  node: askedNode,
});

/** Fills in the range and the step, and refuses those beyond the limits. */
function rangeOf(asked: z.infer<typeof historyQuery>): { from: Ms; to: Ms; step: Ms } {
  const { to = Date.now(), from = Math.max(0, to - rangeMsDefault) } = asked;
  if (from > to) throw wrongField('query.from', from, `It takes at most \`to\`, here ${to}`);
  if (to - from > rangeMsMax) {
    const takes = `It takes Unix milliseconds, at most ${rangeDaysMax} days before \`to\``;
    throw wrongField('query.from', from, takes);
  }
  const stepFor = (points: number): Ms => Math.ceil((to - from) / points / sampleMs) * sampleMs;
  const step = Math.max(sampleMs, asked.step ?? stepFor(pointsDefault));
  if ((to - from) / step <= pointsMax) return { from, to, step };
  const takes = `This range takes at least ${stepFor(pointsMax)} ms, for ${pointsMax} points`;
  throw wrongField('query.step', asked.step, takes);
}

type Deps = Pick<Agent, 'askMember' | 'member' | 'monitoring'>;

/**
 * A member has its own figures best. This node keeps a few of them too, which stand in if that
 * member is down, gone or can't be asked. `source` is null for this node's own record.
 */
async function pointsOf(agent: Deps, query: HistoryQuery) {
  const { node, ...asked } = query;
  const local = async () => ({ points: await agent.monitoring().history(query), source: null });
  const member = node === null ? null : await agent.member(node);
  if (member === null) return local();
  const isKeptHere = historyMetrics.some((one) => one.name === query.metric && one.perMember);
  if (isKeptHere && member.state !== 'alive') return local();
  try {
    const { points } = await agent.askMember(member.name, { type: 'history', ...asked });
    return { points, source: member.name };
  } catch (thrown) {
    if (isKeptHere) return local();
    throw thrown;
  }
}

export function createHistoryRoutes(agent: Deps): Route[] {
  return [
    route({
      operationId: 'getHistory',
      method: 'GET',
      url: '/v1/history',
      summary: 'One figure over time, by default for the last hour; times are Unix milliseconds',
      access: 'read',
      query: historyQuery,
      answers: {
        200: {
          description: 'Oldest first; a step without samples has no point',
          schema: 'History',
        },
        ...relayRefusals,
      },
      handle: async ({ query }) => {
        const { metric, node = null } = query;
        const { from, to, step } = rangeOf(query);
        const asked = { metric, node, fromMs: from, toMs: to, stepMs: step };
        const unit = historyMetrics.find(({ name }) => name === metric)?.unit ?? '';
        return { metric, unit, node, from, to, step, ...(await pointsOf(agent, asked)) };
      },
    }),
    route({
      operationId: 'listHistoryMetrics',
      method: 'GET',
      url: '/v1/history/metrics',
      summary: 'The figures that the history keeps',
      access: 'read',
      answers: {
        200: { description: 'Their names, units and meanings', schema: 'HistoryMetricList' },
      },
      handle: () => ({ metrics: historyMetrics }),
    }),
  ];
}
