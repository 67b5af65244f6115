/**
 * Signs and sends requests to an S3 bucket, and explains their failures. The credentials come only
 * from the environment, so that they appear in no process list.
 */
import { createHash, createHmac } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { Readable } from 'node:stream';
import { SignatureV4 } from '@smithy/signature-v4';
import type { Ms } from '../../base/brand.ts';
import { AgentError, type ErrorCode } from '../../base/error.ts';
import { createHttpClient, type HttpRequest, type HttpResponse } from '../../system/http-client.ts';
import { ArchivedError } from './api.ts';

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

const entities: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

/** The text of the first element with this name, or null. */
export function xmlText(xml: string, name: string): string | null {
  const [, text] = new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml) ?? [];
  const decoded = text?.replace(/&(#x?)?(\w+);/g, (all, kind: string | undefined, word: string) =>
    kind
      ? String.fromCodePoint(Number.parseInt(word, kind === '#' ? 10 : 16))
      : (entities[word] ?? all),
  );
  return decoded ?? null;
}

function codeOf(status: number, code: string, message: string): ErrorCode {
  if (status === 507 || /quota|StorageFull/i.test(`${code} ${message}`)) return 'disk-full';
  if (code === 'NoSuchKey') return 'not-found';
  if (status >= 500 || status === 429 || ['RequestTimeout', 'BadDigest'].includes(code))
    return 'unavailable';
  return status === 401 || status === 403 ? 'forbidden' : 'bad-request';
}

function adviceOn(status: number, code: string, failure: ErrorCode): string {
  if (failure === 'disk-full') return '; it is full';
  if (code === 'NoSuchBucket') return '; create the bucket first';
  if (status < 400 || code === 'AuthorizationHeaderMalformed') return '; check AWS_REGION';
  if (failure !== 'forbidden' || code === 'RequestTimeTooSkewed') return '';
  return '; check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and the rights of that key';
}

/** A server other than Amazon's has the bucket in the path. So has a bucket with dots, for TLS. */
function bucketUrlOf(bucket: string, region: string, env: Env): URL {
  const endpoint = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL;
  if (!endpoint && !bucket.includes('.'))
    return new URL(`https://${bucket}.s3.${region}.amazonaws.com/`);
  const url = URL.parse(endpoint || `https://s3.${region}.amazonaws.com`);
  // The value is not repeated, because it may hold a password.
  if (url === null || !/^https?:$/.test(url.protocol) || url.username || url.password || url.search)
    throw new AgentError(
      'bad-request',
      'AWS_ENDPOINT_URL takes a URL without a login, such as https://s3.example.org',
    );
  return new URL(`${url.pathname.replace(/\/$/, '')}/${bucket}/`, url);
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
  const base = bucketUrlOf(bucket, region, env);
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
    const xml = await response.body.text();
    const code = xmlText(xml, 'Code') ?? '';
    if (code === 'InvalidObjectState')
      throw new ArchivedError(
        `s3://${bucket}/${key} is archived; have the provider restore it, and exempt ${shown} ` +
          'from lifecycle rules that archive files',
      );
    const message = (xmlText(xml, 'Message') ?? '').slice(0, 300).replace(/\.$/, '');
    const failure = codeOf(status, code, message);
    const answer = [status, code, message && `(${message})`].filter(Boolean).join(' ');
    const text = `the target ${shown} at ${base.origin} answers ${answer}`;
    throw new AgentError(failure, text + adviceOn(status, code, failure));
  }

  return {
    origin: base.origin,
    send,
    close: () => {
      closed.abort();
      return http.close();
    },
  };
}
