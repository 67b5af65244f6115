/**
 * Routes that upload and download content: a file as bytes, a folder as tar, a DAG as a CAR. Both
 * directions stream with backpressure, and a client that disconnects cancels the work.
 */

import { Readable } from 'node:stream';
import { z } from 'zod';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { PathError } from '#base/path-error.ts';
import { wrongField } from '#base/problem-error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import { cidField, pinName } from '#base/wire/files/pin-fields.ts';
import { ruleSchema } from '#base/wire/files/pin-rule.ts';
import { listOf } from '#cluster/config/as-typed.ts';
import type { AddEntry, Listing } from '#content/api.ts';
import { type Attributes, attributeHeaders, mtimePattern } from '#content/ipld/attributes.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { importProfiles } from '#content/ipld/import-profile.ts';
import { carType, symlinkType } from '#content/ipld/media-type.ts';
import { isNameReference } from '#content/ipld/name-reference.ts';
import { createPace } from '#content/ipld/pace.ts';
import { pathInside, readTar } from '#content/ipld/tar-folder.ts';
import type { Content, Upload } from '#files/pins/adds.ts';
import { pinTargetOf } from '#files/pins/references.ts';
import type { Agent } from '../agent.ts';
import { mediaTypeOf } from '../gateway/file-type.ts';
import { sendBytes } from '../server/byte-range.ts';
import { idempotencyKeyOf, readFields, wholeNumber } from '../server/fields.ts';
import { byReference } from '../server/name-tokens.ts';
import { rangesMax } from '../server/ranges.ts';
import { isNotModified } from '../server/read-conditions.ts';
import { readersOf } from '../server/readers.ts';
import { hasSmallBody, reading, readSmallBody, whole } from '../server/request-body.ts';
import { type Exchange, type Route, route, type Sent } from '../server/route.ts';
import { lacksCopies, waitFields, waitingOf } from '../server/waiting.ts';
import { folderArchive } from './folder-archive.ts';

type Deps = Pick<Agent, 'reads' | 'pinset'>;

const fileType = 'application/octet-stream';
const tarType = 'application/x-tar';
const jsonType = 'application/json; charset=utf-8';
/** The content thread does most of a read. */
const readWeight = 1 / 8;
const pageEntries = 1000;
const bodyTypes = [fileType, tarType, carType];

const copies = wholeNumber(1, 100).optional();
const addQuery = z.strictObject({
  name: pinName,
  min: copies,
  max: copies,
  /** Node names and tags, repeated or with commas; empty for no rule. */
  on: z.union([z.string(), z.array(z.string())]).optional(),
  everywhere: z.stringbool().optional(),
  profile: z.enum(importProfiles).optional(),
  /** Keeps the modes, modification times and symbolic links of a tar. */
  preserve: z.stringbool().default(false),
  /** For a single file: the mode to store, in octal. */
  mode: z
    .string()
    .regex(/^[0-7]{1,4}$/, 'It takes up to four octal digits')
    .optional(),
  /** For a single file: the modification time to store, in seconds since 1970. */
  mtime: z.string().regex(mtimePattern, 'It takes seconds since 1970').optional(),
  /** The tar holds CAR files, which are one import. */
  car: z.stringbool().default(false),
  /** For CARs: the roots to pin, in place of those in the headers. */
  root: z.union([cidField, z.array(cidField).max(100)]).optional(),
  /** For CARs: a pin whose blocks they may leave out. */
  base: cidField.optional(),
  index: z.stringbool().default(true),
  /** Size of all that comes, for the progress; Content-Length is used where it says the same. */
  bytes: wholeNumber(0).optional(),
  ...waitFields,
});
const getQuery = z.strictObject({
  list: z.enum(['true', 'false']).default('false'),
  ...readFields,
});
const getHeaders = {
  Range: `Up to ${rangesMax} ranges of a file, such as bytes=100- or bytes=0-99,-100`,
};
const getAnswers = {
  200: {
    description: 'The bytes of a file, or a folder as tar; with `list=true` what is in it',
    schema: 'ContentListing',
    types: [fileType, tarType, 'application/json'],
  },
  206: { description: 'The part of a file that one `Range` of bytes names', types: [fileType] },
  304: { description: 'If-None-Match names this content' },
  404: { description: 'Nothing is there under this path' },
  412: { description: 'If-Match names other content' },
  416: { description: 'The file ends before the `Range` begins' },
} as const;

/** The name of a single file is not part of its content, so the pin may have any name. */
async function* oneFile(
  content: AsyncIterable<Uint8Array>,
  path = 'file',
  attributes?: Attributes,
): AsyncIterable<AddEntry> {
  yield { path, content: whole(content), attributes };
}

async function* inOnePiece(body: Readable): AsyncIterable<Uint8Array> {
  yield await readSmallBody(body);
}

const wrapper = 'folder';

/**
 * Wraps the entries in one folder. The engine takes a single top entry as the root, which would
 * change a folder with one entry or none.
 */
