/**
 * Answers gateway requests with a file, a folder, a block or a CAR. Stored content is untrusted, so
 * every response is sandboxed: a page gets an origin of its own, and no response of this port
 * allows another origin to read it.
 */
import { buffer } from 'node:stream/consumers';
import { CID } from 'multiformats/cid';
import type { Agent } from '../../agent/api.ts';
import { AgentError } from '../../base/error.ts';
import { dagCborCode, parseCid } from '../../content/formats/cid-text.ts';
import { walkKey } from '../../content/formats/dag-walk.ts';
import { fileBytes, sizeOf } from '../../content/formats/file-bytes.ts';
import { childrenOf, type Directory, sourceOf } from '../../content/formats/folder-entries.ts';
import {
  type Entry,
  loadEntry,
  readError,
  resolvePath,
} from '../../content/formats/resolve-path.ts';
import { carStream } from '../../content/formats/scoped-car.ts';
import { sendBytes, started } from '../byte-range.ts';
import { cidReferenceOf } from '../cid-reference.ts';
import { carType, rawType } from '../media-type.ts';
import { type Reader, readersOf } from '../readers.ts';
import { pathInside } from '../tar-folder.ts';
import { wrongField } from '../validation.ts';
import { fileTypeOf, headBytes } from './file-type.ts';
import { folderPage } from './folder-page.ts';
import { type Blocks, createPinnedBlocks } from './pinned-blocks.ts';
import type { GatewayRequest } from './routes.ts';

const sandbox = 'sandbox allow-scripts allow-forms allow-modals allow-popups allow-downloads';
/** Private, because a shared cache would serve it without the token. */
const immutable = 'private, max-age=29030400, immutable';

/** What a response of about one block reserves. */
const smallBytes = 1024 * 1024;

/** A request whose path is resolved. */
interface Found extends GatewayRequest {
  readonly reader: Reader;
  readonly blocks: Blocks;
  readonly names: readonly string[];
  /** `/ipfs/CID/path`, escaped for a URL. */
  readonly url: string;
  readonly target: CID;
  /** The blocks that lead to the target. */
  readonly proof: readonly CID[];
}

const entryOf = ({ blocks }: Found, cid: CID): Promise<Entry> => loadEntry(cid, blocks.load);

