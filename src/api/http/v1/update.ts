/**
 * The routes that `bellwether update` calls. None of them chooses code: the agent runs only the
 * release that the command has staged in its data folder.
 */
import { z } from 'zod';
import { releaseIdPattern } from '#base/system/release.ts';
import { updateDetailCharactersMax } from '#fleet/operations/update/state.ts';
import type { Agent } from '../agent.ts';
import { type Route, route } from '../server/route.ts';

const release = z.string().regex(releaseIdPattern, 'a commit id or a SHA-256, in lower case');
const tried = z.object({ id: z.string(), version: z.string(), detail: z.string() });
const status = z.object({
  version: z.string(),
  release: z.string().nullable(),
  updating: z.string().nullable(),
  releases: z.array(
    tried.extend({ state: z.enum(['accepted', 'rejected']), node: z.string(), at: z.string() }),
  ),
  last: tried.extend({ result: z.enum(['updated', 'rolled-back', 'failed']) }).nullable(),
});
const begun = z.object({
  started: z.boolean(),
  reasons: z.array(z.object({ code: z.string(), detail: z.string() })),
});

export const createUpdateRoutes = (agent: Pick<Agent, 'operations'>): Route[] => [
  route({
    operationId: 'getUpdateStatus',
    method: 'GET',
    url: '/v1/update',
    summary: "This node's release, and the releases that members have accepted or rejected",
    access: 'read',
    answers: { 200: { description: 'The state of updates', schema: status } },
    handle: () => agent.operations.updates.status(),
  }),
  route({
    operationId: 'beginUpdate',
    method: 'POST',
    url: '/v1/update',
    summary: "Restarts into the release that 'bellwether update' has staged, if it is its turn",
    access: 'local-write',
    body: z.strictObject({
      release,
      dryRun: z.boolean().default(false),
      force: z.boolean().default(false),
      allowDowntime: z.boolean().default(false),
    }),
    answers: {
      200: { description: 'It restarts, or the reasons why not', schema: begun },
      404: { description: 'That release is not staged' },
    },
    handle: async ({ body }) => {
      const reasons = await agent.operations.updates.begin(body);
      return { started: reasons.length === 0 && !body.dryRun, reasons };
    },
  }),
  route({
    operationId: 'clearUpdateRejection',
    method: 'DELETE',
    url: '/v1/update/rejections/{release}',
    summary: 'Lets a rejected release be tried again; a leecher clears only its own rejection',
    access: 'local-write',
    params: z.object({ release }),
    answers: { 200: { description: 'It is not rejected any more', schema: 'Done' } },
    handle: async ({ params }) => {
      await agent.operations.updates.retry(params.release);
      return { done: true } as const;
    },
  }),
  route({
    operationId: 'reportUpdateFailure',
    method: 'POST',
    url: '/v1/update/failures',
    summary: 'Records the event update-failed for a release that could not be installed',
    access: 'local-write',
    body: z.strictObject({ detail: z.string().min(1).max(updateDetailCharactersMax) }),
    answers: { 200: { description: 'Recorded', schema: 'Done' } },
    handle: ({ body }) => {
      agent.operations.updates.failed(body.detail);
      return { done: true } as const;
    },
  }),
];
