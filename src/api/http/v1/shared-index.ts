/**
 * Routes of the shared index: versioned entries by type and key. Reads come from this node's
 * replica and report its freshness. Writes go through the leader and may be compare-and-set.
 */

import { z } from 'zod';
import { ProblemError, wrongField } from '#base/problem-error.ts';
import { indexTypes } from '#base/wire/fields.ts';
import { isPrivate, isReserved, kindOf, reservedPrefix } from '#base/wire/reserved-keys.ts';
import { localRead, timeoutMsDefault } from '#files/pins/api.ts';
import type { EntryChange } from '#files/pins/index-entries.ts';
import type { Agent } from '../agent.ts';
import { hasScope } from '../server/access.ts';
import {
  after,
  expectedVersion,
  expectedVersionOf,
  limit,
  noNumber,
  orDuration,
  readFields,
  timeoutMs,
  timeoutMsIfGiven,
  timeoutMsMax,
  wholeNumber,
  writeOptionsOf,
} from '../server/fields.ts';
import { withFreshness } from '../server/fresh-reads.ts';
import { type Exchange, type Route, route } from '../server/route.ts';
import { createIndexWait, waitMsMax } from './index-wait.ts';

const operationsMax = 1000;
const keyCharactersMax = 512;
/** A batch crosses two links, and a long one with loss carries as little as 40 kB a second. */
const batchBytesPerMs = 20;

function batchTimeoutMs(operations: readonly unknown[]): number {
  const transitMs = Math.floor(JSON.stringify(operations).length / batchBytesPerMs);
  return Math.min(timeoutMsMax, timeoutMsDefault + transitMs);
}

const committedText = 'Committed, and durable on a majority';

const key = z.string().min(1).max(keyCharactersMax);
const ownKey = key.refine(
  (text) => !isReserved(text),
  `Keys that begin with ${reservedPrefix} are reserved for the agents`,
);
const value = z.record(z.string(), z.unknown());
const typeParams = z.object({ type: z.enum(indexTypes) });
const keyParams = z.object({ type: z.enum(indexTypes), key });
const writeQuery = z.strictObject({ timeoutMs, expectedVersion });
/** Without it every version matches. 0: the entry must not exist. null is refused. */
const inBody = { key: ownKey, expectedVersion: z.int({ error: noNumber }).min(0).optional() };
const operation = z.discriminatedUnion('op', [
  z.strictObject({ op: z.literal('put'), value, ...inBody }),
  z.strictObject({ op: z.literal('rm'), ...inBody }),
]);
const writeHeaders = {
  'Idempotency-Key': 'A repeat with the same key answers the result of the first, on any node',
  'If-Match': 'The version in quotes that the entry must have',
  'If-None-Match': '* : the entry must not exist',
};

type IndexKey = z.infer<typeof keyParams>;

const readQuery = z.strictObject({
  ...readFields,
  unlessVersion: wholeNumber(0).optional(),
  waitMs: orDuration(wholeNumber(1, waitMsMax)).optional(),
});

