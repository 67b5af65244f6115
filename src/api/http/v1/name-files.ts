/** The routes that edit the files of a name in place. */
import { Readable } from 'node:stream';
import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import { type AskedChange, askedChanges } from '#base/wire/files/edit-message.ts';
import { unescaped } from '#content/ipld/cid-reference.ts';
import { readTar } from '#content/ipld/tar-folder.ts';
import type { Moved } from '#files/names/changes.ts';
import type { EditContent } from '#files/names/edit-content.ts';
import type { FileChange, NameEdit } from '#files/names/edits.ts';
import { timeoutMsDefault } from '#files/pins/api.ts';
import type { Agent } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import {
  allowSecret,
  expectedVersion,
  expectedVersionOf,
  idempotencyKeyOf,
  nameField,
  timeoutMs,
} from '../server/fields.ts';
import { byNameParam } from '../server/name-tokens.ts';
import { reading, whenGone, whole } from '../server/request-body.ts';
import { type Exchange, type Route, route, type Sent } from '../server/route.ts';
import { oneFolder, withPathAsSent } from './content.ts';

const tarType = 'application/x-tar';
const bodyTypes = ['application/octet-stream', tarType];

const params = z.object({ name: nameField, '*': z.string().max(4096) });
const query = z.strictObject({
  timeoutMs: timeoutMs
    .unwrap()
    .optional()
    .describe('Counts from the end of the body; 60 s by default'),
  expectedVersion,
});
// `Idempotency-Key` is honoured but not listed, since the client can't send a stream twice.
const conditions = {
  'If-Match': "In quotes, the name's version, the file's CID or a read's ETag; * for any file",
};
const answers = {
  200: { description: 'Committed, and `min` holders have it', schema: 'NameWritten' },
  409: { description: 'A condition fails, or a file or folder is in the way; nothing has changed' },
} as const;

interface Conditions {
  readonly expectedVersion: number | null;
  readonly expectedCid?: string | null;
  readonly mustExist?: true;
}

type References = Agent['pinset']['references'];

/** The CID that `If-Match` expects of the file. It may give a read's ETag instead. */
async function expectedCidOf(
  references: References,
  name: string,
  match: string,
): Promise<string | undefined> {
  const [, cid, path] = /^"([A-Za-z]\w{7,200})(\/[^"]*)?"$/.exec(match) ?? [];
  if (cid === undefined || path === undefined) return cid;
  const found = await references.resolveInVersion({ name, root: cid, path: unescaped(path) });
  if (found !== null) return found;
  throw new AgentError('conflict', `@${name} has changed since that read; read the file again`);
}

/** A condition on one file lets other files change meanwhile. */
async function conditionsOf(
  references: References,
  request: FastifyRequest,
  { name, fromQuery }: { readonly name: string; readonly fromQuery: number | undefined },
): Promise<Conditions> {
  const { 'if-match': match, 'if-none-match': noneMatch } = request.headers;
  if (noneMatch === '*' && match === undefined)
    return { expectedVersion: fromQuery ?? null, expectedCid: null };
  if (match === '*' && noneMatch === undefined)
    return { expectedVersion: fromQuery ?? null, mustExist: true };
  if (match === undefined || noneMatch !== undefined || /^"\d+"$/.test(match))
    return { expectedVersion: expectedVersionOf(request, fromQuery) };
  const expectedCid = await expectedCidOf(references, name, match);
  if (expectedCid !== undefined) return { expectedVersion: fromQuery ?? null, expectedCid };
  const takes = "It takes *, or in quotes the name's version, the file's CID or a read's ETag";
  throw wrongField('If-Match', match, takes);
}

/**
 * Whether a put's condition is checked before its body is read, which saves an upload. A repeated
 * request must get its first answer instead.
 */
const checksFirst = ({ raw, headers }: FastifyRequest, { expectedCid, mustExist }: Conditions) =>
  headers['idempotency-key'] === undefined &&
  (mustExist === true || expectedCid !== undefined) &&
  !raw.complete;

function changeOf(asked: AskedChange, at: number): FileChange {
  if (asked.type !== 'put') return asked;
  const { text, base64, source, ...put } = asked;
  if ([text, base64, source].filter((one) => one !== undefined).length !== 1)
    throw wrongField(`body.changes.${at}`, asked, 'A put takes one of text, base64 and source');
  if (source !== undefined) return { ...put, content: { source } };
  const bytes = text === undefined ? Buffer.from(base64 ?? '', 'base64') : Buffer.from(text);
  return { ...put, content: { file: Readable.from([bytes]) } };
}

