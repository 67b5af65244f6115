/** Routes for the locks with which users run a job on one machine at a time. */
import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import {
  lockHoldMsMax,
  lockNamePattern,
  lockTtlMsDefault,
  lockTtlMsMax,
  lockTtlMsMin,
  takesLockName,
} from '#base/wire/fleet/lock.ts';
import type { LockRequest } from '#fleet/locks/locks.ts';
import type { Agent } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import { idempotencyKeyOf, orDuration, timeoutMs, wholeNumber } from '../server/fields.ts';
import { withFreshness } from '../server/fresh-reads.ts';
import { type Route, route } from '../server/route.ts';

const params = z.object({ name: z.string().regex(lockNamePattern, takesLockName) });
const query = z.strictObject({ timeoutMs });
const fence = wholeNumber(1);
const repeatable = { 'Idempotency-Key': 'Not needed: a repeat does no harm, on any node' };

const requestOf = (
  asked: { params: { name: string }; query: { timeoutMs: number } },
  request: FastifyRequest,
): LockRequest => ({
  caller: callerOf(request),
  name: asked.params.name,
  timeoutMs: asked.query.timeoutMs,
});

export function createLockRoutes(agent: Pick<Agent, 'freshness' | 'locks'>): Route[] {
  return [
    route({
      operationId: 'listLocks',
      method: 'GET',
      url: '/v1/locks',
      summary: 'The locks that are held, as this node knows them',
      access: 'read',
      confirms: 'if-possible',
      answers: { 200: { description: 'The locks, by name', schema: 'LockList' } },
      handle: async (_, { reply }) =>
        withFreshness(reply, agent.freshness(), { locks: await agent.locks().list() }),
    }),
    route({
      operationId: 'getLock',
      method: 'GET',
      url: '/v1/locks/{name}',
      summary: 'One lock, as this node knows it',
      access: 'read',
      confirms: 'if-possible',
      params,
      answers: {
        200: { description: 'The lock', schema: 'KnownLock' },
        404: { description: 'Nobody holds it' },
      },
      handle: async ({ params: { name } }, { reply }) => {
        const fresh = withFreshness(reply, agent.freshness(), {});
        const lock = await agent.locks().get(name);
        if (lock === null) throw new AgentError('not-found', `nobody holds the lock ${name}`);
        return { ...lock, ...fresh };
      },
    }),
    route({
      operationId: 'acquireLock',
      method: 'POST',
      url: '/v1/locks/{name}',
      summary: 'Takes a free lock, for `ttlMs` from when this request was first sent',
      access: 'write',
      params,
      query,
      body: z
        .strictObject({
          ttlMs: orDuration(z.int().min(lockTtlMsMin).max(lockTtlMsMax)).optional(),
          holdMs: orDuration(z.int().min(0).max(lockHoldMsMax))
            .optional()
            .describe(
              'Nobody else gets it for this long, even after its release or its time to live',
            ),
        })
        .nullish(),
      headers: { 'Idempotency-Key': 'Requests with one key are one holder, so never share a key' },
      answers: {
        200: { description: 'The lock is yours', schema: 'Lock' },
        409: { description: 'With `fence`: another holds it' },
      },
      handle: (asked, { request }) => {
        const { ttlMs = lockTtlMsDefault, holdMs = 0 } = asked.body ?? {};
        return agent
          .locks()
          .acquire(requestOf(asked, request), { ttlMs, holdMs }, idempotencyKeyOf(request));
      },
    }),
    route({
      operationId: 'renewLock',
      method: 'POST',
      url: '/v1/locks/{name}/renew',
      summary: 'Keeps the lock for its `ttlMs` from when this request was first sent',
      access: 'write',
      params,
      query,
      body: z.strictObject({ fence }),
      headers: repeatable,
      answers: {
        200: { description: 'The lock is still yours', schema: 'Lock' },
        409: { description: 'The lock is lost' },
      },
      handle: (asked, { request }) =>
        agent.locks().renew(requestOf(asked, request), asked.body.fence),
    }),
    route({
      operationId: 'releaseLock',
      method: 'DELETE',
      url: '/v1/locks/{name}',
      summary: 'Gives the lock back once its job has ended; its hold goes on, unless `endHold`',
      access: 'write',
      params,
      query: query.extend({ fence, endHold: z.stringbool().default(false) }),
      headers: repeatable,
      answers: { 200: { description: 'The fence no longer has the lock', schema: 'LockRelease' } },
      handle: async (asked, { request }) => {
        const { fence, endHold } = asked.query;
        return { released: await agent.locks().release(requestOf(asked, request), fence, endHold) };
      },
    }),
  ];
}
