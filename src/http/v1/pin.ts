/**
 * The pin routes. Writes change the desired state through the log. Reads show the copies that the
 * answering node knows of, with the age of each report.
 */
import { z } from 'zod';
import type { Ms } from '../../base/brand.ts';
import { ProblemError, wrongField } from '../../base/problem-error.ts';
import { givenLabel, withGiven } from '../../catalog/given-cid.ts';
import { pinPut } from '../../catalog/pin-request.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { usersPinsIn } from '../../catalog/query-records.ts';
import { cidOf, cidReferenceOf } from '../../content/formats/cid-reference.ts';
import { isNameReference } from '../../content/formats/name-reference.ts';
import { appliedOf } from '../../node/replica/commit.ts';
import { beforeWrite, resolveToCid } from '../../pinset/names/resolve.ts';
import { holdsOf, keptFor, type PinCommand, sparingNames } from '../../pinset/pins/held-pins.ts';
import { listPins, pinFilter, pinNow } from '../../pinset/pins/listing.ts';
import { resolvePinPath } from '../../pinset/pins/path.ts';
import { placementOf } from '../../pinset/pins/placement.ts';
import { isPublicRoot, withPublicMarks } from '../../pinset/public/marks.ts';
import { requestIndexing } from '../../search/plan/rows.ts';
import type { Command, CommandResult, SimpleCommand } from '../../wire/command.ts';
import { ruleSchema } from '../../wire/pin-rule.ts';
import type { Agent } from '../agent.ts';
import {
  after,
  checkCopies,
  cidField,
  contentCidOf,
  expectedVersion,
  expectedVersionOf,
  isOutdated,
  limit,
  orDuration,
  pinName,
  proposeFor,
  timeoutMs,
  timeoutMsDefault,
  withFreshness,
} from '../server/fields.ts';
import { type Exchange, type Route, route } from '../server/route.ts';
import { checkIndexing } from './indexing.ts';
import { createKuboPinsRoute } from './kubo-pins.ts';

/** An expiry this soon counts as a removal for the mass-unpin guard. */
const soonMs: Ms = 3_600_000;
/** Three thousand years; far beyond them there are no dates. */
const expiresInMsMax = 1e14;
const labelsMax = 64;
/** How often a removal or expiry is proposed while other requests change the pin. */
const attemptsMax = 20;
const takesTime = 'It takes a time such as 2030-01-31T12:00:00Z, or null';

const copies = z.int().min(1).max(100);
export const policy = {
  name: pinName.optional(),
  min: copies.optional(),
  max: copies.optional(),
  /** Node names and tags (`KEY=VALUE`) that the copies are limited to; empty for any node. */
  on: ruleSchema.optional(),
  /** In place of `max`: a copy on every node that may hold it. */
  everywhere: z.boolean().optional(),
  labels: z
    .record(z.string().max(63), z.string().max(255))
    .refine((labels) => Object.keys(labels).length <= labelsMax, `It takes ${labelsMax} at most`)
    .optional(),
  /** RFC 3339; null for a pin that never expires. */
  expiresAt: z.iso.datetime({ offset: true, error: takesTime }).nullable().optional(),
  /** An alternative to `expiresAt` that does not depend on the caller's clock. */
  expiresInMs: orDuration(z.int().min(1).max(expiresInMsMax)).optional(),
};
const pinRequest = z.strictObject(policy);
type PinRequestBody = z.infer<typeof pinRequest>;

const cidParams = z.object({ cid: cidField });
const writeQuery = z.strictObject({ timeoutMs, expectedVersion });
const countedQuery = writeQuery.extend({ confirmMany: z.stringbool().default(false) });
const putQuery = countedQuery.extend({ index: z.stringbool().default(false) });
const writeHeaders = {
  'Idempotency-Key': 'A repeat with the same key answers the result of the first, on any node',
  'If-Match': 'The version in quotes that the pin must have',
};

const local = { consistency: 'local', timeoutMs: timeoutMsDefault } as const;

const recordOf = async (agent: Agent, cid: string): Promise<PinRecord | null> =>
  (await agent.query('pins.get', { cid }, local)).value;

