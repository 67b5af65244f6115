/** Routes that list alerts and silence them. */
import { z } from 'zod';
import { ruleNames } from '#base/wire/fleet/alert-rules.ts';
import { trialsSchema } from '#fleet/monitoring/api.ts';
import type { Agent } from '../agent.ts';
import { orDuration, timeoutMs } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const silenceMsMax = 366 * 86_400_000;

const silenceRequest = z.strictObject({
  rule: z.enum(ruleNames),
  node: z.string().min(1).max(63).nullable().default(null),
  durationMs: orDuration(z.int().min(1).max(silenceMsMax)),
  reason: z.string().max(200).default(''),
});

export function createAlertRoutes(agent: Pick<Agent, 'monitoring'>): Route[] {
  return [
    route({
      operationId: 'listAlerts',
      method: 'GET',
      url: '/v1/alerts',
      summary: 'Firing, pending and recently resolved alerts, silences, and the last deliveries',
      access: 'read',
      confirms: 'if-possible',
      answers: { 200: { description: 'As this node sees them', schema: 'AlertReport' } },
      handle: () => agent.monitoring().alerts.report(),
    }),
    route({
      operationId: 'testReceivers',
      method: 'POST',
      url: '/v1/alerts/test',
      summary: "Sends a test notification to this node's receivers, or to one of them",
      access: 'local-write',
      body: z.strictObject({ receiver: z.string().min(1).max(255).optional() }).nullish(),
      answers: {
        200: { description: 'The outcome for each', schema: trialsSchema },
        404: { description: 'This node has no such receiver' },
      },
      handle: ({ body }) => agent.monitoring().alerts.test(body?.receiver ?? null),
    }),
    route({
      operationId: 'createSilence',
      method: 'POST',
      url: '/v1/alerts/silences',
      summary: "Stops a rule's notifications for a while, for one node or for all",
      access: 'write',
      query: z.strictObject({ timeoutMs }),
      body: silenceRequest,
      answers: {
        200: { description: 'It replaces one for the same rule and node', schema: 'Silence' },
      },
      handle: ({ query, body }) => agent.monitoring().alerts.silence(body, query.timeoutMs),
    }),
    route({
      operationId: 'deleteSilence',
      method: 'DELETE',
      url: '/v1/alerts/silences/{id}',
      summary: 'Ends a silence',
      access: 'write',
      params: z.strictObject({ id: z.string().min(1).max(64) }),
      query: z.strictObject({ timeoutMs }),
      answers: {
        200: { description: 'The silence that has ended', schema: 'Silence' },
        404: { description: 'No such silence' },
      },
      handle: ({ params, query }) =>
        agent.monitoring().alerts.unsilence(params.id, query.timeoutMs),
    }),
  ];
}
