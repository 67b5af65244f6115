/**
 * The maintenance routes: leadership transfer, drain, pause, leave, forget, safe-to-stop and
 * election reports. The agent makes all decisions.
 */

import { z } from 'zod';
import { ProblemError } from '#base/problem-error.ts';
import { stopTurnMsMax } from '#base/wire/fleet/operation-command.ts';
import type { Agent } from '../agent.ts';
import { keepsKey, limit, orDuration, wholeNumber } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const name = z.object({ name: z.string().min(1).max(128) });
const owner = z.string().min(1).max(128).default('unknown');
const why = z.string().max(500).default('');
const by = z.strictObject({ owner, reason: why }).nullish();
const someone = { owner: 'unknown', reason: '' };
const reservationMsDefault = 60_000;
const forMsMax = 30 * 86_400_000;
const done = { done: true } as const;

function leadershipRoutes(agent: Pick<Agent, 'operations'>): Route[] {
  return [
    route({
      operationId: 'transferLeadership',
      method: 'POST',
      url: '/v1/leader/transfer',
      summary: 'Transfers leadership, after checking that the candidate can lead',
      access: 'write',
      body: z
        .strictObject({
          to: z.string().min(1).max(128).optional(),
          /** Only checks the candidates. */
          dryRun: z.boolean().default(false),
        })
        .nullish(),
      answers: {
        200: {
          description: 'Done and confirmed by the new leader, or a dry run',
          schema: 'Transfer',
        },
        409: { description: 'It did not happen; `candidates` tells why for each of them' },
        503: { description: 'No leader is known; nothing changed' },
      },
      handle: async ({ body }) => {
        const { to = null, dryRun = false } = body ?? {};
        const answer = await agent.operations.switchover({ to, dryRun });
        const { refused, candidates } = answer;
        if (refused !== null) throw new ProblemError('conflict', refused, { candidates });
        return answer;
      },
    }),
    route({
      operationId: 'explainLeader',
      method: 'GET',
      url: '/v1/why/leader',
      summary: 'The ballot that elected the leader, recounted',
      access: 'read',
      answers: { 200: { description: 'Leader, term and ballot', schema: 'LeaderReport' } },
      handle: () => agent.operations.whyLeader(),
    }),
    route({
      operationId: 'explainMember',
      method: 'GET',
      url: '/v1/why/members/{name}',
      summary: 'Why this member does not lead: one code',
      access: 'read',
      params: name,
      answers: { 200: { description: 'The code', schema: 'WhyNot' } },
      handle: ({ params }) => agent.operations.whyNot(params.name),
    }),
    route({
      operationId: 'listElections',
      method: 'GET',
      url: '/v1/why/elections',
      summary: 'Who won the last elections, and when',
      access: 'read',
      query: z.strictObject({ limit }),
      answers: { 200: { description: 'The terms, newest first', schema: 'TermList' } },
      handle: async ({ query }) => ({ terms: await agent.operations.terms(query.limit) }),
    }),
    route({
      operationId: 'explainElection',
      method: 'GET',
      url: '/v1/why/elections/{term}',
      summary: 'The ballots of a term, won and lost, recounted',
      access: 'read',
      params: z.object({ term: wholeNumber(0) }),
      answers: {
        200: { description: 'The election', schema: 'TermReport' },
        404: { description: 'Nobody remembers a ballot of that term' },
      },
      handle: ({ params }) => agent.operations.whyElection(params.term),
    }),
  ];
}

function memberRoutes(agent: Pick<Agent, 'operations' | 'peerId'>): Route[] {
  return [
    route({
      operationId: 'getDrain',
      method: 'GET',
      url: '/v1/drains/{name}',
      summary: 'How far a member is drained',
      access: 'read',
      params: name,
      answers: { 200: { description: 'The drain', schema: 'Drain' } },
      handle: ({ params }) => agent.operations.drainState(params.name),
    }),
    route({
      operationId: 'drainMember',
      method: 'PUT',
      url: '/v1/drains/{name}',
      summary: 'Drains a member: moves leadership and copies away from it',
      access: 'write',
      fromLeecher: (where) => `name the node and send it to ${where}: drain NAME`,
      params: name,
      body: by,
      answers: { 200: { description: 'The drain', schema: 'Drain' } },
      handle: ({ params, body }) => agent.operations.drain(params.name, body ?? someone),
    }),
    route({
      operationId: 'undrainMember',
      method: 'DELETE',
      url: '/v1/drains/{name}',
      summary: 'Ends a drain',
      access: 'write',
      fromLeecher: (where) => `name the node and send it to ${where}: undrain NAME`,
      params: name,
      answers: { 200: { description: 'Not draining any more', schema: 'Drain' } },
      handle: ({ params }) => agent.operations.undrain(params.name),
    }),
    route({
      operationId: 'forgetMember',
      method: 'DELETE',
      url: '/v1/members/{name}',
      summary: 'Forgets a member that is gone for good; it stays gone until it joins anew',
      access: 'write',
      params: name,
      query: z.strictObject({
        force: z.stringbool().default(false),
        owner,
        keepKey: z.stringbool().optional().describe(keepsKey),
      }),
      answers: {
        200: { description: 'Forgotten', schema: 'Forgotten' },
        409: { description: 'It is alive, this node, or the last that has the CA key' },
        503: { description: 'No quorum for the change of voters; nothing changed' },
      },
      handle: async ({ params, query }) => {
        const { peerId } = await agent.operations.forget(params.name, query);
        const removal = { peerId, isRevoked: false, keepKey: query.keepKey };
        return {
          ...done,
          peerId,
          keyRotation: await agent.operations.keyRotation.outlook(removal),
        };
      },
    }),
    route({
      operationId: 'leaveCluster',
      method: 'POST',
      url: '/v1/leave',
      summary: 'This node stops being a member; its process ends soon after',
      access: 'local-write',
      body: z
        .strictObject({
          force: z.boolean().default(false),
          owner,
          keepKey: z.boolean().optional().describe(keepsKey),
        })
        .nullish(),
      answers: {
        200: { description: 'It has left', schema: 'Left' },
        409: {
          description: 'Quorum, copies, the CA key or leadership depend on this node',
        },
      },
      handle: async ({ body }) => {
        // Asked first, because the agent stops once it has left.
        const removal = { peerId: agent.peerId() ?? '', isRevoked: false, keepKey: body?.keepKey };
        const keyRotation = await agent.operations.keyRotation.outlook(removal);
        await agent.operations.leave(body ?? { force: false, owner: someone.owner });
        return { ...done, keyRotation };
      },
    }),
  ];
}

