/** The responses for UnixFS: a file, a folder's index or listing, or an archive. */

import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { collectBytes } from '#base/system/byte-streams.ts';
import { headBytes } from '#base/system/media-type.ts';
import type { Span } from '#content/api.ts';
import { fileBytes, sizeOf } from '#content/ipld/file-bytes.ts';
import { childrenOf, type Directory, sourceOf } from '#content/ipld/folder-entries.ts';
import { entryNodeOf } from '#content/ipld/objects/stored-object.ts';
import { type Entry, loadEntry } from '#content/ipld/resolve-path.ts';
import { sendBytes, startReading } from '../server/byte-range.ts';
import { isPlainName, linkTargetOf, tarOf, zipOf } from './archives.ts';
import { encodingFor } from './compression.ts';
import { dataTypeOf, needsSandbox } from './data-headers.ts';
import { fileTypeOf } from './file-type.ts';
import { formatTypes } from './formats.ts';
import { folderPage } from './pages.ts';
import {
  type Found,
  nameAs,
  redirectToSlash,
  sendPage,
  titleOf,
  unlessCached,
} from './response.ts';

export const entryOf = ({ blocks }: Found, cid: CID): Promise<Entry> => loadEntry(cid, blocks.load);

export function bytesOf(found: Found, file: Entry, span?: Span): AsyncIterable<Uint8Array> {
  const { offset: start, length } = span ?? { offset: 0, length: sizeOf(file) };
  const load = (cid: CID): Promise<Entry> => entryOf(found, cid);
  return fileBytes(file, { start, end: start + length }, load, found.reader.share);
}

export const typeOf = (found: Found, file: Entry, name: string): Promise<string> =>
  fileTypeOf(name, () => collectBytes(bytesOf(found, file, { offset: 0, length: headBytes })));

/** Whether this is a file in the folder of a name, asked for at the name's own origin. */
const isSiteFile = ({ site, mount }: Found, name: string): boolean =>
  site !== null && name !== '' && mount.contentPath.startsWith('/ipns/');

/** The type that a site gives the file, or else its own. A visitor's query changes no site's. */
async function servedTypeOf(found: Found, file: Entry, name: string): Promise<string> {
  if (linkTargetOf(file) !== null) return 'inode/symlink';
  const given = found.site?.headers.get('content-type')?.at(-1);
  const typedAs = isSiteFile(found, name) ? name : found.query.filename || name;
  return given || typeOf(found, file, typedAs);
}

/** Neither the bytes nor a visitor's query change the type of data. */
async function sendData(found: Found, file: Entry, name: string): Promise<unknown> {
  const { reply, query, blocks, target } = found;
  const node = await entryNodeOf(target, blocks.load);
  const type = dataTypeOf(node?.type === 'object' ? node.info : null, name);
  if (!needsSandbox(type)) reply.removeHeader('content-security-policy');
  // A site's file has other headers, which a 304 would leave in a cache.
  const etag = `"${target}.data"`;
  return unlessCached(found, etag, async () => {
    const size = sizeOf(file);
    found.reader.reserve(size);
    if (query.filename || query.download === 'true') nameAs(found, 'inline', name || `${target}`);
    return sendBytes(found, { etag, type, size }, (span) => bytesOf(found, file, span));
  });
}

/** A symbolic link is not followed. Its target is the response. */
export async function sendFile(found: Found, file: Entry, name: string): Promise<unknown> {
  const { request, reply, site, query } = found;
  const link = linkTargetOf(file);
  if (found.blocks.isData && link === null) return sendData(found, file, name);
  const size = link?.length ?? sizeOf(file);
  async function* linkBytes({ offset, length }: Span = { offset: 0, length: size }) {
    if (link !== null) yield link.subarray(offset, offset + length);
  }
  const read = link === null ? (span?: Span) => bytesOf(found, file, span) : linkBytes;
  // Elsewhere a 304 needs no type, and so none of the file's bytes.
  const siteType = site && (await servedTypeOf(found, file, name));
  const encoding = siteType ? encodingFor(request.headers, siteType, size) : null;
  // A weak tag matches no `If-Range`, so a download is never resumed in another encoding.
  const etag = `${encoding === null ? '' : 'W/'}"${found.target}"`;
  return unlessCached(found, etag, async () => {
    found.reader.reserve(size);
    const type = siteType ?? (await servedTypeOf(found, file, name));
    // The query of a page that stands in for a path is meant for that page.
    const isStandIn = isSiteFile(found, name) && name !== found.names.at(-1);
    if (!isStandIn && (query.filename || query.download === 'true'))
      nameAs(found, 'inline', name || `${file.cid}`);
    const small = encoding && (await site?.compressor({ cid: file.cid, size, read }, encoding));
    if (!small) return sendBytes(found, { etag, type, size }, read);
    reply.header('content-encoding', encoding).header('content-length', small.length);
    return reply.header('content-type', type).send(request.method === 'HEAD' ? undefined : small);
  });
}

/** The file at this path, or null if there is none. */
export async function fileAt(
  found: Found,
  start: CID,
  names: readonly string[],
): Promise<Entry | null> {
  try {
    const entry = await entryOf(found, (await found.walk(start, names)).target);
    return entry.type === 'file' || entry.type === 'raw' ? entry : null;
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
    throw thrown;
  }
}

export const indexOf = (found: Found): Promise<Entry | null> =>
  fileAt(found, found.target, ['index.html']);

export async function sendFolder(
  found: Found,
  folder: Directory,
  index: Entry | null,
): Promise<unknown> {
  const { blocks, names } = found;
  const redirect = redirectToSlash(found);
  if (redirect !== null) return redirect;
  if (index !== null) return sendFile(found, index, 'index.html');
  const source = sourceOf(async (cid) => {
    const block = await blocks.load(cid);
    blocks.rememberLinks(cid, block);
    return block;
  });
  const render = () => folderPage(titleOf(found), names.length > 0, childrenOf(folder, source));
  return sendPage(found, `"DirIndex-${folder.cid}"`, render);
}

export const isShare = ({ mount }: Found): boolean => mount.title !== undefined;

/** The last name of the path, or else that of the share, the site or the CID. */
function ownNameOf({ names, mount, target }: Found): string {
  const name = names.at(-1) ?? mount.title ?? mount.contentPath.split('/').at(-1) ?? '';
  return isPlainName(name) ? name : `${target}`;
}

export function sendZip(found: Found): Promise<unknown> {
  const { request, reply, target, reader, blocks } = found;
  return unlessCached(found, `W/"${target}.zip"`, async () => {
    reader.reservePipe();
    const name = ownNameOf(found);
    const archive = zipOf(target, blocks.load, reader, name);
    const body = request.method === 'HEAD' ? undefined : await startReading(archive);
    nameAs(found, 'attachment', `${name}.zip`);
    return reply.type('application/zip').send(body);
  });
}

export function sendTar(found: Found): Promise<unknown> {
  const { request, reply, target, reader, blocks } = found;
  return unlessCached(found, `W/"${target}.x-tar"`, async () => {
    reader.reservePipe();
    const archive = tarOf(target, blocks.load, reader.share);
    const body = request.method === 'HEAD' ? undefined : await startReading(archive);
    nameAs(found, 'attachment', `${isShare(found) ? ownNameOf(found) : target}.tar`);
    return reply.type(formatTypes.tar).send(body);
  });
}