const withoutEndSlash = (path: string): string => path.replace(/\/$/, '');

export function createNameFileRoutes(
  { names, references }: Pick<Agent['pinset'], 'names' | 'references'>,
  written: (name: string, done: Moved, exchange: Exchange) => Promise<Sent<'NameWritten'>>,
): Route[] {
  async function edit(
    { request, reply }: Exchange,
    how: NameEdit,
    changes: readonly FileChange[],
  ): Promise<Moved> {
    const idempotencyKey = idempotencyKeyOf(request);
    const made = await names.edit(
      callerOf(request),
      { ...how, idempotencyKey, signal: whenGone(reply) },
      changes,
    );
    return names.withSettings({ ...made, name: how.name });
  }

  return [
    route({
      operationId: 'putNameFile',
      method: 'PUT',
      url: '/v1/names/{name}/files/{*path}',
      summary: 'Writes a file, or adds the entries of a tar to a folder; makes the name if need be',
      access: 'write',
      forOneName: byNameParam,
      params,
      query: query.extend({ allowSecret }),
      streams: bodyTypes,
      takesAnyFile: true,
      headers: { ...conditions, 'If-None-Match': '* : nothing may be at the path yet' },
      answers,
      handle: async ({ params: { name, '*': path }, query }, exchange) => {
        const { request } = exchange;
        const fromQuery = query.expectedVersion;
        const given = await conditionsOf(references, request, { name, fromQuery });
        const { expectedVersion, ...expected } = given;
        const isTar = request.headers['content-type']?.toLowerCase().startsWith(tarType) === true;
        const source = request.body ?? Readable.from([]);
        if (!(source instanceof Readable))
          throw new AgentError('bad-request', `send the file as ${bodyTypes.join(' or ')}`);
        const how = { ...query, name, expectedVersion };
        const put = { path: isTar ? withoutEndSlash(path) : path, ...expected };
        if (checksFirst(request, given))
          await references.checkPutCondition(name, put, query.timeoutMs ?? timeoutMsDefault);
        const editing = reading(source, (body) => {
          const content: EditContent = isTar
            ? { entries: oneFolder(readTar(body)) }
            : { file: whole(body) };
          return edit(exchange, how, [{ type: 'put', ...put, content }]);
        });
        return written(name, await (isTar ? editing.catch(withPathAsSent) : editing), exchange);
      },
    }),
    route({
      operationId: 'deleteNameFile',
      method: 'DELETE',
      url: '/v1/names/{name}/files/{*path}',
      summary: 'Removes a file, or with `recursive=true` a folder',
      access: 'write',
      forOneName: byNameParam,
      params,
      query: query.extend({ recursive: z.stringbool().default(false) }),
      headers: conditions,
      answers: { ...answers, 404: { description: 'Nothing is at the path' } },
      handle: async ({ params: { name, '*': path }, query }, exchange) => {
        const { expectedVersion, expectedCid } = await conditionsOf(references, exchange.request, {
          name,
          fromQuery: query.expectedVersion,
        });
        const { recursive, timeoutMs } = query;
        const done = await edit(exchange, { name, expectedVersion, timeoutMs }, [
          { type: 'remove', path: withoutEndSlash(path), recursive, expectedCid },
        ]);
        return written(name, done, exchange);
      },
    }),
    route({
      operationId: 'editNameFiles',
      method: 'POST',
      url: '/v1/names/{name}/files',
      summary: 'Makes several changes to the files of a name, all or none',
      access: 'write',
      forOneName: byNameParam,
      params: z.object({ name: nameField }),
      query: query.extend({ confirmPublic: z.stringbool().default(false), allowSecret }),
      body: z.strictObject({ changes: askedChanges }),
      headers: { 'If-Match': 'The version in quotes that the name must have' },
      answers: { ...answers, 404: { description: 'Nothing is at a path that a change needs' } },
      handle: async ({ params: { name }, query, body }, exchange) => {
        const expected = expectedVersionOf(exchange.request, query.expectedVersion);
        const how = { ...query, name, expectedVersion: expected };
        return written(name, await edit(exchange, how, body.changes.map(changeOf)), exchange);
      },
    }),
  ];
}
