/**
 * Routes for this node's daemons: state, logs, start, stop and restart. Reads return the last
 * probe's result and never wait for a daemon, unless `timeoutMs` asks for a new probe.
 */
import { z } from 'zod';
import type { Agent } from '../../agent/api.ts';
import { AgentError } from '../../base/error.ts';
import { daemonTypes } from '../../daemons/api.ts';
import { limit, orDuration, wholeNumber } from '../fields.ts';
import { type Route, route } from '../route.ts';

/** As in /api/: `ipfs_cluster` is the service. */
const typeNames = [...daemonTypes, 'ipfs_cluster'] as const;
const params = z.object({ type: z.enum(typeNames) });

const actTimeoutMs = z.int().min(1).max(120_000);
const actBody = z
  .strictObject({ force: z.boolean().optional(), timeoutMs: actTimeoutMs.optional() })
  .nullish();

const refusals = {
  404: { description: 'No such kind of daemon' },
  409: { description: '`daemon-external`, `daemon-off` or `cooling-down`; nothing was done' },
};

const acts = {
  start: 'Starts the daemon; `force` does not wait for a cool-down and restarts what runs',
  stop: 'Stops the daemon; remembered and not healed until a start',
  restart: 'Restarts the daemon; `force` does not wait for a cool-down',
} as const;

export function createDaemonRoutes(agent: Agent): Route[] {
  const one = (type: (typeof typeNames)[number]) =>
    agent.daemons.one(type === 'ipfs_cluster' ? 'ipfs_cluster_service' : type);

  const actRoutes = (['start', 'stop', 'restart'] as const).map((what) =>
    route({
      operationId: `${what}Daemon`,
      method: 'POST',
      url: `/v1/daemons/{type}/${what}`,
      summary: acts[what],
      access: 'local-write',
      params,
      body: actBody,
      answers: {
        200: {
          description: 'The daemon after success, failure or timeout',
          schema: 'Daemon',
        },
        ...refusals,
      },
      handle: ({ params: { type }, body }) =>
        one(type).ask(what, {
          force: body?.force ?? false,
          timeoutMs: body?.timeoutMs ?? 60_000,
        }),
    }),
  );

  return [
    route({
      operationId: 'listDaemons',
      method: 'GET',
      url: '/v1/daemons',
      summary: 'The daemons of this node, as of their last probe',
      access: 'read',
      answers: {
        200: { description: 'Daemons', schema: 'DaemonList' },
      },
      handle: () => ({ daemons: agent.daemons.views() }),
    }),
    route({
      operationId: 'getDaemon',
      method: 'GET',
      url: '/v1/daemons/{type}',
      summary: 'One daemon; with `timeoutMs` after a new probe with that timeout',
      access: 'read',
      params,
      query: z.strictObject({ timeoutMs: orDuration(wholeNumber(1, 60_000)).optional() }),
      answers: { 200: { description: 'The daemon', schema: 'Daemon' }, ...refusals },
      handle: ({ params: { type }, query }) =>
        query.timeoutMs === undefined ? one(type).view() : one(type).check(query.timeoutMs),
    }),
    route({
      operationId: 'updateDaemon',
      method: 'PUT',
      url: '/v1/daemons/{type}',
      summary: 'Switches healing on or off; kept over restarts',
      access: 'local-write',
      params,
      body: z.strictObject({ auto_heal: z.boolean() }),
      answers: { 200: { description: 'The daemon', schema: 'Daemon' }, ...refusals },
      handle: ({ params: { type }, body }) => one(type).setAutoHeal(body.auto_heal),
    }),
    route({
      operationId: 'getDaemonLogs',
      method: 'GET',
      url: '/v1/daemons/{type}/logs',
      summary: 'What the daemon printed: the newest lines, or those after a cursor',
      access: 'read',
      params,
      query: z.strictObject({
        lines: limit,
        after: z
          .string()
          .regex(/^\d+:\d+$/)
          .optional(),
      }),
      answers: {
        200: {
          description: 'Lines, oldest first; `cursor` goes into `after`',
          schema: 'DaemonLogs',
        },
        ...refusals,
      },
      handle: ({ params: { type }, query }) => {
        const { output } = one(type);
        if (output === null)
          throw new AgentError(
            'not-found',
            `${type}: its output is only here when this agent runs it (mode managed)`,
          );
        const { lines, after } = query;
        return after === undefined ? output.tail(lines) : output.after(after, lines);
      },
    }),
    ...actRoutes,
  ];
}
