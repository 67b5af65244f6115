/** Finds the caller of an S3 request, and rate-limits failed attempts. */
import type { IncomingMessage } from 'node:http';
import { LRUCache } from 'lru-cache';
import { AgentError } from '#base/error.ts';
import { refill, type TokenBucket } from '#base/token-bucket.ts';
import { idInAccessKey } from '#base/wire/trust/s3-key.ts';
import type { ApiTokens, Caller } from '#cluster/access/api.ts';
import { S3Error } from '#files/buckets/error.ts';
import { visitorOf } from '../http/gateway/public/visitors.ts';
import type { S3Request } from './request.ts';
import { parseRequestV4 } from './signature.ts';
import { parseUrlV2 } from './signature-v2.ts';
import type { BodySigning, UnverifiedSignature } from './unverified-signature.ts';

/** The rate limit on failed attempts, per client address. */
const failures = { capacity: 30, intervalMs: 100 };

export interface Signed {
  readonly caller: Caller;
  readonly signing: BodySigning;
}

/** null if the request has no signature. */
export function parseSignature(
  request: S3Request,
  raw: IncomingMessage,
): UnverifiedSignature | null {
  const { headers, query } = request;
  if (headers.has('authorization') || query.has('X-Amz-Algorithm'))
    return parseRequestV4(request, raw.headersDistinct, Date.now());
  return query.has('AWSAccessKeyId') ? parseUrlV2(request, Date.now()) : null;
}

export type Authenticate = (
  signature: UnverifiedSignature,
  raw: IncomingMessage,
) => Promise<Signed>;

export function createAuthenticator(tokens: ApiTokens): Authenticate {
  const buckets = new LRUCache<string, TokenBucket>({ max: 10_000 });

  /** A valid signature is never refused, or whoever knows a key's id could lock its owner out. */
  function countFailure(raw: IncomingMessage): void {
    const address = visitorOf(raw.socket.remoteAddress ?? '');
    const nowMs = performance.now();
    const bucket = buckets.get(address) ?? { tokens: failures.capacity, countedMs: nowMs };
    buckets.set(address, bucket);
    refill(bucket, failures, nowMs);
    if (bucket.tokens < 1)
      throw new S3Error('SlowDown', 'too many wrong keys or signatures from this address');
    bucket.tokens -= 1;
  }

  return async (signature, raw) => {
    const id = idInAccessKey(signature.accessKeyId);
    const secret = id === null ? null : await tokens.secretOf(id);
    try {
      if (id === null || secret === null)
        throw new AgentError('unauthorized', 'this cluster has no S3 key with that access key id');
      const signing = signature.verify(secret);
      return tokens.callerOfKey(id).then((caller) => ({ caller, signing }));
    } catch (thrown) {
      countFailure(raw);
      throw thrown;
    }
  };
}
