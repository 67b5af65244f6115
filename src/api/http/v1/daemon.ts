/**
 * Routes for the daemons of this node, or with `node` of another: state, logs, start, stop and
 * restart. Reads return the last probe's result, unless `timeoutMs` asks for a new probe.
 */

import { z } from 'zod';
import { daemonTypes } from '#base/wire/enums.ts';
import {
  actMsMax,
  type DaemonRequest,
  daemonActions,
  logCursor,
  snapshotSource,
} from '#base/wire/fleet/daemon-message.ts';
import { balancerReadinessOf } from '#daemons/readiness.ts';
import { carryOut, type DaemonAnswers } from '#daemons/requests.ts';
import type { Agent } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import { askedNode, limit, orDuration, wholeNumber } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

/** As in /api/: `ipfs_cluster` is the service. */
const typeNames = [...daemonTypes, 'ipfs_cluster'] as const;
const params = z.object({ type: z.enum(typeNames) });
const typeOf = ({ type }: z.infer<typeof params>): string =>
  type === 'ipfs_cluster' ? 'ipfs_cluster_service' : type;

const onNode = z.strictObject({ node: askedNode });

const actTimeoutMs = z.int().min(1).max(actMsMax);
const actBody = z
  .strictObject({
    force: z.boolean().optional(),
    timeoutMs: actTimeoutMs.optional(),
    inTurn: z
      .boolean()
      .optional()
      .describe(
        'Holds the stop reservation until the daemon serves; 409 `conflict` if it is taken',
      ),
  })
  .nullish();

const refusals = {
  403: { description: "This node's role does not allow that on another `node`" },
  404: { description: 'No such kind of daemon, or no such `node`' },
  409: { description: '`daemon-external`, `daemon-off` or `cooling-down`; nothing was done' },
};

const acts = {
  start: 'Starts the daemon; `force` does not wait for a cool-down and restarts what runs',
  stop: 'Stops the daemon; remembered and not healed until a start',
  restart: 'Restarts the daemon; `force` does not wait for a cool-down',
} as const;

