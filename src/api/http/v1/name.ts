/** The routes of names: stable handles for content that changes, with their last versions. */

import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { z } from 'zod';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { timeText } from '#base/system/time-text.ts';
import { asciiDomain, isSiteDomain, takesDomain } from '#base/wire/files/domain.ts';
import { cidField, pinFieldsSchema } from '#base/wire/files/pin-fields.ts';
import { previousFilesMsMax } from '#base/wire/files/previous-files.ts';
import { undoMsOf } from '#cluster/catalog/names/name-undo.ts';
import { noName } from '#cluster/catalog/names/name-versions.ts';
import {
  domainsOf,
  fallbackOf,
  hasEdits,
  type NameRecord,
  type NameSettings,
} from '#cluster/catalog/names/names.ts';
import { carType } from '#content/ipld/media-type.ts';
import type { Destination, Move, Moved } from '#files/names/changes.ts';
import { domainsMax, keepMax } from '#files/names/rules.ts';
import { localRead } from '#files/pins/api.ts';
import type { Waiting } from '#files/pins/holder-wait.ts';
import { type PublicAddress, type PublicGateway, publicUrlOf } from '#files/publish/address.ts';
import type { Agent } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import {
  allowSecret,
  confirmMany,
  expectedVersion,
  expectedVersionOf,
  idempotencyKeyOf,
  limit,
  nameField,
  readFields,
  timeoutMs,
  wholeNumber,
} from '../server/fields.ts';
import { withFreshness } from '../server/fresh-reads.ts';
import { byNameParam } from '../server/name-tokens.ts';
import { readersOf } from '../server/readers.ts';
import { reading, whole } from '../server/request-body.ts';
import { type Exchange, type Route, route, type Sent } from '../server/route.ts';
import { lacksCopies, waitFields, waitingOf } from '../server/waiting.ts';
import { createNameFileRoutes } from './name-files.ts';
import { shownFallback } from './public.ts';

const params = z.object({ name: nameField });
const readQuery = z.strictObject(readFields);
const writeQuery = z.strictObject({ timeoutMs, expectedVersion });
const moveQuery = writeQuery.extend({ allowSecret });
const oneDomain = z.string().overwrite(asciiDomain).refine(isSiteDomain, takesDomain);
const domain = z
  .union([oneDomain, z.array(oneDomain).max(domainsMax)])
  .describe('One domain or several; the others redirect to the first');
const ifMatch = { 'If-Match': 'The version in quotes that the name must have' };
const moveHeaders = {
  ...ifMatch,
  'Idempotency-Key': 'A repeat answers the version that the first made, while the name keeps it',
};
const moved = { description: 'Committed and applied', schema: 'NameWritten' } as const;
const absent = { description: 'No such name' };

const shortHash = (text: string): string => hash('sha256', text, 'base64url').slice(0, 22);

