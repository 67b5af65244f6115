/** Signs and sends one S3 request exactly as it is given, and reports a failure as an answer. */
import { createHmac, createSecretKey, hash, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { request as httpRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { Answer } from './requests.ts';

export interface S3Key {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export interface S3Target {
  readonly url: string;
  readonly key: S3Key;
  /** @default us-east-1 */
  readonly region?: string;
}

type Headers = Readonly<Record<string, string>>;

export interface S3Sending {
  /** A function gets the signer of chunks. */
  readonly body?: Uint8Array | string | ((sign: SignNext) => Uint8Array) | undefined;
  /** They are signed. `x-amz-content-sha256` is the body's hash unless it is given. */
  readonly headers?: Headers;
  /** They are added after signing. */
  readonly unsigned?: Headers;
  /** @default 90 s */
  readonly deadlineMs?: number;
}

export interface S3Answer extends Answer {
  readonly headers: IncomingHttpHeaders;
}

/** Signs the next chunk, or the trailers, in the chain of a request. */
export type SignNext = (kind: 'PAYLOAD' | 'TRAILER', bytes: Uint8Array | string) => string;

const sha256 = (bytes: Uint8Array | string): string => hash('sha256', bytes, 'hex');
const hmac = (key: Buffer | KeyObject, text: string): Buffer =>
  createHmac('sha256', key).update(text).digest();
const signingKeys = new Map<string, KeyObject>();

export const amzTimeOf = (wallMs: number): string =>
  new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, '');

/** `request` is a method and a path whose escapes are those that AWS signs. */
export function signS3(
  { url, key, region = 'us-east-1' }: S3Target,
  request: string,
  given: Headers,
) {
  const [method, path = '', query = ''] = request.split(/[ ?]/);
  const all: Headers = { host: new URL(url).host, 'x-amz-date': amzTimeOf(Date.now()), ...given };
  const time = all['x-amz-date'] ?? '';
  const scope = `${time.slice(0, 8)}/${region}/s3/aws4_request`;
  const id = `${key.secretAccessKey} ${scope}`;
  const signingKey =
    signingKeys.get(id) ??
    createSecretKey(
      scope.split('/').reduce<Buffer>(hmac, Buffer.from(`AWS4${key.secretAccessKey}`)),
    );
  signingKeys.set(id, signingKey);
  const sign = (kind: string, ...lines: string[]): string =>
    hmac(signingKey, [`AWS4-HMAC-SHA256${kind}`, time, scope, ...lines].join('\n')).toString('hex');
  const names = Object.keys(all).sort();
  const fields = query.split('&').flatMap((pair) => (/^$|=/.test(pair) ? pair || [] : `${pair}=`));
  const lines = names.map((name) => `${name}:${all[name]}\n`).join('');
  const canonical = [method, path, fields.sort().join('&'), lines, names.join(';')];
  const text = [...canonical, all['x-amz-content-sha256']].join('\n');
  let previous = sign('', sha256(Buffer.from(text, 'latin1')));
  const credential = `Credential=${key.accessKeyId}/${scope}`;
  const authorization = `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=${names.join(';')}, Signature=${previous}`;
  const signNext: SignNext = (kind, bytes) => {
    previous = sign(
      `-${kind}`,
      previous,
      ...(kind === 'PAYLOAD' ? [sha256('')] : []),
      sha256(bytes),
    );
    return previous;
  };
  return { headers: { ...all, authorization }, signNext };
}

/** The texts of all elements with this name. */
export const xmlTexts = ({ text }: Pick<Answer, 'text'>, name: string): string[] =>
  [...text.matchAll(new RegExp(`<${name}>([^<]*)<`, 'g'))].map(([, inner = '']) =>
    inner.replaceAll('&quot;', '"'),
  );

/** `json.code` is the code of an error. */
export async function sendS3(
  target: S3Target,
  request: string,
  { body: given = '', headers: own, unsigned, deadlineMs = 90_000 }: S3Sending = {},
): Promise<S3Answer> {
  const payload = typeof given === 'function' ? '' : sha256(given);
  const signed = signS3(target, request, { 'x-amz-content-sha256': payload, ...own });
  const body = Buffer.from(typeof given === 'function' ? given(signed.signNext) : given);
  const headers = { ...signed.headers, 'content-length': `${body.length}`, ...unsigned };
  return sendUnsigned(target.url, request, { body, headers, deadlineMs });
}

export async function sendUnsigned(
  url: string,
  request: string,
  { body, headers, deadlineMs = 90_000 }: S3Sending & { body?: Uint8Array | string } = {},
): Promise<S3Answer> {
  const [method, path] = request.split(' ');
  try {
    const signal = AbortSignal.timeout(deadlineMs);
    const sent = httpRequest(url, { method, path, headers, signal }).end(body);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    sent.on('error', () => undefined);
    const bytes = await buffer(response);
    const { statusCode: status = 0 } = response;
    const [code] = status < 300 ? [] : xmlTexts({ text: `${bytes}` }, 'Code');
    const json = code === undefined ? {} : { code };
    return {
      status,
      ok: status < 300,
      bytes,
      json,
      headers: response.headers,
      // Decoding a large binary object would hold up the test's other requests.
      get text() {
        return bytes.toString();
      },
    };
  } catch (thrown) {
    const text = `${thrown}`;
    return { status: 0, ok: false, bytes: Buffer.alloc(0), text, json: {}, headers: {} };
  }
}

export const completionOf = (parts: readonly Uint8Array[]): string => {
  const listed = parts.map(
    (part, at) =>
      `<Part><PartNumber>${at + 1}</PartNumber><ETag>${hash('md5', part)}</ETag></Part>`,
  );
  return `<CompleteMultipartUpload>${listed.join('')}</CompleteMultipartUpload>`;
};

/** Returns the answer of the completion, or the first refusal. `last` is for the completion. */
export async function uploadInParts(
  target: S3Target,
  path: string,
  parts: readonly Uint8Array[],
  last: S3Sending = {},
  onNextRequest = (): void => undefined,
): Promise<S3Answer> {
  const { deadlineMs = 90_000 } = last;
  const begun = await sendS3(target, `POST ${path}?uploads`, { deadlineMs });
  if (!begun.ok) return begun;
  const upload = `${path}?uploadId=${xmlTexts(begun, 'UploadId')}`;
  for (const [at, body] of parts.entries()) {
    onNextRequest();
    const stored = await sendS3(target, `PUT ${upload}&partNumber=${at + 1}`, { body, deadlineMs });
    if (!stored.ok) return stored;
  }
  onNextRequest();
  return sendS3(target, `POST ${upload}`, { ...last, body: completionOf(parts) });
}
