/** Routes that list this node's settings and change the cluster-wide ones. */
import { z } from 'zod';
import type { Agent } from '../../agent/api.ts';
import { timeoutMs } from '../fields.ts';
import { type Route, route } from '../route.ts';

const scalar = z.union([z.number(), z.string().max(200), z.boolean()], {
  error: 'It takes a number, true, false or a short text',
});

const setting = z.object({
  key: z.string(),
  value: z.unknown(),
  unit: z.string().nullable(),
  source: z.enum(['default', 'cluster', 'file', 'environment', 'flag']),
  clusterWide: z.boolean(),
  clusterValue: scalar.nullable(),
  description: z.string(),
});

const change = z.object({
  key: z.string(),
  value: scalar.nullable(),
  previous: scalar.nullable(),
  at: z.string(),
  node: z.string(),
});

const write = {
  url: '/v1/settings/{key}',
  access: 'write',
  params: z.strictObject({ key: z.string().min(1).max(200) }),
  query: z.strictObject({ timeoutMs }),
  answers: {
    200: { description: 'Committed; the setting as this node now uses it', schema: setting },
    400: { description: 'No cluster-wide setting, or a wrong value; nothing has changed' },
  },
} as const;

export function createSettingRoutes(agent: Agent): Route[] {
  return [
    route({
      method: 'GET',
      url: '/v1/settings',
      summary: 'Every setting of this node with its value, unit and source; secrets are masked',
      access: 'read',
      answers: {
        200: { description: 'The settings', schema: z.object({ settings: z.array(setting) }) },
      },
      handle: async () => ({ settings: await agent.monitoring().settings.list() }),
    }),
    route({
      method: 'GET',
      url: '/v1/settings/history',
      summary: 'The last 200 changes of cluster-wide settings',
      access: 'read',
      answers: {
        200: {
          description: 'Newest first; a null value means unset',
          schema: z.object({ changes: z.array(change) }),
        },
      },
      handle: async () => ({ changes: await agent.monitoring().settings.history() }),
    }),
    route({
      ...write,
      method: 'PUT',
      summary: 'Sets a cluster-wide setting; the value may be text such as "5m"',
      body: z.strictObject({ value: scalar }),
      handle: ({ params, query, body }) =>
        agent.monitoring().settings.set(params.key, body.value, query.timeoutMs),
    }),
    route({
      ...write,
      method: 'DELETE',
      summary: 'Returns a cluster-wide setting to its default',
      handle: ({ params, query }) => agent.monitoring().settings.unset(params.key, query.timeoutMs),
    }),
  ];
}
