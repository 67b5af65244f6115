/** Reads a document that is a ZIP file. Its parts decide what it is, not its name. */
import { officeTypes } from '../media-type.ts';
import { type TextSink, unreadable } from '../text-sink.ts';
import { readEpub } from './epub.ts';
import { readSlides, readTextPart, relationshipsOf } from './office.ts';
import { readOpenDocument } from './open-document.ts';
import { readWorkbook } from './workbook.ts';
import { openZipParts } from './zip-parts.ts';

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

/** Returns the media type that the document really has. */
export async function readZipped(
  bytes: Uint8Array,
  mediaType: string,
  sink: TextSink,
): Promise<string> {
  checkIsZip(bytes);
  const parts = await openZipParts(bytes);
  const main = (await relationshipsOf(parts, '')).find(({ type }) => type === 'officeDocument');
  const folder = /^(word|xl|ppt)\//.exec(main?.target ?? '')?.[1] as keyof typeof officeTypes;
  if (main !== undefined && folder !== undefined) {
    if (!parts.has(main.target)) throw unreadable(`it has no ${main.target}`);
    const { read, types } = officeReaders[folder];
    await read(parts, main.target, sink);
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
