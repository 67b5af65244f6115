/**
 * The pin routes. Writes change the desired state through the log. Reads show the copies that the
 * answering node knows of, with the age of each report.
 */
import { z } from 'zod';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import {
  cidField,
  expiresInMs,
  type PinFields,
  pinFieldsSchema,
} from '#base/wire/files/pin-fields.ts';
import type { Asked, Changed } from '#files/pins/changes.ts';
import { pinFilter } from '#files/pins/listing.ts';
import type { Agent } from '../agent.ts';
import {
  after,
  confirmMany,
  expectedVersion,
  expectedVersionOf,
  limit,
  orDuration,
  readFields,
  timeoutMs,
  writeOptionsOf,
} from '../server/fields.ts';
import { withFreshness } from '../server/fresh-reads.ts';
import { type Exchange, type Route, route, type Sent } from '../server/route.ts';
import { lacksCopies, waitFields, waitingOf } from '../server/waiting.ts';

const batchItemsMax = 1000;
/** The limit on batches that one node handles at once. */
const batchesMax = 8;

const policy = { ...pinFieldsSchema.shape, expiresInMs: orDuration(expiresInMs).optional() };
const pinItem = z.strictObject({ cid: cidField, ...policy });
const batchBody = z.strictObject({
  /** CIDs, or objects with a CID and its policy. */
  pin: z.array(z.union([cidField, pinItem])).default([]),
  unpin: z.array(cidField).default([]),
});

const cidParams = z.object({ cid: cidField });
const writeQuery = z.strictObject({ timeoutMs, expectedVersion, confirmMany });
const putQuery = writeQuery.extend({ index: z.stringbool().default(false), ...waitFields });
const writeHeaders = {
  'Idempotency-Key': 'A repeat with the same key answers the result of the first, on any node',
  'If-Match': 'The version in quotes that the pin must have',
};
const putAnswers = {
  200: { description: 'It is pinned, and has its copies or is `queued`', schema: 'PinWritten' },
  504: lacksCopies,
} as const;

function itemsOf({ pin, unpin }: z.infer<typeof batchBody>): Asked[] {
  const count = pin.length + unpin.length;
  if (count > batchItemsMax)
    throw new AgentError('too-large', `the batch has ${count} CIDs; at most ${batchItemsMax} fit`);
  const pins = pin.map((item): Asked => {
    const { cid, ...fields } = typeof item === 'string' ? { cid: item } : item;
    return { action: 'pin', cid, fields };
  });
  return [...pins, ...unpin.map((cid): Asked => ({ action: 'unpin', cid }))];
}

const batchAnswerOf = ({ index, results }: Changed): Sent<'PinBatchResult'> => ({
  index,
  results: results.map(({ refusal, ...item }) => {
    if (refusal !== null)
      return { ...item, ok: false, code: refusal.code, detail: refusal.message };
    return {
      ...item,
      ok: true,
      ...(item.action === 'pin' && index !== null && { version: index }),
    };
  }),
});

