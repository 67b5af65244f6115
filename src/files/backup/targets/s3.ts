/** A target in an S3 bucket. Transient failures are retried, and an interrupted read resumes. */
import { createHash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { pagesOf } from '#base/system/pages.ts';
import { childrenNamed, type XmlElement } from '#base/wire/encoding/xml.ts';
import type { Span } from '#content/api.ts';
import { withRetries } from '../retry.ts';
import { ArchivedError, type Removal, type Target, type TargetFile, type Throttle } from './api.ts';
import { childText, documentOf, errorOf, refusalOf, TransientError } from './s3-answers.ts';
import { createS3Requests, type Env, type S3Request } from './s3-requests.ts';

/** Until the server has answered, if only with a 503, its address may be wrong. */
const unansweredTriesMax = 3;

/** Amazon's, Alibaba's and Tencent's. `GLACIER_IR` is read like any other class. */
const archiveClass = /^(GLACIER|(DEEP_?)?(COLD)?ARCHIVE)$/i;

function parseS3Url(url: string): { readonly bucket: string; readonly prefix: string } {
  const [bucket = '', ...names] = url.slice('s3://'.length).split('/');
  const isPlain = names.every((name) => name !== '.' && name !== '..');
  // Wider than Amazon's rule: Backblaze allows capitals, and Google underscores and longer names.
  if (/^[\w-][\w.-]{0,254}$/.test(bucket) && isPlain)
    return { bucket, prefix: names.flatMap((name) => (name === '' ? [] : `${name}/`)).join('') };
  // The URL is not repeated, because it may hold a password.
  throw new AgentError(
    'bad-request',
    'an S3 target is s3://BUCKET/PREFIX, without a login; the server goes into AWS_ENDPOINT_URL',
  );
}

function fileOf(item: XmlElement, prefix: string): TargetFile {
  const writtenAtMs = Date.parse(childText(item, 'LastModified') ?? '');
  return {
    path: (childText(item, 'Key') ?? '').slice(prefix.length),
    bytes: Number(childText(item, 'Size')),
    ...(writtenAtMs > 0 && { writtenAtMs }),
    ...(archiveClass.test(childText(item, 'StorageClass') ?? '') && { isArchived: true }),
  };
}

const isMissing = (thrown: unknown): boolean =>
  thrown instanceof AgentError && thrown.code === 'not-found';

export function createS3Target(
  url: string,
  env: Env,
  throttle: Throttle,
  pause: (ms: Ms) => Promise<unknown> = wait,
): Target {
  const { bucket, prefix } = parseS3Url(url);
  const shown = `s3://${bucket}/${prefix}`.slice(0, -1);
  const requests = createS3Requests(bucket, env, shown);
  let hasAnswered = false;
  let isClosed = false;

  function shouldRetry(cause: unknown, failures: number): boolean {
    if (isClosed || cause instanceof ArchivedError) return false;
    if (cause instanceof AgentError && cause.code !== 'unavailable') return false;
    if (cause instanceof TransientError) hasAnswered = true;
    return hasAnswered || failures < unansweredTriesMax;
  }

  /** Retries `attempt`, and names the target in a final network error. */
  async function* resuming<T>(
    attempt: () => AsyncIterable<T> | Iterable<Promise<T>>,
  ): AsyncGenerator<T> {
    try {
      for await (const item of withRetries(attempt, { shouldRetry, pause })) {
        hasAnswered = true;
        yield item;
      }
    } catch (cause) {
      if (cause instanceof AgentError) throw cause;
      const why = errorText(cause instanceof AggregateError ? cause.errors[0] : cause);
      const text = `the target ${shown} can't be reached at ${requests.origin}: ${why}`;
      throw new AgentError('unavailable', text, { cause });
    }
  }

  async function retrying<T extends object>(work: () => Promise<T>): Promise<T> {
    const [result] = await Array.fromAsync(resuming(() => [work()]));
    return present(result, 'the result of a request');
  }

  /** Sends a write or a delete, and resolves with the headers of the answer. */
  async function change(request: S3Request): Promise<Readonly<Record<string, unknown>>> {
    const { statusCode, headers, body } = await requests.send(request);
    const xml = await body.text();
    // An error counts even if its document is cut off, and so can't be parsed.
    if (/<Error[ >]/.test(xml)) throw errorOf(refusalOf(statusCode, xml), shown);
    return headers;
  }

  async function page(after: string | null): Promise<{ files: TargetFile[]; next: string | null }> {
    const query = { 'list-type': '2', prefix, ...(after && { 'continuation-token': after }) };
    const xml = await (await requests.send({ method: 'GET', key: '', query })).body.text();
    const listing = documentOf(xml);
    // A listing that is cut off must not pass for a short one.
    if (listing?.name !== 'ListBucketResult')
      throw new AgentError('unavailable', `${requests.origin} gives no S3 listing of ${shown}`);
    const files = childrenNamed(listing, 'Contents').map((item) => fileOf(item, prefix));
    const isTruncated = childText(listing, 'IsTruncated')?.trim().toLowerCase();
    const token = childText(listing, 'NextContinuationToken') || null;
    const next = isTruncated === 'false' ? null : token;
    if (next === null ? isTruncated === 'true' : next === after)
      throw new AgentError(
        'bad-request',
        `${requests.origin} lists only a part of ${shown}; the server must support ListObjectsV2`,
      );
    return {
      // Some tools mark a folder with an empty object.
      files: files.filter(({ path }) => path !== '' && !path.endsWith('/')),
      next,
    };
  }

  async function* getOnce(path: string, start: number, end: number): AsyncGenerator<Uint8Array> {
    const isWhole = start === 0 && end === Infinity;
    const headers: Record<string, string> = isWhole
      ? {}
      : { range: `bytes=${start}-${end === Infinity ? '' : end - 1}` };
    const { statusCode, body } = await requests.send({
      method: 'GET',
      key: prefix + path,
      headers,
    });
    hasAnswered = true;
    if (statusCode === 206 || (statusCode === 200 && start === 0)) return yield* body;
    await body.dump();
    if (statusCode !== 416)
      throw new AgentError('bad-request', `the target ${shown} does not serve parts of files`);
  }

  async function* get(path: string, span?: Span): AsyncGenerator<Uint8Array> {
    const end = span ? span.offset + span.length : Infinity;
    let at = span?.offset ?? 0;
    try {
      for await (const chunk of resuming(() => (at < end ? getOnce(path, at, end) : []))) {
        at += chunk.length;
        yield chunk;
      }
    } catch (cause) {
      throw isMissing(cause) ? new AgentError('not-found', `${path} is missing`, { cause }) : cause;
    }
  }

  async function remove(path: string): Promise<Removal> {
    try {
      const headers = await retrying(() => change({ method: 'DELETE', key: prefix + path }));
      return { isOnlyHidden: headers['x-amz-delete-marker'] === 'true' };
    } catch (thrown) {
      // Some servers answer so when a delete is repeated.
      if (isMissing(thrown)) return { isOnlyHidden: false };
      throw thrown;
    }
  }

  return {
    shown,
    async *list() {
      for await (const { files } of pagesOf((after) => retrying(() => page(after)))) yield* files;
    },
    get,
    async put(path, open) {
      const md5 = createHash('md5');
      let bytes = 0;
      for await (const chunk of open()) {
        md5.update(chunk);
        bytes += chunk.length;
      }
      const headers = { 'content-length': String(bytes), 'content-md5': md5.digest('base64') };
      await retrying(() =>
        change({ method: 'PUT', key: prefix + path, headers, body: throttle(open()) }),
      );
    },
    remove,
    freeBytes: async () => null,
    close: () => {
      isClosed = true;
      return requests.close();
    },
  };
}