export async function* oneFolder(entries: AsyncIterable<AddEntry>): AsyncIterable<AddEntry> {
  let isEmpty = true;
  for await (const { path, content, link: own, attributes } of entries) {
    isEmpty = false;
    const link = own?.type === 'hard' ? { ...own, target: `${wrapper}/${own.target}` } : own;
    const inside = path === '' ? wrapper : `${wrapper}/${path}`;
    yield { path: inside, content: content && swept(content), link, attributes };
  }
  if (isEmpty) yield { path: wrapper, content: null };
}

/** The engine's refusal of a path names the wrapping folder, which the user has never seen. */
export function withPathAsSent(thrown: unknown): never {
  if (!(thrown instanceof PathError)) throw thrown;
  const { path, why } = thrown.refused;
  if (!path.startsWith(`${wrapper}/`)) throw thrown;
  throw new PathError({ path: path.slice(wrapper.length + 1), why });
}

function rootOf(text: string): string {
  const { cid, spelling } = pinTargetOf(text);
  return spelling.startsWith('Qm') ? spelling : cid;
}

/** The terms of a rule, repeated or with commas. An empty value is a rule without terms. */
function ruleOf(given: string | readonly string[] | undefined): PinFields['on'] {
  if (given === undefined) return undefined;
  const { data, error } = ruleSchema.safeParse([given].flat().flatMap(listOf));
  if (error === undefined) return data;
  throw wrongField('query.on', given, error.issues[0]?.message ?? '');
}

/** The attributes of a single file. Refuses the fields that do not fit the body. */
function attributesOf(
  { preserve, mode, mtime, profile }: z.infer<typeof addQuery>,
  body: 'file' | 'tar' | 'car',
): Attributes | undefined {
  const given = mode ?? mtime;
  if (preserve && body !== 'tar')
    throw wrongField(
      'query.preserve',
      preserve,
      'Only a folder takes it; a file takes mode and mtime',
    );
  if (given !== undefined && body !== 'file')
    throw wrongField(mode ? 'query.mode' : 'query.mtime', given, 'Only a single file takes it');
  if ((preserve || given !== undefined) && profile === 'kubo-raw-leaves')
    throw wrongField('query.profile', profile, 'A file with a mode or a time has no raw leaves');
  if (given === undefined) return undefined;
  return { mode: mode === undefined ? undefined : Number.parseInt(mode, 8), mtime };
}

async function add({ pins }: Agent['pinset'], query: z.infer<typeof addQuery>, exchange: Exchange) {
  const { request, reply } = exchange;
  const type = request.headers['content-type']?.toLowerCase() ?? '';
  const isTar = type.startsWith(tarType);
  const isCar = query.car || type.startsWith(carType);
  const length = Number(request.headers['content-length']);
  const source = request.body;
  if (!(source instanceof Readable))
    throw new AgentError('bad-request', `the body is missing: send ${bodyTypes.join(' or ')}`);
  const { name, min, max, everywhere, profile } = query;
  if (isCar && profile !== undefined)
    throw wrongField('query.profile', profile, 'It takes none for a CAR, whose blocks are final');
  if (!isCar && query.root !== undefined)
    throw wrongField('query.root', query.root, 'Only a CAR takes it');
  if (!isCar && query.base !== undefined)
    throw wrongField('query.base', query.base, 'Only a CAR takes it');
  const attributes = attributesOf(query, isCar ? 'car' : isTar ? 'tar' : 'file');
  const asked = [query.root ?? []].flat().map(rootOf);
  const upload: Upload = {
    fields: { name, min, max, on: ruleOf(query.on), everywhere },
    place: 'query',
    index: query.index,
    bytesTotal: query.bytes ?? (!isTar && Number.isSafeInteger(length) ? length : null),
    profile,
    replaces: query.base === undefined ? undefined : pinTargetOf(query.base).cid,
    idempotencyKey: idempotencyKeyOf(request),
    ...waitingOf(query, exchange),
  };
  function contentOf(body: Readable): Content {
    if (isCar) return { car: { files: isTar ? readTar(body) : oneFile(body, ''), roots: asked } };
    if (!isTar) return { entries: oneFile(body, 'file', attributes) };
    const preserving = { takesSymlinks: true, attributes: 'all' } as const;
    return { entries: oneFolder(readTar(body, query.preserve ? preserving : {})) };
  }
  // A body with a checksum comes as another stream.
  const isSmallFile = !isCar && !isTar && source === request.raw && hasSmallBody(request.raw);
  const adding = isSmallFile
    ? pins.add({ entries: oneFile(inOnePiece(source), 'file', attributes) }, upload)
    : reading(source, (body) => pins.add(contentOf(body), upload));
  const { item, roots, ...added } = await adding.catch(withPathAsSent);
  reply.code(201).header('location', `/v1/pins/${item.cid}`);
  const first = present(roots[0], 'a root');
  const cids = roots.map(({ cid }) => cid);
  return { given: item.cid, ...item, ...first, ...added, roots: cids, name, version: added.index };
}

/**
 * Stored bytes are untrusted: a browser must neither sniff their type nor run them in our origin.
 */