export function createPinRoutes(agent: Pick<Agent, 'pinset' | 'freshness'>): Route[] {
  const { pins, published } = agent.pinset;
  let batches = 0;

  async function change(
    asked: Asked,
    query: z.infer<typeof writeQuery> & Partial<z.infer<typeof putQuery>>,
    exchange: Exchange,
  ): Promise<Sent<'PinWritten'>> {
    const { request } = exchange;
    const item = { ...asked, expectedVersion: expectedVersionOf(request, query.expectedVersion) };
    const options = { ...writeOptionsOf(request, query), index: query.index ?? false };
    const changed = await pins.change([item], { ...options, ...waitingOf(query, exchange) });
    const { action, refusal: _, ...result } = present(changed.results[0], 'the result of a change');
    const index = present(changed.index, 'the entry of one change');
    return { ...result, version: action === 'pin' ? index : null, index };
  }

  const pinOf = (cid: string, fields: PinFields): Asked => ({ action: 'pin', cid, fields });

  return [
    route({
      operationId: 'listPins',
      method: 'GET',
      url: '/v1/pins',
      summary: 'Pins in the order of their CIDs, with their copies',
      access: 'read',
      confirms: 'always',
      query: z.strictObject({ after, limit, ...pinFilter.shape, ...readFields }),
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
        const page = await pins.page(query);
        return withFreshness(reply, fresh, { ...page, pins: await published.mark(page.pins) });
      },
    }),
    route({
      operationId: 'getPin',
      method: 'GET',
      url: '/v1/pins/{cid}',
      summary: 'One pin with its copies per node',
      access: 'read',
      confirms: 'always',
      params: cidParams,
      query: z.strictObject(readFields),
      answers: {
        200: { description: 'The pin', schema: 'FreshPin' },
        404: { description: 'Not pinned, as far as this node knows: `appliedIndex`' },
      },
      handle: async ({ params }, { reply }) => {
        const fresh = agent.freshness();
        const { cid, result: pin } = await pins.find(params.cid);
        if (pin === null)
          throw new ProblemError('not-found', `no pin ${cid}`, withFreshness(reply, fresh, {}));
        reply.header('etag', `"${pin.version}"`);
        return withFreshness(reply, fresh, { ...pin, public: await published.has(cid) });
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
      body: z.strictObject(policy).nullish(),
      headers: { ...writeHeaders, 'If-None-Match': '* : it must not be pinned yet' },
      answers: putAnswers,
      handle: ({ params, query, body }, exchange) =>
        change(pinOf(params.cid, body ?? {}), query, exchange),
    }),
    route({
      operationId: 'addPin',
      method: 'POST',
      url: '/v1/pins',
      summary: 'Pins a CID named in the body',
      access: 'write',
      query: putQuery,
      body: pinItem,
      headers: writeHeaders,
      answers: putAnswers,
      handle: ({ query, body: { cid, ...fields } }, exchange) =>
        change(pinOf(cid, fields), query, exchange),
    }),
    route({
      operationId: 'deletePin',
      method: 'DELETE',
      url: '/v1/pins/{cid}',
      summary: 'Unpins, or leaves the pin to the names that need it',
      access: 'write',
      params: cidParams,
      query: writeQuery,
      headers: writeHeaders,
      answers: {
        200: { description: 'Committed and applied', schema: 'PinWritten' },
        404: { description: 'Not pinned' },
        409: { description: 'Another version, or `needs-confirmation`: many are gone already' },
      },
      handle: ({ params: { cid }, query }, exchange) =>
        change({ action: 'unpin', cid }, query, exchange),
    }),
    route({
      operationId: 'batchPins',
      method: 'POST',
      url: '/v1/pins/batch',
      summary: `Pins and unpins up to ${batchItemsMax} CIDs, with a result for each`,
      access: 'write',
      query: z.strictObject({ timeoutMs, confirmMany }),
      body: batchBody,
      headers: { 'Idempotency-Key': 'A repeat with the same key changes nothing, on any node' },
      answers: {
        200: {
          description: 'The results of `pin`, then those of `unpin`',
          schema: 'PinBatchResult',
        },
        409: { description: '`needs-confirmation`: too many removals; nothing was changed' },
        413: { description: 'Too many CIDs or bytes; nothing was changed' },
        503: { description: '`overloaded`: too many pins cannot be fetched; nothing was changed' },
      },
      handle: async ({ query, body }, { request }) => {
        const items = itemsOf(body);
        const options = { ...writeOptionsOf(request, query), isPartial: true, request: body };
        if (batches >= batchesMax)
          throw new AgentError(
            'overloaded',
            `${batchesMax} batches are running already; try later`,
          );
        batches += 1;
        try {
          return batchAnswerOf(await pins.change(items, options));
        } finally {
          batches -= 1;
        }
      },
    }),
  ];
}
