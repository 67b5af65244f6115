/** Reads the answers of an S3 server, and decides which of its errors are transient. */
import { AgentError, type ErrorCode } from '#base/error.ts';
import { childrenNamed, parseXml, type XmlElement } from '#base/wire/encoding/xml.ts';

/** The server itself has answered, and the same request may succeed later. */
export class TransientError extends AgentError {
  constructor(message: string) {
    super('unavailable', message);
  }
}

/** Returns null for a body that is no whole XML document, such as a proxy's page. */
export function documentOf(body: string): XmlElement | null {
  try {
    return parseXml(Buffer.from(body), (why) => new SyntaxError(why));
  } catch (thrown) {
    if (thrown instanceof SyntaxError) return null;
    throw thrown;
  }
}

/** The text of the first child with this name, or null. */
export const childText = (parent: XmlElement, name: string): string | null =>
  childrenNamed(parent, name)[0]?.text ?? null;

export interface Refusal {
  readonly status: number;
  readonly code: string;
  readonly message: string;
}

export function refusalOf(status: number, body: string): Refusal {
  const root = documentOf(body);
  if (root === null) return { status, code: '', message: '' };
  // Some servers wrap the element `Error` in another.
  const [error = root] = childrenNamed(root, 'Error');
  return {
    status,
    code: childText(error, 'Code') ?? '',
    message: (childText(error, 'Message') ?? '').slice(0, 300).replace(/\.$/, ''),
  };
}

/** Alibaba and Tencent, among others, take a bucket only in the host name. */
export const wantsBucketInHost = ({ code, message }: Refusal): boolean =>
  /(SecondLevel|PathStyle)DomainForbidden|virtual[- ](host|style)/i.test(`${code} ${message}`);

const transientCodes = [
  'BadDigest',
  'ConditionalRequestConflict',
  'IncompleteBody',
  'OperationAborted',
  'RequestTimeout',
];

function codeOf({ status, code, message }: Refusal): ErrorCode {
  // A limit on the rate may call itself a quota.
  if (status === 429 || /SlowDown|Throttl|RequestLimit/.test(code)) return 'unavailable';
  if (status === 507 || /quota|StorageFull|storage cap/i.test(`${code} ${message}`))
    return 'disk-full';
  if (code === 'NoSuchKey') return 'not-found';
  // 200 is an error that arose after the headers were sent.
  if (status >= 500 || [200, 408, 499].includes(status)) return 'unavailable';
  // Backblaze reports an upload that broke off as `InvalidRequest`.
  if (transientCodes.includes(code) || /body was too small/i.test(message)) return 'unavailable';
  return status === 401 || status === 403 ? 'forbidden' : 'bad-request';
}

function adviceOn({ status, code }: Refusal, failure: ErrorCode): string {
  if (failure === 'disk-full') return '; it is full';
  if (code === 'NoSuchBucket') return '; create the bucket first';
  if (code === 'ExpiredToken') return '; use a key that needs no AWS_SESSION_TOKEN';
  if (status < 400 || code === 'AuthorizationHeaderMalformed') return '; check AWS_REGION';
  if (failure !== 'forbidden' || code === 'RequestTimeTooSkewed') return '';
  return '; check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and the rights of that key';
}

export function errorOf(refusal: Refusal, target: string): AgentError {
  const { status, code, message } = refusal;
  const answer = [status, code, message && `(${message})`].filter(Boolean).join(' ');
  const text = `the target ${target} answers ${answer}`;
  const failure = codeOf(refusal);
  if (failure === 'unavailable') return new TransientError(text);
  return new AgentError(failure, text + adviceOn(refusal, failure));
}
