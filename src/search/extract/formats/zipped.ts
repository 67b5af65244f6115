/** Reads a document that is a ZIP file. Its parts decide what it is, not its name. */

import { officeTypes } from '#base/system/media-type.ts';
import { addCollapsed, type TextSink, unreadable } from '../text-sink.ts';
import { htmlHandler } from './html.ts';
import { type Output, readSlides, readTextPart, relationshipsOf } from './office.ts';
import { readOpenDocument } from './open-document.ts';
import { readWorkbook } from './workbook.ts';
import { openZipParts, resolvePart, type ZipParts } from './zip-parts.ts';

const officeReaders = {
  word: { read: readTextPart, types: /word/ },
  xl: { read: readWorkbook, types: /spreadsheetml|excel/ },
  ppt: { read: readSlides, types: /presentationml|powerpoint/ },
} as const;

/** Office wraps an encrypted document in a compound file, which its older formats are too. */
function checkIsZip(bytes: Uint8Array): void {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (buffer.toString('hex', 0, 4) !== 'd0cf11e0') return;
  // Node's search for a UTF-16 string never returns if the buffer begins at an odd address.
  if (buffer.includes(Buffer.from('EncryptedPackage', 'utf16le')))
    throw unreadable('it is encrypted');
  throw unreadable('it is in the format of Office 97 to 2003');
}

/** Adds the book's title and authors, and returns the chapters that its package file lists. */
async function readPackage(parts: ZipParts, sink: TextSink): Promise<string[]> {
  const [root] = await parts.elements('META-INF/container.xml', 'rootfile');
  const name = root?.['full-path'] ?? '';
  const items = new Map<string | undefined, string>();
  const order: (string | undefined)[] = [];
  let isShown = false;
  await parts.read(name, {
    open: (element, { id, href = '', idref }) => {
      isShown = element === 'title' || element === 'creator';
      if (element === 'item') items.set(id, resolvePart(name, href));
      if (element === 'itemref') order.push(idref);
    },
    close: () => {
      isShown = false;
      sink.separate('\n');
    },
    text: (text) => isShown && addCollapsed(sink, text),
  });
  const chapters = order.flatMap((id) => items.get(id) ?? []);
  for (const chapter of chapters)
    if (!parts.has(chapter)) sink.omit(`a part is missing: ${chapter}`);
  return chapters.filter(parts.has);
}

/** Reads the chapters of an EPUB book, in reading order. */
async function readEpub(parts: ZipParts, sink: TextSink): Promise<void> {
  const listed = await readPackage(parts, sink);
  const known = new Set(listed.map((name) => name.toLowerCase()));
  const others = parts.names.filter((name) => !known.has(name.toLowerCase()));
  const chapters = new Set([...listed, ...others.filter((name) => /\.x?html?$/i.test(name))]);
  // Books without DRM list their fonts there, too.
  const encrypted = await parts.elements('META-INF/encryption.xml', 'CipherReference');
  if (encrypted.some(({ URI = '' }) => chapters.has(resolvePart('', URI))))
    throw unreadable('it is encrypted');
  // A relative link leads to another chapter, not to a file of the pin.
  const link = (target: string): unknown => target.includes(':') && sink.link(target);
  for (const chapter of chapters) {
    sink.separate('\n\n');
    await parts.read(chapter, htmlHandler({ ...sink, link }), 'html');
  }
}

/** Returns the media type that the document really has. */
export async function readZipped(
  bytes: Uint8Array,
  mediaType: string,
  output: Output,
): Promise<string> {
  const { sink } = output;
  checkIsZip(bytes);
  const parts = await openZipParts(bytes);
  const main = (await relationshipsOf(parts, '')).find(({ type }) => type === 'officeDocument');
  const folder = /^(word|xl|ppt)\//.exec(
    main?.target.toLowerCase() ?? '',
  )?.[1] as keyof typeof officeTypes;
  if (main !== undefined && folder !== undefined) {
    if (!parts.has(main.target)) throw unreadable(`it has no ${main.target}`);
    const { read, types } = officeReaders[folder];
    await read(parts, main.target, output);
    return types.test(mediaType) ? mediaType : officeTypes[folder];
  }
  let declared = '';
  await parts.read('mimetype', {
    text: (text) => {
      declared ||= /^application\/[\w.+-]{1,100}/.exec(text)?.[0] ?? '';
    },
  });
  const type = declared || mediaType;
  if (type.includes('epub')) await readEpub(parts, sink);
  else if (type.includes('opendocument'))
    await readOpenDocument(parts, type.includes('.text'), sink);
  else throw unreadable('it is a ZIP file without a document');
  return type;
}