/** Makes the leader count this as a removal if the pin exists and would last beyond `untilMs`. */
async function countedOf(agent: Agent, cid: string, expected: number | null, untilMs: Ms) {
  const pin = await recordOf(agent, cid);
  if (pin === null || (expected ?? pin.version) !== pin.version) return {};
  if (pin.expiresAtMs !== null && pin.expiresAtMs <= untilMs) return {};
  return { ofPins: usersPinsIn((await agent.query('stats', {}, local)).value) };
}

interface End {
  /** null: never; undefined: as it was. */
  readonly atMs: Ms | null | undefined;
  readonly isSoon: boolean;
}

/** The requested expiry; one in the past is refused. */
export function endOf({ expiresAt, expiresInMs }: PinRequestBody, clusterWallMs: () => Ms): End {
  if (expiresInMs !== undefined) {
    if (expiresAt === undefined)
      return { atMs: clusterWallMs() + expiresInMs, isSoon: expiresInMs < soonMs };
    throw wrongField('body.expiresInMs', expiresInMs, 'It takes the place of expiresAt: give one');
  }
  if (typeof expiresAt !== 'string') return { atMs: expiresAt, isSoon: false };
  const [atMs, nowMs] = [Date.parse(expiresAt), clusterWallMs()];
  if (atMs > nowMs) return { atMs, isSoon: atMs < nowMs + soonMs };
  const now = new Date(nowMs).toISOString();
  const takes =
    `It takes a time to come (it is ${now} in this cluster), or null for a pin that stays. ` +
    'To remove a pin, DELETE it';
  throw wrongField('body.expiresAt', expiresAt, takes);
}

/** A request for a name is the same one after the name has moved. */
const identityOf = (given: string, cid: string): string => (isNameReference(given) ? given : cid);

type Propose = (command: SimpleCommand, attempt: number) => Promise<CommandResult>;

/** Commits a removal or an expiry, unless a name needs the pin. */
async function endPin(agent: Agent, command: PinCommand, timeout: Ms, propose: Propose) {
  for (let attempt = 1; ; attempt++) {
    const holds = await holdsOf(agent, command.cid, beforeWrite(timeout));
    const result = await propose(sparingNames(command, holds), attempt);
    if (isOutdated(result) && command.expectedVersion === null && attempt < attemptsMax) continue;
    return { ...appliedOf(result), holds };
  }
}

