/** Reads and adds content for the MCP tools, in pieces that fit into a message. */

import { isUtf8 } from 'node:buffer';
import { AgentError, asAgentError } from '#base/error.ts';
import type { Client, InputOf } from '../client/index.ts';

/** JSON may need six characters for a byte. */
export const readBytesMax = 16_384;
const entriesMax = 200;

export interface ContentPlace {
  readonly cid: string;
  readonly path: string;
  readonly offset: number;
  readonly length: number;
  /** The bytes are wanted, even if text has been extracted from them. */
  readonly raw: boolean;
}

/** The longest start of the bytes that is UTF-8 text, if at most one character is cut off. */
function textIn(bytes: Buffer, isEnd: boolean): Buffer | null {
  const starts = (isEnd ? [0] : [0, 1, 2, 3]).map((cut) => bytes.subarray(0, bytes.length - cut));
  return bytes.includes(0)
    ? null
    : (starts.find((start) => start.length > 0 && isUtf8(start)) ?? null);
}

/** null if the file can be read as it is, or this node has no text of it. */
async function extractedOf(
  client: Client,
  place: Omit<ContentPlace, 'raw'>,
): Promise<object | null> {
  try {
    const { isPlain, characters, text, nextOffset } = await client.getExtractedText(place);
    return isPlain ? null : { extracted: true, characters, text, nextOffset };
  } catch (thrown) {
    // Other failures pass, and an offset into the text must not be taken for one into the bytes.
    if (['not-found', 'forbidden'].includes(asAgentError(thrown).code)) return null;
    throw thrown;
  }
}

export async function getContent(client: Client, place: ContentPlace): Promise<object> {
  const { cid, path, offset, length } = place;
  const asked = { cid, path: path.split('/').filter(Boolean).join('/') };
  // The listing has the CID that a name stood for, so the reads below get the same version.
  const { items, ...at } = await (await client.getContentPath({ ...asked, list: true })).json();
  const [file] = items;
  const nextAfter = (end: number, total: number): number | null => (end < total ? end : null);
  if (items.length !== 1 || file?.path !== '' || file.type !== 'file') {
    const entries = items.slice(offset, offset + entriesMax);
    const nextOffset = nextAfter(offset + entries.length, items.length);
    return {
      type: 'directory',
      entries: entries.map(({ path, type, bytes }) => ({ path, type, bytes })),
      nextOffset,
    };
  }
  const about = { type: 'file', bytes: file.bytes, offset };
  const extracted = place.raw ? null : await extractedOf(client, { ...at, offset, length });
  if (extracted !== null) return { ...about, ...extracted };
  if (offset >= file.bytes) return { ...about, text: '', nextOffset: null };
  const headers = { range: `bytes=${offset}-${offset + length - 1}` };
  const answer = await client.getContentPath(at, { headers }).catch((thrown: unknown) => {
    // A token for one name can't read by CID.
    if (asAgentError(thrown).code !== 'forbidden') throw thrown;
    return client.getContentPath(asked, { headers });
  });
  const bytes = Buffer.from(await answer.bytes());
  const text = textIn(bytes, offset + bytes.length >= file.bytes);
  const content = text === null ? { base64: bytes.toString('base64') } : { text: text.toString() };
  return {
    ...about,
    ...content,
    nextOffset: nextAfter(offset + (text ?? bytes).length, file.bytes),
  };
}

export async function listFiles(client: Client, query: InputOf<'listFiles'>): Promise<object> {
  const descending = query.sort !== 'name';
  const { pins, next, total, bytes } = await client.listFiles({ ...query, descending, tree: true });
  const entries = pins.map(({ isName, given: _, ...pin }) => ({
    ...pin,
    name: isName ? `@${pin.name}` : pin.name,
  }));
  return { entries, next, total, bytes };
}

export interface NewContent {
  readonly name: string;
  readonly text?: string | undefined;
  readonly base64?: string | undefined;
  readonly min?: number | undefined;
  readonly max?: number | undefined;
}

export function addInlineContent(
  client: Client,
  { text, base64, ...query }: NewContent,
): Promise<object> {
  if ((text === undefined) === (base64 === undefined))
    throw new AgentError('bad-request', 'give either text or base64');
  return client.addContent({ ...query, body: text ?? Buffer.from(base64 ?? '', 'base64') });
}
