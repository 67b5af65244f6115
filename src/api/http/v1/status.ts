/**
 * Routes for the status page, members, metrics, loops and tasks. They answer from local state,
 * unless `node` names another member.
 */

import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { type LoopRecord, loopRecords } from '#base/system/loop-registry.ts';
import { timeText } from '#base/system/time-text.ts';
import { unknownMember } from '#cluster/replica/unknown-member.ts';
import type { Agent } from '../agent.ts';
import { askedNode, relayRefusals } from '../server/fields.ts';
import { withFreshness } from '../server/fresh-reads.ts';
import type { HttpMetrics } from '../server/http-metrics.ts';
import { type Route, route, type Sent } from '../server/route.ts';

const loopRow = ({ lastRun: run, lastError: error, ...rest }: LoopRecord): Sent<'Loop'> => ({
  ...rest,
  lastRun: run && { at: timeText(run.atMs), tookMs: Math.round(run.tookMs) },
  lastError: error && { at: timeText(error.atMs), code: error.code, detail: error.detail },
});

export function createStatusRoutes(
  agent: Pick<Agent, 'askMember' | 'freshness' | 'member' | 'metrics' | 'status' | 'tasks'>,
  metrics: HttpMetrics,
): Route[] {
  // Every task is an add, so its result is that of an add.
  const tasks = () => agent.tasks() as Sent<'Task'>[];
  return [
    route({
      operationId: 'getStatus',
      method: 'GET',
      url: '/status',
      probe: true,
      summary: 'The status of a node: cluster, election, members, log, replication',
      access: 'read',
      confirms: 'if-possible',
      // Load balancers and scrapers add parameters of their own.
      query: z.object({ node: askedNode }),
      answers: { 200: { description: 'The status page', schema: 'Status' }, ...relayRefusals },
      handle: ({ query }) => agent.askMember(query.node, { type: 'status' }),
    }),
    route({
      operationId: 'getMetrics',
      method: 'GET',
      url: '/metrics',
      summary: 'Prometheus metrics of the agent and of this port',
      access: 'read',
      answers: { 200: { description: 'Metrics', types: ['text/plain; version=0.0.4'] } },
      handle: async (_, { reply }) => {
        const text = `${await agent.metrics()}\n${await metrics.render()}`;
        return reply.header('content-type', 'text/plain; version=0.0.4; charset=utf-8').send(text);
      },
    }),
    route({
      operationId: 'listMembers',
      method: 'GET',
      url: '/v1/members',
      summary: 'Every member with role, addresses, state and the time since it was last seen',
      access: 'read',
      confirms: 'if-possible',
      answers: {
        200: {
          description: 'Members',
          schema: 'MemberList',
        },
      },
      handle: async (_, { reply }) => {
        const { members } = await agent.status();
        return withFreshness(reply, agent.freshness(), { members });
      },
    }),
    route({
      operationId: 'getMember',
      method: 'GET',
      url: '/v1/members/{name}',
      summary: 'One member with its resources and the age of each',
      access: 'read',
      confirms: 'if-possible',
      params: z.object({ name: z.string().min(1).max(128) }),
      answers: {
        200: { description: 'The member', schema: 'MemberDetail' },
        404: { description: 'No such member' },
      },
      handle: async ({ params }) => {
        const member = await agent.member(params.name);
        if (member === null) throw unknownMember(params.name, (await agent.status()).members);
        return member;
      },
    }),
    route({
      operationId: 'listLoops',
      method: 'GET',
      url: '/v1/loops',
      summary: "This node's background work, each loop with its last run and its last error",
      access: 'read',
      answers: { 200: { description: 'The loops, by name', schema: 'LoopList' } },
      handle: () => ({ loops: loopRecords().map(loopRow) }),
    }),
    route({
      operationId: 'listTasks',
      method: 'GET',
      url: '/v1/tasks',
      summary: 'Running and recent uploads and downloads',
      access: 'read',
      answers: { 200: { description: 'Tasks', schema: 'TaskList' } },
      handle: () => ({ tasks: tasks() }),
    }),
    route({
      operationId: 'getTask',
      method: 'GET',
      url: '/v1/tasks/{id}',
      summary: 'One task with its progress',
      access: 'read',
      params: z.object({ id: z.string().min(1).max(128) }),
      answers: {
        200: { description: 'The task', schema: 'Task' },
        404: { description: 'No such task' },
      },
      handle: ({ params }) => {
        const found = tasks().find(({ id }) => id === params.id);
        if (!found) throw new AgentError('not-found', `no task '${params.id}'; see /v1/tasks`);
        return found;
      },
    }),
  ];
}
