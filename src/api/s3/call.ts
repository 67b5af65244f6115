/** What the handler of an S3 operation gets, and what it answers. */

import type { Caller } from '#cluster/access/api.ts';
import type { Span } from '#content/api.ts';
import type { ListedObject } from '#content/ipld/objects/stored-object.ts';
import type { Buckets } from '#files/buckets/buckets.ts';
import type { Payload } from './payload.ts';
import type { S3Request } from './request.ts';
import { type XmlFields, xmlDocument } from './xml-writer.ts';

export interface Call extends S3Request {
  readonly caller: Caller;
  readonly buckets: Buckets;
  readonly payload: Payload;
  /** The domain of this node's public gateway. */
  readonly gatewayDomain: string | null;
  /** Aborted when the client of a write has left. */
  readonly signal: AbortSignal;
  /** The keys that the audit log names besides the path. */
  readonly subjects: string[];
  /** Reads a part of a file, within the budget of all downloads. */
  read(cid: string, span: Span): AsyncIterable<Uint8Array>;
}

export interface Answer {
  /** @default 200 */
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | AsyncIterable<Uint8Array> | undefined;
}

export type Handler = (call: Call) => Promise<Answer>;

export const noContent: Answer = { status: 204 };

export const xmlAnswer = (root: string, fields: XmlFields | string): Answer => ({
  headers: { 'content-type': 'application/xml' },
  body: Buffer.from(xmlDocument(root, fields)),
});

/** The cluster has no accounts, so everything has this owner. */
export const owner: XmlFields = { ID: 'bellwether', DisplayName: 'bellwether' };

export const quoted = (etag: string): string => `"${etag}"`;

/**
 * A file without an mtime gets a time in the year 2000 that follows from its ETag. So the time
 * changes with the content, and tools that compare only size and time notice that. Listings
 * have whole seconds like `Last-Modified`, because tools compare the two.
 */
export function dateOf({ modifiedAtMs, etag }: Pick<ListedObject, 'modifiedAtMs' | 'etag'>): Date {
  if (modifiedAtMs !== null) return new Date(modifiedAtMs - (modifiedAtMs % 1000));
  const seconds = Number.parseInt(etag.slice(0, 6), 16);
  return new Date(Date.UTC(2000, 0, 1, 0, 0, seconds));
}