export function createDaemonRoutes(
  agent: Pick<Agent, 'askDaemons' | 'daemons' | 'isChainCompared'>,
): Route[] {
  function ask<Request extends DaemonRequest>(node: string | undefined, request: Request) {
    const asked: DaemonRequest = request;
    const isPlain = node === undefined && asked.type !== 'renew' && asked.inTurn !== true;
    const answer = isPlain ? carryOut(agent.daemons, asked) : agent.askDaemons(node, asked);
    return answer as Promise<DaemonAnswers[Request['type']]>;
  }

  const actRoutes = daemonActions.map((what) =>
    route({
      operationId: `${what}Daemon`,
      method: 'POST',
      url: `/v1/daemons/{type}/${what}`,
      summary: acts[what],
      access: 'local-write',
      params,
      query: onNode,
      body: actBody,
      answers: {
        200: {
          description: 'The daemon after success, failure or timeout',
          schema: 'Daemon',
        },
        ...refusals,
      },
      handle: ({ params, query, body }, { request }) =>
        ask(query.node, {
          type: 'act',
          daemon: typeOf(params),
          action: what,
          caller: callerOf(request),
          force: body?.force ?? false,
          ...(body?.inTurn && { inTurn: true }),
          timeoutMs: body?.timeoutMs ?? 60_000,
        }),
    }),
  );

  return [
    route({
      operationId: 'listDaemons',
      method: 'GET',
      url: '/v1/daemons',
      summary: 'The daemons of a node, as of their last probe',
      access: 'read',
      query: onNode,
      answers: {
        200: { description: 'Daemons', schema: 'DaemonList' },
      },
      handle: ({ query }) => ask(query.node, { type: 'list' }),
    }),
    route({
      operationId: 'getDaemon',
      method: 'GET',
      url: '/v1/daemons/{type}',
      summary: 'One daemon; with `timeoutMs` after a new probe with that timeout',
      access: 'read',
      params,
      query: onNode.extend({ timeoutMs: orDuration(wholeNumber(1, 60_000)).optional() }),
      answers: { 200: { description: 'The daemon', schema: 'Daemon' }, ...refusals },
      handle: ({ params, query: { node, timeoutMs = null } }) =>
        ask(node, { type: 'status', daemon: typeOf(params), timeoutMs }),
    }),
    route({
      operationId: 'getDaemonReadiness',
      method: 'GET',
      url: '/readyz/{type}',
      probe: true,
      summary: "This node's daemon can serve, as of its last probe; Lotus only while it is synced",
      access: 'read',
      params,
      answers: {
        200: { description: 'Ready', schema: 'DaemonReadiness' },
        503: { description: 'Not ready: the unmet conditions by name', schema: 'DaemonReadiness' },
      },
      handle: ({ params }, { reply }) => {
        const { daemons } = agent;
        const answer = balancerReadinessOf(
          daemons.one(typeOf(params)).view(),
          daemons.one('ipfs').view(),
          agent.isChainCompared(),
        );
        if (!answer.ready) reply.code(503);
        return answer;
      },
    }),
    route({
      operationId: 'updateDaemon',
      method: 'PUT',
      url: '/v1/daemons/{type}',
      summary: 'Switches healing on or off; kept over restarts',
      access: 'local-write',
      params,
      query: onNode,
      body: z.strictObject({ auto_heal: z.boolean() }),
      answers: { 200: { description: 'The daemon', schema: 'Daemon' }, ...refusals },
      handle: ({ params, query, body }, { request }) =>
        ask(query.node, {
          type: 'heal',
          daemon: typeOf(params),
          on: body.auto_heal,
          caller: callerOf(request),
        }),
    }),
    route({
      operationId: 'getDaemonLogs',
      method: 'GET',
      url: '/v1/daemons/{type}/logs',
      summary: 'What the daemon printed: the newest lines, or those after a cursor',
      access: 'read',
      params,
      query: onNode.extend({ lines: limit, after: logCursor.optional() }),
      answers: {
        200: {
          description: 'Lines, oldest first; `cursor` goes into `after`',
          schema: 'DaemonLogs',
        },
        ...refusals,
      },
      handle: ({ params, query: { node, lines, after = null } }) =>
        ask(node, { type: 'logs', daemon: typeOf(params), lines, after }),
    }),
    ...actRoutes,
    route({
      operationId: 'renewDaemon',
      method: 'POST',
      url: '/v1/daemons/{type}/renew',
      summary: "Begins to replace Lotus's chain store with a snapshot",
      access: 'local-write',
      params,
      query: onNode,
      body: z.strictObject({
        from: snapshotSource
          .optional()
          .describe("A URL or a file; by default `daemons.lotus.snapshot`, or a member's export"),
        fromMember: z.boolean().optional().describe('Has a synced member export its chain'),
        keep: z.boolean().optional().describe('Keeps the snapshot for the next member'),
        force: z
          .boolean()
          .optional()
          .describe('Renews even the last synced node, or from a stale or unconfirmed snapshot'),
        discardOld: z
          .boolean()
          .optional()
          .describe('Deletes the old store first, if space is short'),
        confirm: z.boolean().optional().describe('Confirms that older chain history is deleted'),
      }),
      answers: {
        200: { description: 'The daemon; follow its `renewal`', schema: 'Daemon' },
        ...refusals,
        409: { description: '`needs-confirmation`, `daemon-external`, `daemon-off` or `conflict`' },
      },
      handle: ({ params, query, body }, { request }) => {
        const { from = null, force = false, discardOld = false, confirm = false } = body;
        const { fromMember = false, keep = false } = body;
        return ask(query.node, {
          type: 'renew',
          daemon: typeOf(params),
          order: { from, fromMember, keep, force, discardOld, confirm },
          caller: callerOf(request),
        });
      },
    }),
    // The answer holds the cluster secret, so it needs the token, which may be the password of the
    // URL.
    route({
      operationId: 'getFollowerConfig',
      method: 'GET',
      url: '/v1/federation/service.json',
      summary: 'What `ipfs-cluster-follow NAME init URL` takes: peers, trusted peers, secret',
      access: 'local-write',
      answers: {
        200: { description: 'service.json', schema: 'FollowerConfig' },
        503: { description: 'No node runs an ipfs-cluster daemon yet' },
      },
      handle: () => agent.daemons.followTemplate(),
    }),
  ];
}
