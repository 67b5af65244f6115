/** Routes that list this node's settings and change the cluster-wide ones. */
import { z } from 'zod';
import type { Agent } from '../agent.ts';
import { timeoutMs } from '../server/fields.ts';
import { type Route, route, type Sent } from '../server/route.ts';

const scalar = z.union([z.number(), z.string().max(200), z.boolean()], {
  error: 'It takes a number, true, false or a short text',
});

const write = {
  url: '/v1/settings/{key}',
  access: 'write',
  params: z.strictObject({ key: z.string().min(1).max(200) }),
  query: z.strictObject({ timeoutMs }),
  answers: {
    200: { description: 'Committed; the setting as this node now uses it', schema: 'Setting' },
    400: { description: 'No cluster-wide setting, or a wrong value; nothing has changed' },
  },
} as const;

/** The configuration's schema has checked each value. */
type Setting = Sent<'Setting'>;

export function createSettingRoutes(agent: Pick<Agent, 'monitoring'>): Route[] {
  return [
    route({
      operationId: 'listSettings',
      method: 'GET',
      url: '/v1/settings',
      summary: 'Every setting of this node with its value, unit and source; secrets are masked',
      access: 'read',
      confirms: 'if-possible',
      answers: {
        200: { description: 'The settings', schema: 'SettingList' },
      },
      handle: async () => ({ settings: (await agent.monitoring().settings.list()) as Setting[] }),
    }),
    route({
      operationId: 'listSettingChanges',
      method: 'GET',
      url: '/v1/settings/history',
      summary: 'The last 200 changes of cluster-wide settings',
      access: 'read',
      confirms: 'if-possible',
      answers: {
        200: {
          description: 'Newest first; a null value means unset',
          schema: 'SettingChangeList',
        },
      },
      handle: async () => ({ changes: await agent.monitoring().settings.history() }),
    }),
    route({
      ...write,
      operationId: 'setSetting',
      method: 'PUT',
      summary: 'Sets a cluster-wide setting; the value may be text such as "5m"',
      body: z.strictObject({ value: scalar }),
      handle: ({ params, query, body }) =>
        agent
          .monitoring()
          .settings.set(params.key, body.value, query.timeoutMs) as Promise<Setting>,
    }),
    route({
      ...write,
      operationId: 'unsetSetting',
      method: 'DELETE',
      summary: 'Returns a cluster-wide setting to its default',
      handle: ({ params, query }) =>
        agent.monitoring().settings.unset(params.key, query.timeoutMs) as Promise<Setting>,
    }),
  ];
}
