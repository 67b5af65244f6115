/** Streams the parts of a zipped document, within a limit on what they unpack to in all. */

import { posix } from 'node:path';
import { unescape as decodePercents } from 'node:querystring';
import { buffer } from 'node:stream/consumers';
import { type Entry, fromBufferPromise } from 'yauzl';
import { charsetOf } from '#base/charset.ts';
import { AgentError } from '#base/error.ts';
import { unpackedBytesMax, zipEntriesMax } from '../limits.ts';
import { unreadable } from '../text-sink.ts';
import { type Attributes, createMarkupReader, type MarkupHandler } from './markup.ts';

export interface ZipParts {
  /** In the order of their names, with numbers by value. */
  readonly names: readonly string[];
  /** Names are compared without regard to case, unless two differ only in that. */
  has(name: string): boolean;
  /** Empty if there is no such part. */
  bytes(name: string): Promise<Uint8Array>;
  /** Does nothing if there is no such part. */
  read(name: string, handler: MarkupHandler, syntax?: 'html' | 'xml'): Promise<void>;
  /** The attributes of each such element in a part. */
  elements(name: string, element: string): Promise<Attributes[]>;
}

/** The name of the part that a reference in the part `from` leads to. */
export const resolvePart = (from: string, reference: string): string =>
  posix.resolve('/', posix.dirname(from), decodePercents(reference)).slice(1);

export async function openZipParts(bytes: Uint8Array): Promise<ZipParts> {
  const zip = await fromBufferPromise(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  if (zip.entryCount > zipEntriesMax)
    throw unreadable(`it has ${zip.entryCount} parts; the limit is ${zipEntriesMax}`);
  const entries = new Map<string, Entry>();
  for await (const entry of zip.eachEntry()) {
    // Many programs write names in UTF-8 without saying so.
    entries.set(entry.fileNameRaw.toString().replaceAll('\\', '/'), entry);
  }
  const inLowerCase = new Map([...entries].map(([name, entry]) => [name.toLowerCase(), entry]));
  const entryOf = (name: string): Entry | undefined =>
    entries.get(name) ?? inLowerCase.get(name.toLowerCase());
  let unpackedBytes = 0;

  async function* chunksOf(name: string): AsyncGenerator<Buffer> {
    const entry = entryOf(name);
    if (entry === undefined) return;
    if (entry.isEncrypted()) throw unreadable('it is encrypted');
    // The stream fails as soon as a part is larger than its entry says.
    unpackedBytes += entry.uncompressedSize;
    if (unpackedBytes > unpackedBytesMax)
      throw new AgentError('too-large', `it unpacks to over ${unpackedBytesMax} bytes`);
    yield* await zip.openReadStreamPromise(entry);
  }

  const read: ZipParts['read'] = async (name, handler, syntax = 'xml') => {
    const reader = createMarkupReader(syntax, handler);
    let decoder: InstanceType<typeof TextDecoder> | null = null;
    for await (const chunk of chunksOf(name)) {
      decoder ??= new TextDecoder(charsetOf(chunk, syntax));
      reader.write(decoder.decode(chunk, { stream: true }));
    }
    reader.end();
  };

  return {
    names: [...entries.keys()].sort(new Intl.Collator('en', { numeric: true }).compare),
    has: (name) => entryOf(name) !== undefined,
    bytes: (name) => buffer(chunksOf(name)),
    read,
    elements: async (name, element) => {
      const found: Attributes[] = [];
      await read(name, { open: (tag, attributes) => tag === element && found.push(attributes) });
      return found;
    },
  };
}
