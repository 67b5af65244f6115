/**
 * Signs and sends requests to an S3 bucket. The credentials come only from the environment, so that
 * they appear in no process list.
 */
import { createHash, createHmac } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { Readable } from 'node:stream';
import { SignatureV4 } from '@smithy/signature-v4';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createHttpClient, type HttpRequest, type HttpResponse } from '#base/system/http-client.ts';
import { ArchivedError } from './api.ts';
import { errorOf, refusalOf, TransientError, wantsBucketInHost } from './s3-answers.ts';

export type Env = Readonly<Record<string, string | undefined>>;

/** The variables that are read, as the AWS command reads them. */
export const s3Variables = [
  'AWS_ACCESS_KEY_ID',
  'AWS_SECRET_ACCESS_KEY',
  'AWS_SESSION_TOKEN',
  'AWS_REGION',
  'AWS_DEFAULT_REGION',
  'AWS_ENDPOINT_URL',
  'AWS_ENDPOINT_URL_S3',
] as const;

const silenceMsMax: Ms = 120_000;

export interface S3Request {
  readonly method: HttpRequest['method'];
  /** Empty for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: AsyncIterable<Uint8Array>;
}

export interface S3Requests {
  readonly origin: string;
  /** Throws unless the status is 2xx or 416. */
  send(request: S3Request): Promise<HttpResponse>;
  close(): Promise<void>;
}

type SourceData = string | ArrayBuffer | ArrayBufferView;

function binary(data: SourceData): string | Uint8Array {
  if (typeof data === 'string') return data;
  if (!ArrayBuffer.isView(data)) return new Uint8Array(data);
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

/** The hash as the signer wants it. */
class Sha256 {
  readonly #hash: ReturnType<typeof createHash | typeof createHmac>;

  constructor(secret?: SourceData) {
    this.#hash = secret === undefined ? createHash('sha256') : createHmac('sha256', binary(secret));
  }

  update(data: SourceData): void {
    this.#hash.update(binary(data));
  }

  async digest(): Promise<Uint8Array> {
    return this.#hash.digest();
  }
}

const escaped = (text: string): string =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    (letter) => `%${letter.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** null if that gives no host name, or one that a wildcard certificate does not cover. */
function withBucketInHost(bucket: string, { protocol, host, pathname }: URL): URL | null {
  if (!/^[a-z0-9-]+$/.test(bucket)) return null;
  return URL.parse(`${protocol}//${bucket}.${host}${pathname.replace(/\/$/, '')}/`);
}

/** The bucket's URL, and the one for a server that refuses a bucket in the path. */
function bucketUrlsOf(
  bucket: string,
  region: string,
  env: Env,
): { first: URL; inHost: URL | null } {
  const endpoint = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL;
  const url = URL.parse(endpoint || `https://s3.${region}.amazonaws.com`);
  // The value is not repeated, because it may hold a password.
  if (url === null || !/^https?:$/.test(url.protocol) || url.username || url.password || url.search)
    throw new AgentError(
      'bad-request',
      'AWS_ENDPOINT_URL takes a URL without a login, such as https://s3.example.org',
    );
  const inPath = new URL(`${url.pathname.replace(/\/$/, '')}/${bucket}/`, url);
  const inHost = withBucketInHost(bucket, url);
  return { first: endpoint ? inPath : (inHost ?? inPath), inHost };
}

function credentialsOf(env: Env, shown: string) {
  const accessKeyId = env.AWS_ACCESS_KEY_ID?.trim();
  const secretAccessKey = env.AWS_SECRET_ACCESS_KEY?.trim();
  const sessionToken = env.AWS_SESSION_TOKEN?.trim();
  if (accessKeyId && secretAccessKey)
    return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  throw new AgentError(
    'bad-request',
    `${shown} needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and for a server ` +
      "other than Amazon's AWS_ENDPOINT_URL and AWS_REGION",
  );
}

export function createS3Requests(bucket: string, env: Env, shown: string): S3Requests {
  const credentials = credentialsOf(env, shown);
  const region = env.AWS_REGION || env.AWS_DEFAULT_REGION || 'us-east-1';
  if (!/^[\w-]+$/.test(region))
    throw new AgentError(
      'bad-request',
      `AWS_REGION: got '${region}'. It takes a name such as eu-west-1`,
    );
  const { first, inHost } = bucketUrlsOf(bucket, region, env);
  let current = first;
  const signer = new SignatureV4({
    credentials,
    region,
    service: 's3',
    sha256: Sha256,
    uriEscapePath: false,
  });
  const http = createHttpClient({ silenceMsMax, env });
  const closed = new AbortController();
  setMaxListeners(0, closed.signal);

  async function send({
    method,
    key,
    query = {},
    headers,
    body,
  }: S3Request): Promise<HttpResponse> {
    const base = current;
    const below = `${base.pathname}${key.split('/').map(escaped).join('/')}`;
    const path = below.replace(/(?<=.)\/$/, '');
    const signed = await signer.sign({
      method,
      protocol: base.protocol,
      hostname: base.hostname,
      path,
      query: { ...query },
      // Content-MD5 protects the body. Some servers refuse the newer checksum trailers.
      headers: { ...headers, host: base.host, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' },
    });
    const pairs = Object.entries(query).map(([name, value]) => `${name}=${escaped(value)}`);
    const url = `${base.origin}${path}${pairs.length === 0 ? '' : `?${pairs.join('&')}`}`;
    const response = await http.request(url, {
      method,
      headers: signed.headers,
      body: body ? Readable.from(body, { objectMode: false }) : null,
      signal: closed.signal,
    });
    const status = response.statusCode;
    if (status < 300 || status === 416) return response;
    const refusal = refusalOf(status, await response.body.text());
    if (refusal.code === 'InvalidObjectState')
      throw new ArchivedError(
        `s3://${bucket}/${key} is archived; have the provider restore it, and exempt ${shown} ` +
          'from lifecycle rules that archive files',
      );
    const error = errorOf(refusal, `${shown} at ${base.origin}`);
    if (inHost === null || base === inHost || !wantsBucketInHost(refusal)) throw error;
    current = inHost;
    throw new TransientError(error.message);
  }

  return {
    get origin() {
      return current.origin;
    },
    send,
    close: () => {
      closed.abort();
      return http.close();
    },
  };
}