function clusterRoutes(agent: Pick<Agent, 'operations'>): Route[] {
  return [
    route({
      operationId: 'getPause',
      method: 'GET',
      url: '/v1/pause',
      summary: 'The pause in force, or null',
      access: 'read',
      answers: { 200: { description: 'Pause', schema: 'PauseInForce' } },
      handle: async () => ({ pause: await agent.operations.paused() }),
    }),
    route({
      operationId: 'pauseCluster',
      method: 'PUT',
      url: '/v1/pause',
      summary: 'Pauses every automatic action of the cluster, until resumed or for a time',
      access: 'write',
      body: z
        .strictObject({
          owner,
          reason: why,
          forMs: orDuration(z.int().min(1).max(forMsMax)).nullish(),
        })
        .nullish(),
      answers: { 200: { description: 'Paused', schema: 'Pause' } },
      handle: ({ body }) => agent.operations.pause(body ?? someone, body?.forMs ?? null),
    }),
    route({
      operationId: 'resumeCluster',
      method: 'DELETE',
      url: '/v1/pause',
      summary: 'Ends the pause',
      access: 'write',
      answers: {
        200: { description: 'Automatic actions go on', schema: 'Done' },
        404: { description: 'Nothing was paused' },
      },
      handle: async () => {
        await agent.operations.resume();
        return done;
      },
    }),
  ];
}

const allowsDowntime = 'Accepts that writes fail for a lack of copies until this node is back';

function stopRoutes(agent: Pick<Agent, 'operations'>): Route[] {
  return [
    route({
      operationId: 'getSafeToStop',
      method: 'GET',
      url: '/safe-to-stop',
      probe: true,
      summary: 'Stopping this node keeps the quorum, the pins and the writes; asks the leader',
      access: 'read',
      query: z.object({ allowDowntime: z.stringbool().optional().describe(allowsDowntime) }),
      answers: {
        200: { description: 'It may stop now', schema: 'SafeToStop' },
        503: { description: 'It should not: the reasons', schema: 'SafeToStop' },
      },
      handle: async ({ query }, { reply }) => {
        const answer = await agent.operations.safeToStop(null, query);
        if (!answer.safe) reply.code(503);
        return answer;
      },
    }),
    route({
      operationId: 'reserveStop',
      method: 'POST',
      url: '/v1/safe-to-stop',
      summary: 'Checks and reserves a stop; no other node may stop until this one is back',
      access: 'local-write',
      body: z
        .strictObject({
          forMs: orDuration(z.int().min(1000).max(stopTurnMsMax)).default(reservationMsDefault),
          allowDowntime: z.boolean().optional().describe(allowsDowntime),
        })
        .nullish(),
      answers: {
        200: { description: 'It may stop now, and holds the reservation', schema: 'SafeToStop' },
        503: { description: 'It should not: the reasons', schema: 'SafeToStop' },
      },
      handle: async ({ body }, { reply }) => {
        const { forMs = reservationMsDefault, allowDowntime } = body ?? {};
        const answer = await agent.operations.safeToStop(forMs, { allowDowntime });
        if (!answer.safe) reply.code(503);
        return answer;
      },
    }),
    route({
      operationId: 'releaseStop',
      method: 'DELETE',
      url: '/v1/safe-to-stop',
      summary: 'Releases the stop reservation',
      access: 'local-write',
      answers: {
        200: { description: 'Another node may reserve a stop', schema: 'Done' },
        404: { description: 'It had none' },
      },
      handle: async () => {
        await agent.operations.stay();
        return done;
      },
    }),
  ];
}

export const createOperationRoutes = (agent: Pick<Agent, 'operations' | 'peerId'>): Route[] => [
  ...leadershipRoutes(agent),
  ...memberRoutes(agent),
  ...clusterRoutes(agent),
  ...stopRoutes(agent),
];
