/** Reads the files of an upload in the multipart format of kubo and ipfs-cluster, one at a time. */

import { once } from 'node:events';
import { PassThrough, type Readable } from 'node:stream';
import { Busboy } from '@fastify/busboy';
import { AgentError, errorText } from '#base/error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import type { AddEntry } from '#content/api.ts';
import { pathInside } from '#content/ipld/tar-folder.ts';
import { attributesOfField, type Preserved } from './go-attributes.ts';

export const multipartType = 'multipart/form-data';
const folderType = 'application/x-directory';
const symlinkType = 'application/symlink';
const targetBytesMax = 4096;

export interface FormPart {
  readonly field: string;
  readonly name: string;
  readonly type: string;
  readonly content: Readable;
}

function malformed(cause: unknown): AgentError {
  if (cause instanceof AgentError) return cause;
  const why = `the multipart body is malformed or cut off: ${errorText(cause)}`;
  return new AgentError('bad-request', why, { cause });
}

/** Clients escape a file name as a query. Like kubo, this keeps one that is not escaped. */
function unescaped(name: string): string {
  try {
    return decodeURIComponent(name.replaceAll('+', ' '));
  } catch {
    return name;
  }
}

/** Each part must be read to its end before the next. */
export async function* partsOf(
  body: AsyncIterable<Uint8Array>,
  contentType: string,
): AsyncGenerator<FormPart> {
  const headers = { 'content-type': contentType };
  const parser = Busboy({ headers, preservePath: true, isPartAFile: () => true });
  const parts = new PassThrough({ objectMode: true });
  const ended = new AbortController();
  const { signal } = ended;
  let last: Readable | undefined;
  const fail = (error: Error): void => {
    last?.destroy(error);
    parts.destroy(error);
  };
  parts.on('error', () => undefined); // the loop below throws it
  parser.on('file', (field = '', content, name = '', _encoding, type) => {
    last = content.on('error', () => undefined); // its reader gets it
    parts.write({ field, name, type, content } satisfies FormPart);
  });
  parser.on('error', fail).on('finish', () => parts.end());

  async function feed(): Promise<void> {
    for await (const chunk of body) {
      if (!parser.write(chunk)) await once(parser, 'drain', { signal });
      // The parser would buffer any number of small files.
      if (parts.writableNeedDrain) await once(parts, 'drain', { signal });
    }
    parser.end();
  }

  feed().catch(fail);
  try {
    yield* parts;
  } finally {
    ended.abort();
  }
}

async function* checked(content: Readable): AsyncGenerator<Uint8Array> {
  try {
    yield* swept(content);
  } catch (thrown) {
    throw malformed(thrown);
  }
}

/** Buffers a small part. Throws `too-large`. */
export async function partBytesOf(
  content: AsyncIterable<Uint8Array> | null,
  bytesMax: number,
  what: string,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of content ?? []) {
    length += chunk.length;
    if (length > bytesMax) throw new AgentError('too-large', `${what} has over ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** A file without a name has the path ''. Each file must be read to its end before the next. */
export async function* filesOf(
  body: Readable,
  contentType: string,
  preserved?: Preserved,
): AsyncGenerator<AddEntry> {
  let isEmpty = true;
  try {
    for await (const { field, name, type, content } of partsOf(body, contentType)) {
      isEmpty = false;
      const path = pathInside(unescaped(name).replace(/^\/+/, ''), 'file name') ?? '';
      const attributes = preserved && attributesOfField(field, preserved);
      const entry = { path, ...(attributes && { attributes }) };
      if (type.startsWith('multipart/'))
        throw new AgentError('bad-request', 'a nested multipart is not read; send each path');
      if (type === folderType) {
        content.resume();
        yield { ...entry, content: null };
      } else if (type === symlinkType) {
        const target = String(await partBytesOf(content, targetBytesMax, 'a symbolic link'));
        yield { ...entry, content: null, link: { type: 'symbolic', target } };
      } else yield { ...entry, content: checked(content) };
    }
  } catch (thrown) {
    throw malformed(thrown);
  }
  if (isEmpty) throw new AgentError('bad-request', 'the request has no file');
}