export function createPinRoutes(agent: Agent): Route[] {
  async function put(
    given: string,
    wanted: PinRequestBody,
    query: z.infer<typeof putQuery>,
    { request }: Exchange,
  ) {
    const named = await resolveToCid(agent, given, beforeWrite(query.timeoutMs));
    const text = await resolvePinPath(agent, named);
    const cid = contentCidOf(text);
    const expected = expectedVersionOf(request, query.expectedVersion);
    checkCopies('body', wanted);
    const { atMs, isSoon } = endOf(wanted, agent.clusterWallMs);
    const isRemoval = typeof atMs === 'number' && isSoon && !query.confirmMany;
    const counted = isRemoval ? await countedOf(agent, cid, expected, atMs) : {};
    const { name, labels } = wanted;
    const old = await recordOf(agent, cid);
    const placed = await placementOf(agent, wanted, old);
    const policy = { name, ...placed, labels, expiresAtMs: atMs };
    const put = pinPut(cid, policy, { expectedVersion: expected, ...counted }, agent.copiesDefault);
    // New labels replace the one that holds the spelling.
    const spelling = labels === undefined ? undefined : old?.labels[givenLabel];
    const pin = withGiven(put, spelling ?? cidReferenceOf(text).spelling);
    if (query.index) checkIndexing(agent);
    const complete = (first: SimpleCommand): Command =>
      query.index ? { type: 'batch', commands: [first, requestIndexing(cid)] } : first;
    // The pin count changes between retries, so it is not part of the request's identity.
    const asked = { pin: identityOf(given, cid), wanted, expected };
    const propose: Propose = (first, attempt) =>
      proposeFor(agent, request, complete(first), query.timeoutMs, asked, attempt);
    const result =
      typeof atMs === 'number'
        ? await endPin(agent, pin, query.timeoutMs, propose)
        : appliedOf(await propose(pin, 1));
    return { cid, version: result.version, index: result.index };
  }

  return [
    createKuboPinsRoute(agent),
    route({
      operationId: 'listPins',
      method: 'GET',
      url: '/v1/pins',
      summary: 'Pins in the order of their CIDs, with their copies',
      access: 'read',
      query: z.strictObject({ after, limit, ...pinFilter.shape }),
      answers: {
        200: {
          description:
            'A page, which a filter may leave empty; `next` goes into `after`, null at the end',
          schema: 'PinPage',
        },
      },
      handle: async ({ query }, { reply }) => {
        // Read first, so that the response is at least as new as it claims.
        const fresh = agent.freshness();
        const { pins, next } = await listPins(agent, query);
        return withFreshness(reply, fresh, { pins: await withPublicMarks(agent, pins), next });
      },
    }),
    route({
      operationId: 'getPin',
      method: 'GET',
      url: '/v1/pins/{cid}',
      summary: 'One pin with its copies per node',
      access: 'read',
      params: cidParams,
      query: z.strictObject({}),
      answers: {
        200: { description: 'The pin', schema: 'FreshPin' },
        404: { description: 'Not pinned, as far as this node knows: `appliedIndex`' },
      },
      handle: async ({ params }, { reply }) => {
        const cid = cidOf(await resolveToCid(agent, params.cid));
        const fresh = agent.freshness();
        const pin = await pinNow(agent, cid);
        if (pin === null)
          throw new ProblemError('not-found', `no pin ${cid}`, withFreshness(reply, fresh, {}));
        reply.header('etag', `"${pin.version}"`);
        return withFreshness(reply, fresh, { ...pin, public: await isPublicRoot(agent, cid) });
      },
    }),
    route({
      operationId: 'putPin',
      method: 'PUT',
      url: '/v1/pins/{cid}',
      summary: 'Pins a CID, or changes its policy',
      access: 'write',
      params: cidParams,
      query: putQuery,
      body: pinRequest.nullish(),
      headers: { ...writeHeaders, 'If-None-Match': '* : it must not be pinned yet' },
      answers: { 200: { description: 'Committed and applied', schema: 'PinWritten' } },
      handle: ({ params, query, body }, exchange) => put(params.cid, body ?? {}, query, exchange),
    }),
    route({
      operationId: 'addPin',
      method: 'POST',
      url: '/v1/pins',
      summary: 'Pins a CID named in the body',
      access: 'write',
      query: putQuery,
      body: z.strictObject({ cid: cidField, ...policy }),
      headers: writeHeaders,
      answers: { 200: { description: 'Committed and applied', schema: 'PinWritten' } },
      handle: ({ query, body: { cid, ...wanted } }, exchange) => put(cid, wanted, query, exchange),
    }),
    route({
      operationId: 'deletePin',
      method: 'DELETE',
      url: '/v1/pins/{cid}',
      summary: 'Unpins, or leaves the pin to the names that need it',
      access: 'write',
      params: cidParams,
      query: countedQuery,
      headers: writeHeaders,
      answers: {
        200: { description: 'Committed and applied', schema: 'PinWritten' },
        404: { description: 'Not pinned' },
        409: { description: 'Another version, or `needs-confirmation`: many are gone already' },
      },
      handle: async ({ params, query }, { request }) => {
        const cid = cidOf(await resolveToCid(agent, params.cid, beforeWrite(query.timeoutMs)));
        const expected = expectedVersionOf(request, query.expectedVersion);
        const asked = { type: 'pin.rm', cid, expectedVersion: expected } as const;
        const counted = query.confirmMany ? {} : await countedOf(agent, cid, expected, Date.now());
        const identity = { ...asked, cid: identityOf(params.cid, cid) };
        const propose: Propose = (command, attempt) =>
          proposeFor(agent, request, command, query.timeoutMs, identity, attempt);
        const done = await endPin(agent, { ...asked, ...counted }, query.timeoutMs, propose);
        return { cid, version: null, index: done.index, ...keptFor(done.holds) };
      },
    }),
  ];
}
