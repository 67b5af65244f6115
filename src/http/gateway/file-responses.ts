/** The responses for UnixFS: a file, a folder's index or listing, or a tar archive. */
import type { CID } from 'multiformats/cid';
import { AgentError } from '../../base/error.ts';
import type { Span } from '../../content/api.ts';
import { fileBytes, sizeOf } from '../../content/formats/file-bytes.ts';
import { childrenOf, type Directory, sourceOf } from '../../content/formats/folder-entries.ts';
import { type Entry, loadEntry } from '../../content/formats/resolve-path.ts';
import { collected, givingBack, sendBytes, started } from '../server/byte-range.ts';
import { fileTypeOf, headBytes } from './file-type.ts';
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
import { linkTargetOf, tarOf } from './tar-archive.ts';

export const entryOf = ({ blocks }: Found, cid: CID): Promise<Entry> => loadEntry(cid, blocks.load);

export function bytesOf(found: Found, file: Entry, span?: Span): AsyncIterable<Uint8Array> {
  const { offset: start, length } = span ?? { offset: 0, length: sizeOf(file) };
  const load = (cid: CID): Promise<Entry> => entryOf(found, cid);
  return fileBytes(file, { start, end: start + length }, load, found.reader.share);
}

export const typeOf = (found: Found, file: Entry, name: string): Promise<string> =>
  fileTypeOf(name, () => collected(bytesOf(found, file, { offset: 0, length: headBytes })));

/** A symbolic link is not followed. Its target is the response. */
export function sendFile(found: Found, file: Entry, name: string): Promise<unknown> {
  const { filename, download } = found.query;
  const etag = `"${found.target}"`;
  const link = linkTargetOf(file);
  const size = link?.length ?? sizeOf(file);
  async function* linkBytes({ offset, length }: Span = { offset: 0, length: size }) {
    if (link !== null) yield link.subarray(offset, offset + length);
  }
  return unlessCached(found, etag, async () => {
    found.reader.reserve(size);
    const type = link === null ? await typeOf(found, file, filename || name) : 'inode/symlink';
    if (filename || download === 'true') nameAs(found, 'inline', name || `${file.cid}`);
    const read = link === null ? (span?: Span) => bytesOf(found, file, span) : linkBytes;
    return sendBytes(found, { etag, type, size }, read, givingBack(found.reader.signal));
  });
}

/** The file at this path, or null if there is none. */
export async function fileAt(found: Found, start: CID, names: readonly string[]) {
  try {
    const entry = await entryOf(found, (await found.walk(start, names)).target);
    return entry.type === 'file' || entry.type === 'raw' ? entry : null;
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
    throw thrown;
  }
}

export async function sendFolder(found: Found, folder: Directory): Promise<unknown> {
  const { blocks, names } = found;
  const redirect = redirectToSlash(found);
  if (redirect !== null) return redirect;
  const index = await fileAt(found, found.target, ['index.html']);
  if (index !== null) return sendFile(found, index, 'index.html');
  const source = sourceOf(async (cid) => {
    const block = await blocks.load(cid);
    blocks.rememberLinks(cid, block);
    return block;
  });
  const render = () => folderPage(titleOf(found), names.length > 0, childrenOf(folder, source));
  return sendPage(found, `"DirIndex-${folder.cid}"`, render);
}

export function sendTar(found: Found): Promise<unknown> {
  const { request, reply, target, reader, blocks } = found;
  return unlessCached(found, `W/"${target}.x-tar"`, async () => {
    reader.reserve(Infinity);
    const archive = tarOf(target, blocks.load, reader.share);
    const body = request.method === 'HEAD' ? undefined : await started(archive);
    nameAs(found, 'attachment', `${target}.tar`);
    return reply.type(formatTypes.tar).send(body);
  });
}