/** Sends a 304 if the client has this version; otherwise what `send` makes. */
async function unlessCached({ request, reply }: Found, etag: string, send: () => Promise<unknown>) {
  const known = request.headers['if-none-match']?.split(',') ?? [];
  const bare = (tag: string): string => tag.trim().replace(/^W\//, '');
  reply.header('etag', etag).header('cache-control', immutable);
  if (known.some((tag) => [bare(etag), '*'].includes(bare(tag)))) return reply.code(304).send();
  try {
    return await send();
  } catch (thrown) {
    // An error must not be cached.
    reply.removeHeader('etag').removeHeader('cache-control').removeHeader('content-disposition');
    throw thrown;
  }
}

function nameAs({ reply }: Found, how: 'inline' | 'attachment', name: string): void {
  const plain = name.replace(/[^\w. -]/g, '_');
  const exact = encodeURIComponent(name.toWellFormed()).replace(
    /['()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16)}`,
  );
  reply.header('content-disposition', `${how}; filename="${plain}"; filename*=UTF-8''${exact}`);
}

function sendBlock(found: Found, type: string, ending: string): Promise<unknown> {
  const { blocks, target, query } = found;
  const etag = `"${target}.${ending}"`;
  return unlessCached(found, etag, async () => {
    const block = await blocks.load(target);
    found.reader.reserve(block.length);
    blocks.rememberLinks(target, block);
    if (ending !== 'dag-json')
      nameAs(
        found,
        'attachment',
        query.filename ?? `${target}.${ending === 'raw' ? 'bin' : 'cbor'}`,
      );
    return sendBytes(found, { etag, type, size: block.length }, async function* (span) {
      yield span === undefined ? block : block.subarray(span.offset, span.offset + span.length);
    });
  });
}

/** The offsets that `entity-bytes` names. A negative one counts from the end. */
async function entityBytes(found: Found): Promise<[first: number, last: number] | null> {
  const text = found.query['entity-bytes'];
  if (text === undefined) return null;
  const size = sizeOf(await entryOf(found, found.target));
  const [first = 0, last = 0] = text.split(':').map((part) => {
    if (part === '*') return Infinity;
    return Number(part) < 0 ? Math.max(0, size + Number(part)) : Number(part);
  });
  if (first <= last) return [first, last];
  throw wrongField('query.entity-bytes', text, 'It takes a first byte that is not after the last');
}

async function sendCar(found: Found): Promise<unknown> {
  const { request, reply, query, target } = found;
  const bytes = await entityBytes(found);
  const scope = bytes === null ? query['dag-scope'] : 'entity';
  const dups = query['car-dups'] ?? (/;\s*dups=y/.test(request.headers.accept ?? '') ? 'y' : 'n');
  const variant = [found.url, 'car', scope, ...(bytes ?? []), dups].join('.');
  const etag = `W/"${variant}"`;
  return unlessCached(found, etag, async () => {
    found.reader.reserve(scope === 'block' ? smallBytes : Infinity);
    const wanted = { scope, bytes, hasDuplicates: dups === 'y' };
    const car = carStream(found.blocks.load, found, wanted, found.reader.share);
    const body = request.method === 'HEAD' ? undefined : await started(car);
    nameAs(found, 'attachment', query.filename ?? `${target}.car`);
    reply.header('accept-ranges', 'none');
    return reply.type(`${carType}; version=1; order=dfs; dups=${dups}`).send(body);
  });
}

function sendFile(found: Found, file: Entry, name: string): Promise<unknown> {
  const { filename, download } = found.query;
  const etag = `"${file.cid}"`;
  const size = sizeOf(file);
  const read = ({ offset: start, length } = { offset: 0, length: size }) =>
    fileBytes(
      file,
      { start, end: start + length },
      (cid) => entryOf(found, cid),
      found.reader.share,
    );
  return unlessCached(found, etag, async () => {
    found.reader.reserve(size);
    const type = await fileTypeOf(filename ?? name, () =>
      buffer(read({ offset: 0, length: headBytes })),
    );
    if (download === 'true') nameAs(found, 'attachment', filename ?? (name || `${file.cid}`));
    else if (filename !== undefined) nameAs(found, 'inline', filename);
    return sendBytes(found, { etag, type, size }, read);
  });
}

async function indexOf(found: Found): Promise<Entry | null> {
  try {
    const cid = await resolvePath(found.target, ['index.html'], found.blocks.load);
    const entry = await entryOf(found, cid);
    return entry.type === 'file' || entry.type === 'raw' ? entry : null;
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
    throw thrown;
  }
}

async function sendFolder(found: Found, folder: Directory): Promise<unknown> {
  const { request, reply, blocks, names } = found;
  const [, path = '', search = ''] = /^([^?]*)(.*)$/s.exec(request.url) ?? [];
  // Relative links need the slash.
  if (!path.endsWith('/')) return reply.redirect(`${found.url}/${search}`, 301);
  const index = await indexOf(found);
  if (index !== null) return sendFile(found, index, 'index.html');
  return unlessCached(found, `"DirIndex-${folder.cid}"`, async () => {
    const source = sourceOf(async (cid) => {
      const block = await blocks.load(cid);
      blocks.rememberLinks(cid, block);
      return block;
    });
    const title = ['/ipfs', found.cid, ...names].join('/');
    const page = await folderPage(title, names.length > 0, childrenOf(folder, source));
    found.reader.reserve(page.length);
    return reply.type('text/html; charset=utf-8').send(page);
  });
}

async function send(found: Found): Promise<unknown> {
  const { accept = '' } = found.request.headers;
  const accepted = /application\/vnd\.ipld\.(raw|car)\b/.exec(accept)?.[1];
  const format = found.query.format ?? accepted;
  if (format === 'car') return sendCar(found);
  if (format === 'raw') return sendBlock(found, rawType, 'raw');
  const entry = await entryOf(found, found.target);
  if (entry.type === 'directory') return sendFolder(found, entry);
  if (entry.type !== 'object') return sendFile(found, entry, found.names.at(-1) ?? '');
  const codec = found.target.code === dagCborCode ? 'dag-cbor' : 'dag-json';
  return sendBlock(found, `application/vnd.ipld.${codec}`, codec);
}

export function createGateway(agent: Agent): (asked: GatewayRequest) => Promise<unknown> {
  const open = createPinnedBlocks(agent);
  const admit = readersOf(agent);
  return async (asked) => {
    const { reply } = asked;
    reply.header('content-security-policy', sandbox).header('x-content-type-options', 'nosniff');
    reply.header('vary', 'Accept');
    const { cid, spelling } = cidReferenceOf(asked.cid);
    // A CIDv0 stays one, since a client checks the response against the CID that it asked for.
    const start = spelling.startsWith('Qm') ? CID.parse(spelling) : parseCid(cid, 'cid');
    const names = pathInside(asked.path.replace(/^\/+/, ''), 'path')?.split('/') ?? [];
    const url = ['/ipfs', `${start}`, ...names.map(encodeURIComponent)].join('/');
    const reader = admit(asked);
    const blocks = await open(start, reader.signal);
    const proof = new Map<string, CID>();
    try {
      const target = await resolvePath(start, names, (each) => {
        proof.set(walkKey(each), each);
        return blocks.load(each);
      });
      reply.header('x-ipfs-path', url);
      return await send({
        ...asked,
        reader,
        blocks,
        names,
        url,
        target,
        proof: [...proof.values()],
      });
    } catch (thrown) {
      throw readError(thrown, [start, ...names].join('/'));
    }
  };
}