export function createIndexRoutes(
  agent: Pick<Agent, 'freshness' | 'pinset' | 'query' | 'search'>,
): Route[] {
  const entries = agent.pinset.index;
  const untilOther = createIndexWait(agent);

  async function read(params: IndexKey) {
    const args = { index: params.type, key: params.key };
    const fresh = await agent.query('index.get', args, localRead);
    if (fresh.value !== null || kindOf(params.type, params.key) === null)
      return { fresh, entry: fresh.value };
    const range = { index: params.type, prefix: params.key, after: null, limit: 1 };
    const [packed] = (await agent.search().withPacked({ entries: [], next: null }, range)).entries;
    return { fresh, entry: packed?.key === params.key ? packed : null };
  }

  /** Reads the entry, or with `waitMs` waits until its version differs from the caller's. */
  async function readOrWait(
    params: IndexKey,
    query: z.infer<typeof readQuery>,
    { request }: Exchange,
  ) {
    const { unlessVersion = 0, waitMs } = query;
    if (waitMs === undefined && query.unlessVersion !== undefined)
      throw wrongField(
        'query.unlessVersion',
        unlessVersion,
        'It goes with waitMs, the longest time to wait for another version',
      );
    const first = await read(params);
    if (waitMs === undefined) return first;
    return untilOther(first, () => read(params), { unlessVersion, waitMs }, request.raw);
  }

  async function write(
    { type, key }: IndexKey,
    change: Pick<EntryChange, 'value'>,
    query: z.infer<typeof writeQuery>,
    { request }: Exchange,
  ) {
    const expected = expectedVersionOf(request, query.expectedVersion);
    const entry = { key, ...change, expectedVersion: expected };
    const { index, version } = await entries.write(type, entry, writeOptionsOf(request, query));
    return { key, version, index };
  }

  return [
    route({
      operationId: 'listIndexEntries',
      method: 'GET',
      url: '/v1/index/{type}',
      summary: 'Entries of one index in the order of their keys; reserved ones only with `derived`',
      access: 'read',
      confirms: 'always',
      params: typeParams,
      query: z.strictObject({
        prefix: z.string().max(keyCharactersMax).optional(),
        derived: z.stringbool().default(false),
        after,
        limit,
        ...readFields,
      }),
      answers: {
        200: {
          description: 'A page; `next` goes into `after`, null at the end',
          schema: 'IndexPage',
        },
      },
      handle: async ({ params, query }, { request, reply }) => {
        const { prefix = null, after: from = null, limit: most } = query;
        const args = {
          index: params.type,
          prefix,
          after: from,
          limit: most,
          derived: query.derived,
          hidePrivate: !hasScope(request, 'admin'),
        };
        const fresh = await agent.query('index.list', args, localRead);
        if (!query.derived && !isReserved(prefix ?? ''))
          return withFreshness(reply, fresh, fresh.value);
        const page = await agent
          .search()
          .withPacked(fresh.value, { ...args, prefix: prefix ?? '' });
        return withFreshness(reply, fresh, page);
      },
    }),
    route({
      operationId: 'batchIndexEntries',
      method: 'POST',
      url: '/v1/index/{type}',
      summary: `Up to ${operationsMax} operations, all or none`,
      access: 'write',
      params: typeParams,
      query: z.strictObject({
        timeoutMs: timeoutMsIfGiven.describe('By default 10 s, and 1 s more for every 20 kB'),
      }),
      body: z.strictObject({ operations: z.array(operation).min(1).max(operationsMax) }),
      headers: { 'Idempotency-Key': writeHeaders['Idempotency-Key'] },
      answers: {
        200: {
          description: 'Committed and applied',
          schema: 'IndexBatchResult',
        },
        409: { description: 'One operation was refused, so none was done' },
      },
      handle: async ({ params, query, body }, { request }) => {
        const { operations } = body;
        const limit = { timeoutMs: query.timeoutMs ?? batchTimeoutMs(operations) };
        const result = await entries.write(params.type, operations, writeOptionsOf(request, limit));
        const results = result.value as { versions: (number | null)[] };
        return { operations: operations.length, index: result.index, results };
      },
    }),
    route({
      operationId: 'getIndexEntry',
      method: 'GET',
      url: '/v1/index/{type}/{key}',
      summary:
        'One entry with its version; with `waitMs` as soon as that is another one than ' +
        '`unlessVersion` (left out or 0: as soon as there is one)',
      access: 'read',
      confirms: 'always',
      params: keyParams,
      query: readQuery,
      answers: {
        200: {
          description: 'The entry; with the version that is known if no other came in time',
          schema: 'FreshIndexEntry',
        },
        404: { description: 'No such entry on this node' },
        503: { description: '`overloaded`: too many wait already' },
      },
      handle: async ({ params, query }, exchange) => {
        const { request, reply } = exchange;
        if (isPrivate(params.key) && !hasScope(request, 'admin')) {
          const text = 'the entries of API tokens and pinning requests need the scope admin';
          throw new ProblemError('forbidden', text, { requiredScope: 'admin' });
        }
        const { fresh, entry: at } = await readOrWait(params, query, exchange);
        if (at === null) {
          const text = `no entry '${params.key}' in ${params.type}`;
          throw new ProblemError('not-found', text, withFreshness(reply, fresh, {}));
        }
        reply.header('etag', `"${at.version}"`);
        return withFreshness(reply, fresh, at);
      },
    }),
    route({
      operationId: 'putIndexEntry',
      method: 'PUT',
      url: '/v1/index/{type}/{key}',
      summary: 'Writes one entry; the body is its value, a JSON object',
      access: 'write',
      params: keyParams.extend({ key: ownKey }),
      query: writeQuery,
      body: value,
      headers: writeHeaders,
      answers: {
        200: {
          description: committedText,
          schema: 'IndexWritten',
        },
        409: { description: 'Another version is there: `currentVersion`' },
      },
      handle: ({ params, query, body }, exchange) =>
        write(params, { value: body }, query, exchange),
    }),
    route({
      operationId: 'deleteIndexEntry',
      method: 'DELETE',
      url: '/v1/index/{type}/{key}',
      summary: 'Removes one entry',
      access: 'write',
      params: keyParams.extend({ key: ownKey }),
      query: writeQuery,
      headers: writeHeaders,
      answers: {
        200: { description: committedText, schema: 'IndexWritten' },
        404: { description: 'No such entry' },
        409: { description: 'Another version is there: `currentVersion`' },
      },
      handle: ({ params, query }, exchange) => write(params, {}, query, exchange),
    }),
  ];
}
