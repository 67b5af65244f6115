/**
 * Routes for join tokens, roles and revocations. A token's text appears only in the response that
 * creates it.
 */
import { z } from 'zod';
import { rankWithinMax, roles } from '#base/wire/cluster/member.ts';
import { tokenUsesMax } from '#base/wire/trust/shared-token.ts';
import type { TokenReport } from '#cluster/trust/api.ts';
import type { Agent } from '../agent.ts';
import { keepsKey, orDuration } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const name = z.string().regex(/^[a-z0-9][a-z0-9.-]{0,62}$/, {
  error: 'It takes 1 to 63 of a-z, 0-9, dot and hyphen, starting with a letter or digit',
});
const role = z.enum(roles);
const zone = z.string().min(1).max(63);
const rank = z.int().min(0).max(rankWithinMax).describe('Within the role; the highest leads');
const ttlSecondsMax = 30 * 86_400;

const shown = ({ expiresAtMs, ...rest }: TokenReport) => ({
  ...rest,
  expiresAt: new Date(expiresAtMs).toISOString(),
});

export function createIdentityRoutes(agent: Pick<Agent, 'operations' | 'identity'>): Route[] {
  return [
    route({
      operationId: 'createJoinToken',
      method: 'POST',
      url: '/v1/tokens',
      summary: 'Makes a token for `bellwether join`; only a master can',
      access: 'write',
      body: z.strictObject({
        role,
        name: name.optional(),
        zone: zone.optional(),
        rank: rank.optional(),
        uses: z.int().min(1).max(tokenUsesMax).optional().describe('For workers and leechers'),
        ttlSeconds: orDuration(z.number().min(1).max(ttlSecondsMax), 1000).default(3600),
      }),
      answers: {
        201: {
          description: 'The token; it is shown once',
          schema: 'NewJoinToken',
        },
        403: { description: 'This node is not a master' },
      },
      handle: async ({ body }, { reply }) => {
        const { expiresAtMs, ...made } = await agent.identity().createToken({
          role: body.role,
          name: body.name ?? null,
          zone: body.zone ?? null,
          rank: body.rank,
          uses: body.uses,
          ttlMs: body.ttlSeconds * 1000,
        });
        const expiresAt = new Date(expiresAtMs).toISOString();
        reply.code(201);
        return { ...made, expiresAt };
      },
    }),
    route({
      operationId: 'listJoinTokens',
      method: 'GET',
      url: '/v1/tokens',
      summary: 'The tokens that were made, newest first, without their texts',
      access: 'read',
      confirms: 'if-possible',
      answers: {
        200: {
          description: 'Tokens',
          schema: 'JoinTokenList',
        },
      },
      handle: async () => ({ tokens: (await agent.identity().tokens()).map(shown) }),
    }),
    route({
      operationId: 'revokeJoinToken',
      method: 'DELETE',
      url: '/v1/tokens/{id}',
      summary: 'Lets a join token admit no more machines; only a master can',
      access: 'write',
      params: z.object({ id: z.string().regex(/^[0-9a-f]{16}$/, 'It takes 16 hex digits') }),
      answers: {
        200: { description: 'The token, which is no longer `open`', schema: 'JoinToken' },
        403: { description: 'This node is not a master' },
        404: { description: 'No such token' },
      },
      handle: async ({ params }) => shown(await agent.identity().revokeToken(params.id)),
    }),
    route({
      operationId: 'setMemberRole',
      method: 'POST',
      url: '/v1/members/{name}/role',
      summary: 'Certifies a member in another role, in place; only a master can',
      access: 'write',
      params: z.object({ name: z.string().min(1).max(128) }),
      body: z.strictObject({
        role,
        zone: zone.optional(),
        rank: rank.optional(),
        force: z.boolean().optional(),
      }),
      answers: {
        200: {
          description: 'It has the role; the member itself follows within a second of hearing it',
          schema: 'RoleChange',
        },
        403: { description: 'This node is not a master' },
        404: { description: 'No such member' },
        409: {
          description:
            'It would leave no master, or nobody who may lead. `needs-confirmation`: the cluster ' +
            'would miss its vote or its copies, which `force` accepts',
        },
      },
      handle: ({ params: { name }, body: { role, zone = null, rank = null, force } }) => {
        const check = force ? undefined : () => agent.operations.checkRoleChange(name, role);
        return agent.identity().setRole(name, role, zone, rank, check);
      },
    }),
    route({
      operationId: 'revokeMember',
      method: 'POST',
      url: '/v1/members/{name}/revoke',
      summary: 'Forgets a member, by name or peer id, and refuses its key; only a master can',
      access: 'write',
      params: z.object({ name: z.string().min(1).max(128) }),
      body: z
        .strictObject({
          reason: z.string().max(200).optional(),
          keepKey: z.boolean().optional().describe(keepsKey),
        })
        .nullish(),
      answers: {
        200: {
          description: 'Revoked',
          schema: 'Revocation',
        },
        404: { description: 'No such member' },
        409: { description: 'It leads, or several keys have had that name: give the peer id' },
      },
      handle: async ({ params, body }) => {
        const { keyRotation } = agent.operations;
        const { reason = '', keepKey = false } = body ?? {};
        await keyRotation.keep(params.name, keepKey);
        const { name, peerId } = await agent.identity().revoke(params.name, reason);
        const outlook = await keyRotation.outlook({ peerId, isRevoked: true, keepKey });
        return { revoked: name, peerId, keyRotation: outlook };
      },
    }),
  ];
}
