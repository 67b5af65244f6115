/** What the recording of an agent's buckets and its test have in common. */
import { hash } from 'node:crypto';
import { assert } from '#base/assert.ts';
import {
  amzTimeOf,
  type S3Answer,
  type S3Key,
  type S3Sending,
  sendS3,
  sendUnsigned,
} from '../e2e/s3-requests.ts';

/** The limited key is for the bucket `barn` only. */
export type KeyName = 'writer' | 'reader' | 'limited' | 'revoked';
export type Caller = KeyName | 'anonymous';

export interface S3Read {
  readonly request: string;
  readonly key: Caller;
  readonly status: number;
  readonly headers: object;
  /** The SHA-256 of an object's bytes. */
  readonly sha256?: string;
  /** A JSON answer, such as a bucket's policy. */
  readonly document?: unknown;
  /** The texts of an XML answer, by the name of their element. Later releases may add names. */
  readonly elements?: Readonly<Record<string, readonly string[]>>;
}

export interface RecordedBuckets {
  readonly keys: Readonly<Record<KeyName, S3Key>>;
  readonly reads: readonly S3Read[];
  /** It has only part 2, because any part but the last would add 5 MiB to the recording. */
  readonly openUpload: {
    readonly path: string;
    readonly id: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly lastPart: string;
  };
  /** An object that a policy has made public. Recorded from release 0.6.0 on. */
  readonly publicObject?: { readonly bucket: string; readonly key: string };
}

export interface BucketClient {
  send(key: Caller, request: string, sending?: S3Sending): Promise<S3Answer>;
  /** Sends with the writer's key, and throws on a refusal. */
  must(request: string, sending?: S3Sending): Promise<S3Answer>;
  /** Returns the part of the answer that comes from stored data. */
  read(key: Caller, request: string): Promise<S3Read>;
}

const storedHeader =
  /^(etag|last-modified|cache-control|content-(type|disposition)|x-amz-(meta|checksum|mp|tagging)-.*)$/;

function elementsOf(xml: string): Record<string, string[]> {
  const elements: Record<string, string[]> = {};
  for (const [, name = '', text = ''] of xml.matchAll(/<(\w+)>([^<]+)</g))
    elements[name] = [...(elements[name] ?? []), text];
  return elements;
}

/** A signature expires, so it is dated by the agent's clock, which is `clockOffsetMs` ahead. */
export function createBucketClient(
  url: string,
  keys: RecordedBuckets['keys'],
  clockOffsetMs = 0,
): BucketClient {
  const send: BucketClient['send'] = (key, request, sending) => {
    if (key === 'anonymous') return sendUnsigned(url, request);
    const headers = { ...sending?.headers, 'x-amz-date': amzTimeOf(Date.now() + clockOffsetMs) };
    return sendS3({ url, key: keys[key] }, request, { ...sending, headers });
  };
  return {
    send,
    must: async (request, sending) => {
      const answer = await send('writer', request, sending);
      assert(answer.ok, `${request}: ${answer.text}`);
      return answer;
    },
    read: async (key, request) => {
      const answer = await send(key, request, { headers: { 'x-amz-checksum-mode': 'ENABLED' } });
      const read = { request, key, status: answer.status, headers: {} };
      if (!answer.ok) return { ...read, elements: { Code: [String(answer.json.code)] } };
      if (answer.headers['content-type']?.includes('json'))
        return { ...read, document: JSON.parse(answer.text) };
      if (answer.headers.etag === undefined) return { ...read, elements: elementsOf(answer.text) };
      const stored = Object.entries(answer.headers).filter(([name]) => storedHeader.test(name));
      return { ...read, headers: Object.fromEntries(stored), sha256: hash('sha256', answer.bytes) };
    },
  };
}