export function createNameRoutes(
  agent: Pick<Agent, 'pinset' | 'query'>,
  address: PublicGateway | null,
  publicAddress: () => PublicAddress | null,
): Route[] {
  const { names, published } = agent.pinset;
  const gatewayDomain = address?.domain ?? null;

  function shownSettings(name: string, cid: string, settings: NameSettings) {
    const { ipns, public: isPublic, domain, listing, previousFilesMs, keep } = settings;
    const url = isPublic ? publicUrlOf(publicAddress(), { name, cid, domain }) : null;
    const key = { ipns: ipns?.id ?? null, ipnsKeyMissing: ipns?.isKeyMissing === true };
    const site = { domain, domains: domainsOf(settings), listing, previousFilesMs, url };
    const { keepForMs = null, quotaBytes = null } = settings;
    const undoMs = undoMsOf(settings);
    const copies = settings.copies ? { ...settings.copies, on: [...settings.copies.on] } : null;
    return { ...key, public: isPublic, ...site, keep, keepForMs, undoMs, quotaBytes, copies };
  }

  function trafficOf(name: string): Sent<'FreshName'>['traffic'] {
    if (address === null) return null;
    const { bytes, statuses } = address.traffic.of(name);
    const requests = Object.values(statuses).reduce((sum, count) => sum + count, 0);
    return { since: timeText(address.traffic.sinceMs), requests, bytes, statuses };
  }

  function shown(record: NameRecord, cidPublic: boolean): Sent<'Name'> {
    const { name, versions, settings } = record;
    const { cid, version, atMs } = versions[0];
    return {
      name,
      cid,
      version,
      ...shownSettings(name, cid, settings),
      cidPublic,
      updatedAt: timeText(atMs),
      edited: hasEdits(versions[0]),
      follows: settings.follow?.source ?? null,
      followError: settings.follow?.error ?? null,
    };
  }

  async function written(name: string, done: Moved): Promise<Sent<'NameWritten'>> {
    const { cid, version, settings, moved, verified, queued, notes = [] } = done;
    const cidPublic = settings.public || (await published.has(cid));
    const ofSite = settings.public ? [...notes, ...(await published.check(cid))] : [];
    const conflict = await names.ruleConflict({ name, cid, settings });
    const warnings = conflict === null ? ofSite : [...ofSite, conflict];
    const outcome = { cidPublic, moved, warnings, verified, queued };
    return { name, cid, version, ...shownSettings(name, cid, settings), ...outcome };
  }

  async function read(name: string, { reply }: Exchange) {
    const { value: record, ...fresh } = await agent.query('names.get', { name }, localRead);
    if (record !== null) return { record, fresh };
    throw new ProblemError('not-found', noName(name).message, withFreshness(reply, fresh, {}));
  }

  async function move(
    { request, reply }: Exchange,
    query: z.infer<typeof moveQuery>,
    wanted: Pick<Move, 'name' | 'settings' | 'copies' | keyof Waiting>,
    to: Destination,
  ): Promise<Sent<'NameWritten'>> {
    const expected = expectedVersionOf(request, query.expectedVersion);
    const key = idempotencyKeyOf(request);
    const identity = JSON.stringify([key, request.method, request.body ?? {}, expected]);
    const keyed = key === null ? null : { request: shortHash(identity), key: shortHash(key) };
    const { timeoutMs, allowSecret } = query;
    const how = { gatewayDomain, expectedVersion: expected, timeoutMs, allowSecret };
    const done = await names.move(callerOf(request), { ...wanted, ...how, keyed }, to);
    reply.header('etag', `"${done.version}"`);
    return written(wanted.name, done);
  }

  /** The edits of one batch get the same object, and share their answer. */
  const answers = new WeakMap<Moved, Promise<Sent<'NameWritten'>>>();

  function edited(name: string, done: Moved, { reply }: Exchange): Promise<Sent<'NameWritten'>> {
    reply.header('etag', `"${done.version}"`);
    const answer = answers.get(done) ?? written(name, done);
    answers.set(done, answer);
    return answer;
  }

  return [
    ...createNameFileRoutes(agent.pinset, edited),
    route({
      operationId: 'listNames',
      method: 'GET',
      url: '/v1/names',
      summary: 'Names in alphabetical order, with their current versions',
      access: 'read',
      confirms: 'always',
      query: readQuery.extend({ after: nameField.optional(), limit }),
      answers: {
        200: { description: '`next` goes into `after`, null at the end', schema: 'NamePage' },
      },
      handle: async ({ query }, { reply }) => {
        const page = { after: query.after ?? null, limit: query.limit };
        const { value, ...fresh } = await agent.query('names.list', page, localRead);
        const current = value.names.map(({ versions }) => versions[0]);
        const marked = await published.mark(current);
        const listed = value.names.map((one, at) =>
          shown(one, present(marked[at], 'its mark').public),
        );
        return withFreshness(reply, fresh, { names: listed, next: value.next });
      },
    }),
    route({
      operationId: 'getName',
      method: 'GET',
      url: '/v1/names/{name}',
      summary: "A name's current version",
      access: 'read',
      confirms: 'always',
      forOneName: byNameParam,
      params,
      query: readQuery,
      answers: { 200: { description: 'The name', schema: 'FreshName' }, 404: absent },
      handle: async ({ params }, exchange) => {
        const { record, fresh } = await read(params.name, exchange);
        exchange.reply.header('etag', `"${record.versions[0].version}"`);
        const cidPublic = await published.has(record.versions[0].cid);
        const traffic = trafficOf(record.name);
        const ruleConflict = await names.ruleConflict({ ...record, cid: record.versions[0].cid });
        const body = { ...shown(record, cidPublic), traffic, ruleConflict };
        return withFreshness(exchange.reply, fresh, body);
      },
    }),
    route({
      operationId: 'getNameHistory',
      method: 'GET',
      url: '/v1/names/{name}/history',
      summary: 'The versions that a name keeps pinned',
      access: 'read',
      confirms: 'always',
      params,
      query: readQuery.extend({
        path: z
          .string()
          .max(4096)
          .optional()
          .describe('Lists only the versions that changed it, each with `atPath`; `/` lists all'),
      }),
      answers: { 200: { description: 'Newest first', schema: 'NameHistory' }, 404: absent },
      handle: async ({ params: { name }, query }, exchange) => {
        const { record, fresh } = await read(name, exchange);
        const history = await (query.path === undefined
          ? names.history(record)
          : names.historyAt(record, query.path, readersOf(agent)(exchange).signal));
        const kept = history.map((one) => ({
          version: one.version,
          cid: one.cid,
          createdAt: timeText(one.atMs),
          edited: hasEdits(one),
          pin: one.pin,
          ...(one.atPath && { atPath: one.atPath }),
        }));
        const versions = await published.mark(kept);
        const previous = shownFallback(fallbackOf(record));
        const { keep } = record.settings;
        const stranded = (await names.stranded(record)).map(({ version, cid, atMs }) => {
          return { version, cid, pinnedAt: timeText(atMs) };
        });
        const body = { name, keep, versions, previous, ...(stranded.length > 0 && { stranded }) };
        return withFreshness(exchange.reply, fresh, body);
      },
    }),
    route({
      operationId: 'getNameDiff',
      method: 'GET',
      url: '/v1/names/{name}/diff',
      summary: 'The paths that differ between two versions, by default the last two',
      access: 'read',
      confirms: 'always',
      params,
      query: readQuery.extend({
        from: wholeNumber(1).optional(),
        to: wholeNumber(1).optional(),
        limit: wholeNumber(1, 10_000).default(1000),
      }),
      answers: {
        200: { description: '`truncated` if there are more than `limit`', schema: 'NameDiff' },
        404: { description: 'No such name or version' },
        413: { description: 'The folders that differ are too large or too deep' },
      },
      handle: async ({ params: { name }, query }, exchange) => {
        const { record } = await read(name, exchange);
        const { signal } = readersOf(agent)(exchange);
        return { name, ...(await names.diff(record, query, signal)) };
      },
    }),
    route({
      operationId: 'putName',
      method: 'PUT',
      url: '/v1/names/{name}',
      summary: 'Points a name to a CID, and pins that',
      access: 'write',
      params,
      query: moveQuery.extend(waitFields),
      body: z.strictObject({
        cid: cidField,
        keep: z.int().min(1).max(keepMax).optional(),
        keepForMs: z.int().min(1).nullable().optional(),
        quotaBytes: z.int().min(1).nullable().optional(),
        public: z.boolean().optional(),
        domain: domain.nullable().optional(),
        listing: z.boolean().optional(),
        previousFilesMs: z.int().min(0).max(previousFilesMsMax).optional(),
        ...pinFieldsSchema.pick({ min: true, max: true, on: true, everywhere: true }).shape,
      }),
      headers: { ...moveHeaders, 'If-None-Match': '* : the name must not exist yet' },
      answers: {
        200: moved,
        409: { description: 'Another version, or a pin that expires' },
        504: lacksCopies,
      },
      handle: ({ params: { name }, query, body }, exchange) => {
        const { cid, min, max, on, everywhere, ...settings } = body;
        const copies = { min, max, on, everywhere };
        return move(
          exchange,
          query,
          { name, settings, copies, ...waitingOf(query, exchange) },
          { cid },
        );
      },
    }),
    route({
      operationId: 'addNameContent',
      method: 'POST',
      url: '/v1/names/{name}/content',
      summary: "Stores a CAR, which may leave out the current version's blocks, as a new version",
      access: 'write',
      params,
      query: moveQuery.extend({
        keep: wholeNumber(1, keepMax).optional(),
        public: z.stringbool().optional(),
        domain: domain.optional(),
        listing: z.stringbool().optional(),
        previousFilesMs: wholeNumber(0, previousFilesMsMax).optional(),
        min: wholeNumber(1, 100).optional(),
        max: wholeNumber(1, 100).optional(),
        index: z.stringbool().optional().describe('By default as for the last version'),
        bytes: wholeNumber(0).optional(),
        ...waitFields,
      }),
      streams: [carType],
      headers: ifMatch,
      answers: {
        200: moved,
        409: { description: 'Another version' },
        503: { description: 'No node has a block that the CAR leaves out' },
        504: lacksCopies,
      },
      handle: async (
        { params: { name }, query: { wait, waitMs, allowSecret, ...query } },
        exchange,
      ) => {
        const { request } = exchange;
        const { min, max, index, bytes, timeoutMs, expectedVersion: given, ...settings } = query;
        const source = request.body;
        if (!(source instanceof Readable))
          throw new AgentError('bad-request', `the body is missing: send ${carType}`);
        const expected = expectedVersionOf(request, given);
        const change = {
          name,
          settings,
          timeoutMs,
          allowSecret,
          gatewayDomain,
          expectedVersion: expected,
          ...waitingOf({ wait, waitMs }, exchange),
        };
        const done = await reading(source, (body) =>
          names.addVersion(callerOf(request), change, { car: whole(body), min, max, index, bytes }),
        );
        return written(name, done);
      },
    }),
    route({
      operationId: 'rollbackName',
      method: 'POST',
      url: '/v1/names/{name}/rollback',
      summary: 'Makes a new version with the CID of version `to`, by default of the previous one',
      access: 'write',
      params,
      query: moveQuery,
      body: z.strictObject({ to: z.int().min(1).optional() }).nullish(),
      headers: moveHeaders,
      answers: { 200: moved, 404: { description: 'No such name or version' } },
      handle: ({ params: { name }, query, body }, exchange) =>
        move(exchange, query, { name }, { version: body?.to }),
    }),
    route({
      operationId: 'deleteName',
      method: 'DELETE',
      url: '/v1/names/{name}',
      summary: 'Removes a name, its IPNS key, and the pins that nothing else wants',
      access: 'write',
      params,
      query: writeQuery.extend({ confirmMany }),
      headers: ifMatch,
      answers: {
        200: { description: 'Committed and applied', schema: 'NameRemoved' },
        404: absent,
        409: { description: 'Another version, or `needs-confirmation`: many pins are gone' },
      },
      handle: async ({ params: { name }, query }, { request }) => {
        const expected = expectedVersionOf(request, query.expectedVersion);
        const removed = await names.remove(callerOf(request), {
          ...query,
          name,
          expectedVersion: expected,
        });
        return { ...removed, cidPublic: await published.has(removed.cid) };
      },
    }),
  ];
}
