/** Routes that manage the cluster's API tokens and read a node's audit log. */
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { apiTokenId, scopes } from '#base/wire/trust/api-token.ts';
import type { Agent } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import {
  askedNode,
  limit,
  nameField,
  orDuration,
  relayRefusals,
  timeoutMs,
  wholeNumber,
} from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const ttlSecondsMax = 10 * 366 * 86_400;

const caller = z.object({ id: z.string(), name: z.string().nullable(), scope: z.enum(scopes) });

const only = z.string().nullable().describe('The one name that it reaches');

const apiToken = caller.extend({
  only,
  accessKeyId: z.string().nullable().describe('Set if it is an S3 key too'),
  state: z.enum(['active', 'expired', 'revoked', 'unsigned', 'suspended']),
  createdAt: z.string(),
  createdBy: z.string(),
  expiresAt: z.string().nullable(),
  revokedAt: z.string().nullable(),
  revokedBy: z.string().nullable(),
});

const auditEntry = z.object({
  seq: z.int(),
  at: z.string(),
  token: caller.extend({ only: only.optional() }),
  method: z.string(),
  path: z.string(),
  subjects: z.array(z.string()).readonly(),
  status: z.int().nullable(),
  address: z.string().nullable(),
  via: z.string().optional().describe('The member that has relayed the request'),
});

export function createApiTokenRoutes(agent: Pick<Agent, 'access' | 'askMember'>): Route[] {
  const { tokens } = agent.access;
  return [
    route({
      operationId: 'createApiToken',
      method: 'POST',
      url: '/v1/api-tokens',
      summary: 'Creates an API token that every node accepts',
      access: 'write',
      query: z.strictObject({ timeoutMs }),
      body: z.strictObject({
        scope: z.enum(scopes),
        name: z
          .string()
          .regex(/^\P{C}{1,64}$/u, 'It takes 1 to 64 printable characters')
          .optional(),
        only: nameField.optional().describe('Limits it to the files of this name, given without @'),
        s3: z.boolean().optional().describe('Makes it an S3 key too'),
        /** Without it the token never expires. */
        ttlSeconds: orDuration(z.number().min(1).max(ttlSecondsMax), 1000).optional(),
      }),
      answers: {
        201: {
          description: 'The token; its text and its secret access key are shown only here',
          schema: apiToken.extend({
            token: z.string(),
            secretAccessKey: z.string().nullable(),
            s3Url: z.string().nullable().describe("This node's S3 port, if it has one"),
          }),
        },
        403: { description: 'Only a master creates admin tokens' },
      },
      handle: async ({ query, body }, { request, reply }) => {
        const { scope, name = null, only = null, s3, ttlSeconds } = body;
        const ttlMs = ttlSeconds === undefined ? null : ttlSeconds * 1000;
        const asked = { scope, name, only, s3, ttlMs };
        const made = await tokens.create(asked, callerOf(request), query.timeoutMs);
        reply.code(201).header('cache-control', 'no-store');
        return { ...made, s3Url: agent.access.s3Url() };
      },
    }),
    route({
      operationId: 'listApiTokens',
      method: 'GET',
      url: '/v1/api-tokens',
      summary: 'The API tokens, newest first, without their texts',
      access: 'local-write',
      confirms: 'if-possible',
      answers: { 200: { description: 'Tokens', schema: z.object({ tokens: z.array(apiToken) }) } },
      handle: async () => ({ tokens: await tokens.list() }),
    }),
    route({
      operationId: 'exportKeySeed',
      method: 'GET',
      url: '/v1/s3-seed',
      summary: 'The seed from which the secrets of S3 keys derive, for a backup to seal',
      access: 'write',
      answers: {
        200: { description: 'In base64', schema: z.object({ secret: z.string() }) },
        404: { description: 'There is no S3 key' },
      },
      handle: async (_, { reply }) => {
        if ((await tokens.list()).every(({ accessKeyId }) => accessKeyId === null))
          throw new AgentError('not-found', 'the cluster has no S3 key');
        const { key } = await agent.access.s3Seed.current();
        reply.header('cache-control', 'no-store');
        return { secret: key.export().toString('base64') };
      },
    }),
    route({
      operationId: 'revokeApiToken',
      method: 'DELETE',
      url: '/v1/api-tokens/{id}',
      summary: 'Revokes an API token on every node',
      access: 'write',
      params: z.strictObject({
        id: z.string().regex(apiTokenId, "It takes the 12 digits that 'api-token ls' shows"),
      }),
      query: z.strictObject({ timeoutMs }),
      answers: {
        200: { description: 'The revocation is committed', schema: apiToken },
        404: { description: 'There is no such token' },
      },
      handle: ({ params, query }, { request }) =>
        tokens.revoke(params.id, callerOf(request), query.timeoutMs),
    }),
    route({
      operationId: 'listAuditEntries',
      method: 'GET',
      url: '/v1/audit',
      summary: 'The changes that were requested from a node, each with its token',
      access: 'local-write',
      query: z.strictObject({ after: wholeNumber(0).default(0), limit, node: askedNode }),
      answers: {
        200: {
          description: 'Entries after `after`, oldest first; `next` goes into `after`',
          schema: z.object({ entries: z.array(auditEntry), next: z.int() }),
        },
        ...relayRefusals,
      },
      handle: ({ query: { node, ...range } }) => agent.askMember(node, { type: 'audit', ...range }),
    }),
  ];
}
