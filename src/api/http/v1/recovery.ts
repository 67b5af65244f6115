/**
 * Routes for backups and for forcing a new epoch. A backup holds all cluster state, so it requires
 * the token although it changes nothing.
 */
import { Readable } from 'node:stream';
import { z } from 'zod';
import type { Agent } from '../agent.ts';
import { type Route, route } from '../server/route.ts';

const backupType = 'application/octet-stream';

export function createRecoveryRoutes(agent: Pick<Agent, 'recovery'>): Route[] {
  return [
    route({
      operationId: 'getBackup',
      method: 'GET',
      url: '/v1/backup',
      summary: 'A backup of catalog, configuration and epoch, consistent and with its checksums',
      access: 'write',
      query: z.strictObject({ blocks: z.enum(['true', 'false']).default('false') }),
      answers: { 200: { description: 'The backup', types: [backupType] } },
      handle: async ({ query }, { request, reply }) => {
        reply.header('content-type', backupType);
        // Do not make a backup for a HEAD request.
        if (request.method === 'HEAD') return reply.send(null);
        const bytes = await agent.recovery.backup(query.blocks === 'true');
        return reply.send(Readable.from(bytes, { objectMode: false }));
      },
    }),
    route({
      operationId: 'getRecoveryPlan',
      method: 'GET',
      url: '/v1/recovery',
      summary: 'Asks every old voter and tells what a new epoch by force may lose',
      access: 'read',
      answers: { 200: { description: 'What is known now', schema: 'RecoveryPlan' } },
      handle: () => agent.recovery.plan(),
    }),
    route({
      operationId: 'forceNewEpoch',
      method: 'POST',
      url: '/v1/recovery',
      summary: 'Forces a new epoch with this node as its only voter; the agent starts again in it',
      access: 'write',
      actsOnThisNode: true,
      body: z.strictObject({ oldEpoch: z.int().min(1) }),
      answers: {
        202: { description: 'Decided: the new epoch', schema: 'ForcedEpoch' },
        409: { description: 'Another epoch, or a majority of the old voters can decide' },
      },
      handle: async ({ body }, { reply }) => {
        const made = await agent.recovery.forceNewEpoch(body.oldEpoch);
        reply.code(202);
        return made;
      },
    }),
  ];
}
