/** Routes that search this node's copy: files, users' vectors and the knowledge graph. */

import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import { searchModes } from '#base/wire/enums.ts';
import { cidField } from '#base/wire/files/pin-fields.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { type Answer, directions, type Place } from '#search/api.ts';
import { dimensionsMax } from '#search/plan/vectors.ts';
import type { Agent } from '../agent.ts';
import { consistency, timeoutMs, wholeNumber } from '../server/fields.ts';
import { withFreshness } from '../server/fresh-reads.ts';
import { type Route, route } from '../server/route.ts';

type Deps = Pick<Agent, 'pinset' | 'search'>;

const hitsMax = 200;
const conditionsMax = 16;

const reading = {
  consistency: consistency.describe('`linearizable` fails unless the answer has every write'),
  timeoutMs,
};
const nodeId = z.string().min(1).max(4096);
const walk = {
  direction: z.enum(directions).default('out'),
  type: z.string().min(1).max(512).optional(),
};

const filesQuery = z.strictObject({
  q: z.string().trim().min(1).max(2000),
  mode: z.enum(searchModes).default('hybrid'),
  limit: wholeNumber(1, hitsMax).default(10),
  operators: z.stringbool().default(false),
  mediaType: z
    .string()
    .regex(/^[\w.+-]+\/([\w.+-]+|\*)$/, 'It takes a media type such as text/html, or text/*')
    .optional(),
  label: z
    .preprocess((given) => [given].flat(), z.array(z.string().min(1).max(320)).max(conditionsMax))
    .optional(),
  /** `CID[/path]` or `@NAME[/path]`: only the files there. */
  in: cidField.optional(),
  /** Also finds the earlier versions of names. */
  allVersions: z.stringbool().default(false),
  ...reading,
});

const vectorBody = z.strictObject({
  vector: z.array(z.number()).min(1).max(dimensionsMax),
  collection: z.string().max(512).optional(),
  limit: z.int().min(1).max(hitsMax).default(10),
  exact: z.boolean().default(false),
  filter: z
    .record(
      z.string().min(1).max(256),
      z.union([z.string(), z.number(), z.boolean(), z.null()], {
        error: 'It takes the text, number, boolean or null that the field must equal',
      }),
    )
    .refine(
      (filter) => Object.keys(filter).length <= conditionsMax,
      `It takes at most ${conditionsMax} fields`,
    )
    .default({}),
});

const notHere = { 403: { description: 'This node is a witness, or has `index.enabled: false`' } };

const replyWith = <T extends object>(reply: FastifyReply, answer: Answer<unknown>, body: T) =>
  withFreshness(reply, answer, { ...body, notice: answer.notice });

async function placeOf(agent: Deps, text: string): Promise<Place> {
  const { cid, names } = cidReferenceOf(await agent.pinset.references.resolveSearched(text));
  return { cid, path: names.join('/') };
}

export function createSearchRoutes(agent: Deps): Route[] {
  return [
    route({
      operationId: 'searchFiles',
      method: 'GET',
      url: '/v1/search',
      summary: 'Files by their words and their meaning, best first',
      access: 'read',
      confirms: 'if-possible',
      query: filesQuery,
      answers: {
        200: {
          description: 'One hit a file. `notice` says why `mode` differs, or hits may be missing',
          schema: 'FileHits',
        },
        ...notHere,
      },
      handle: async ({ query }, { reply }) => {
        const { q: words, mode, limit, mediaType, operators, label: labels = [] } = query;
        const { allVersions } = query;
        const within = query.in === undefined ? undefined : await placeOf(agent, query.in);
        const answer = await agent
          .search()
          .files({ words, mode, limit, mediaType, labels, operators, within, allVersions }, query);
        return replyWith(reply, answer, answer.value);
      },
    }),
    route({
      operationId: 'getExtractedText',
      method: 'GET',
      url: '/v1/search/text',
      summary: 'A part of the text that was extracted from a file of a pin',
      access: 'read',
      confirms: 'if-possible',
      query: z.strictObject({
        cid: cidField,
        path: z.string().max(4096).default(''),
        offset: wholeNumber(0).default(0),
        length: wholeNumber(1, 1_000_000).default(100_000),
        ...reading,
      }),
      answers: {
        200: {
          description: '`offset` and `length` count UTF-16 code units',
          schema: 'ExtractedText',
        },
        404: { description: 'No text has been extracted from that file' },
        ...notHere,
      },
      handle: async ({ query }, { reply }) => {
        const { offset, length } = query;
        const place = await placeOf(agent, query.cid);
        const path = [place.path, query.path].filter(Boolean).join('/');
        const answer = await agent.search().text({ cid: place.cid, path, offset, length }, query);
        return replyWith(reply, answer, answer.value);
      },
    }),
    route({
      operationId: 'searchVectors',
      method: 'POST',
      url: '/v1/search/vector',
      summary: 'The rows of `embeddings` that are nearest to a vector, by cosine',
      access: 'read',
      confirms: 'if-possible',
      query: z.strictObject(reading),
      body: vectorBody,
      answers: {
        200: {
          description: 'Best first',
          schema: 'VectorHits',
        },
        ...notHere,
      },
      handle: async ({ query, body }, { reply }) => {
        const answer = await agent.search().vectors(body, query);
        return replyWith(reply, answer, { hits: answer.value });
      },
    }),
    route({
      operationId: 'getGraphNeighbors',
      method: 'GET',
      url: '/v1/graph/neighbors',
      summary: 'The nodes and edges within `depth` steps of a node',
      access: 'read',
      confirms: 'if-possible',
      query: z.strictObject({
        node: nodeId,
        depth: wholeNumber(1, 10).default(1),
        limit: wholeNumber(1, 10_000).default(1000),
        ...walk,
        ...reading,
      }),
      answers: {
        200: {
          description: '`truncated` if `limit` nodes were not enough',
          schema: 'GraphNeighbors',
        },
        ...notHere,
      },
      handle: async ({ query }, { reply }) => {
        const node = await agent.pinset.references.resolveGraphNode(query.node);
        const answer = await agent.search().neighbors({ ...query, node }, query);
        return replyWith(reply, answer, answer.value);
      },
    }),
    route({
      operationId: 'getGraphPath',
      method: 'GET',
      url: '/v1/graph/path',
      summary: 'A shortest path between two nodes, of at most `depth` steps',
      access: 'read',
      confirms: 'if-possible',
      query: z.strictObject({
        from: nodeId,
        to: nodeId,
        depth: wholeNumber(1, 1000).default(100),
        ...walk,
        ...reading,
      }),
      answers: {
        200: {
          description: '`truncated` if the search gave up at a limit',
          schema: 'GraphPath',
        },
        ...notHere,
      },
      handle: async ({ query }, { reply }) => {
        const from = await agent.pinset.references.resolveGraphNode(query.from);
        const to = await agent.pinset.references.resolveGraphNode(query.to);
        const answer = await agent.search().path({ ...query, from, to }, query);
        return replyWith(reply, answer, answer.value);
      },
    }),
  ];
}