function guard({ reply }: Exchange): void {
  reply.header('x-content-type-options', 'nosniff');
  reply.header('content-security-policy', "sandbox; default-src 'none'");
}

/** The listing as JSON in pieces. As one text, a long one would block the thread. */
async function* inPages({ items, ...rest }: Sent<'ContentListing'>): AsyncGenerator<string> {
  const pace = createPace();
  yield JSON.stringify({ ...rest, items: [] }).slice(0, -']}'.length);
  for (let at = 0; at < items.length; at += pageEntries) {
    await pace();
    yield (at === 0 ? '' : ',') + JSON.stringify(items.slice(at, at + pageEntries)).slice(1, -1);
  }
  yield ']}';
}

async function get(
  agent: Deps,
  at: { cid: string; path: string },
  query: z.infer<typeof getQuery>,
  exchange: Exchange,
) {
  const { request, reply } = exchange;
  const { references } = agent.pinset;
  const isList = query.list === 'true';
  const { cid, names } = cidReferenceOf(await references.resolveName(at.cid));
  const path = pathInside([...names, at.path].join('/'), 'path') ?? '';
  const pathTag = `"${cid}${path === '' ? '' : `/${encodeURI(path)}`}"`;
  const isInName = path !== '' && isNameReference(at.cid);
  const notModified = (etag: string) => reply.code(304).header('etag', etag).send();
  if (!isList && !isInName && isNotModified(request.headers, [pathTag]))
    return notModified(pathTag);
  const reader = readersOf(agent)(exchange);
  const peeked = isList || request.method === 'HEAD' ? null : await agent.reads.peek(cid, path);
  let etag = pathTag;
  if (!isList && isInName) {
    // The entry's own CID outlasts edits of other files.
    etag = `"${peeked?.file.cid ?? (await references.resolveBelow(cid, path))}"`;
    if (isNotModified(request.headers, [etag])) return notModified(etag);
  }
  const items: readonly Listing[] = peeked
    ? [peeked.file]
    : await agent.reads.ls(cid, path, { signal: reader.signal, onGrown: reader.reserveListing });
  const bodyBytes = isList ? 0 : items.reduce((sum, { bytes }) => sum + bytes, 0);
  const [only] = items;
  const isFile = items.length === 1 && only?.path === '' && only.type === 'file';
  if (isFile) reader.reserve(bodyBytes);
  else reader.reservePipe(bodyBytes);
  const listing: Sent<'ContentListing'> = { cid, path, items };
  if (isList && items.length <= pageEntries) return listing;
  if (isList)
    return reply.type(jsonType).send(Readable.from(inPages(listing), { objectMode: false }));
  guard(exchange);
  if (isFile) {
    const { mode, mtime } = only.attributes ?? {};
    if (mode !== undefined) reply.header(attributeHeaders.mode, mode.toString(8));
    if (mtime !== undefined) reply.header(attributeHeaders.mtime, mtime);
    const file = { etag, type: only.symlink ? symlinkType : mediaTypeOf(path), size: only.bytes };
    return sendBytes(
      exchange,
      file,
      peeked?.content ?? ((span) => agent.reads.cat(cid, path, { span })),
    );
  }
  reply.header('etag', etag).header('content-type', tarType);
  return reply.send(
    request.method === 'HEAD' ? null : folderArchive(agent.reads, { cid, path }, items),
  );
}

export function createContentRoutes(agent: Deps): Route[] {
  return [
    route({
      operationId: 'addContent',
      method: 'POST',
      url: '/v1/content',
      summary: 'Stores a file, a folder sent as tar, or the DAGs of a CAR, and pins it',
      access: 'write',
      query: addQuery,
      streams: bodyTypes,
      headers: { 'Idempotency-Key': 'A repeat with the same content pins it only once' },
      answers: {
        201: { description: 'It is pinned, and has its copies', schema: 'AddedContent' },
        504: lacksCopies,
        507: { description: 'Not enough free space on this node' },
      },
      handle: ({ query }, exchange) => add(agent.pinset, query, exchange),
    }),
    route({
      operationId: 'getContent',
      method: 'GET',
      url: '/v1/content/{cid}',
      forOneName: byReference,
      summary: 'A file, or a folder as tar; `?list=true` names what is in it as JSON',
      access: 'read',
      confirms: 'names',
      weight: readWeight,
      params: z.object({ cid: cidField }),
      query: getQuery,
      headers: getHeaders,
      answers: getAnswers,
      handle: ({ params, query }, exchange) =>
        get(agent, { cid: params.cid, path: '' }, query, exchange),
    }),
    route({
      operationId: 'getContentPath',
      method: 'GET',
      url: '/v1/content/{cid}/{*path}',
      forOneName: byReference,
      summary: 'What lies under a path of a folder',
      access: 'read',
      confirms: 'names',
      weight: readWeight,
      params: z.object({ cid: cidField, '*': z.string().max(4096) }),
      query: getQuery,
      headers: getHeaders,
      answers: getAnswers,
      handle: ({ params, query }, exchange) =>
        get(agent, { cid: params.cid, path: params['*'] }, query, exchange),
    }),
  ];
}
