/** Turns an operation and the caller's input into an HTTP request. */
import { randomUUID } from 'node:crypto';
import { validateHeaderName, validateHeaderValue } from 'node:http';
import { Readable } from 'node:stream';
import { errorText } from '#base/error.ts';
import type { CallOptions, JsonText, Upload } from './api.ts';
import { invalid } from './error.ts';

/** What the client needs to know of an operation at run time. */
export interface Operation {
  readonly method: string;
  /** `{*path}` may contain slashes. */
  readonly path: string;
  /** What the operation may change: nothing, the cluster, or only the node that gets it. */
  readonly effect: 'none' | 'cluster' | 'node';
  /** A read that fails without a quorum: `always`, or if its `cid` is one of the `names`. */
  readonly confirms?: 'always' | 'names';
  /** Every node honours `Idempotency-Key` for it. */
  readonly keyed?: true;
  /** The operation takes bytes, by default of this type. */
  readonly upload?: string;
  /** JSON, unless this says otherwise. */
  readonly answer?: 'text' | 'download' | 'nothing';
  /** A status besides 2xx that is an answer, unless it carries a problem document. */
  readonly alsoStatus?: number;
}

export interface Request {
  readonly operation: Operation;
  /** With the query. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Upload | null;
  readonly idempotencyKey: string | null;
  /** Only an agent that has a quorum can answer it. */
  readonly needsQuorum: boolean;
}

class WrittenJson implements JsonText {
  readonly kind = 'JsonText';
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

/** A body that is JSON already. It keeps numbers that parsing would round. */
export const jsonText = (text: string): JsonText => new WrittenJson(text);

export const isStream = (body: unknown): body is AsyncIterable<Uint8Array | string> =>
  typeof body === 'object' && body !== null && Symbol.asyncIterator in body;

export const isStreamed = ({ operation }: Request): boolean =>
  operation.upload !== undefined || operation.answer === 'download';

/** Whether the request must not be repeated once it may have arrived. */
export const isSentOnce = ({ operation, idempotencyKey, body }: Request): boolean =>
  isStream(body) || (operation.effect !== 'none' && idempotencyKey === null);

function encoded(name: string, value: unknown): string {
  const text = typeof value === 'object' ? JSON.stringify(value) : String(value);
  if (!text.isWellFormed()) throw invalid(`${name}: it takes text without lone surrogates`);
  return encodeURIComponent(text);
}

/** No `URL` is made of it: that would drop the segments `.` and `..`, which are valid keys. */
function pathOf(template: string, input: Readonly<Record<string, unknown>>): string {
  const query = new Map(Object.entries(input));
  const path = template.replace(/\{(\*?)(\w+)\}/g, (_, isRest: string, name: string) => {
    const value = query.get(name) ?? '';
    query.delete(name);
    if (value === '' && !isRest) throw invalid(`${name}: got nothing. It is part of ${template}`);
    const text = encoded(name, value);
    return isRest ? text.replaceAll('%2F', '/') : text;
  });
  const pairs = [...query].flatMap(([name, values]) =>
    [values ?? []].flat().map((value) => `${encoded(name, name)}=${encoded(name, value)}`),
  );
  return pairs.length === 0 ? path : `${path}?${pairs.join('&')}`;
}

function jsonOf(body: unknown): string | null {
  if (body instanceof WrittenJson) return body.text;
  try {
    return body === undefined ? null : JSON.stringify(body);
  } catch (thrown) {
    throw invalid(`body: it is not JSON: ${errorText(thrown)}`);
  }
}

function uploadOf(body: unknown): Upload {
  // A missing file fails before the stream is read. Reading it then throws the same error.
  if (body instanceof Readable) body.on('error', () => undefined);
  const isBytes = typeof body === 'string' || body instanceof Uint8Array || isStream(body);
  if (isBytes || typeof body === 'function') return body as Upload;
  throw invalid('body: it takes text, a Uint8Array, a stream, or a function that returns one');
}

/** The value is left out of the error, since it may be a token. */
export function checkHeader(name: string, value: string): void {
  try {
    validateHeaderName(name);
    validateHeaderValue(name, value);
  } catch {
    throw invalid(`${name}: a header takes one line of plain text`);
  }
}

function isConfirmed({ confirms }: Operation, input: Readonly<Record<string, unknown>>): boolean {
  if (input.consistency !== undefined) return input.consistency === 'linearizable';
  return confirms === 'names' ? /^\s*@/.test(String(input.cid)) : confirms === 'always';
}

export function requestOf(
  operation: Operation,
  input: Readonly<Record<string, unknown>>,
  options: CallOptions,
): Request {
  const { body: given, contentType = operation.upload, ...parameters } = input;
  const body = operation.upload ? uploadOf(given) : jsonOf(given);
  const headers: Record<string, string> = {};
  if (body !== null) headers['content-type'] = String(contentType ?? 'application/json');
  for (const [name, value] of Object.entries(options.headers ?? {}))
    headers[name.toLowerCase()] = value;
  const key = options.idempotencyKey ?? headers['idempotency-key'];
  if (key !== undefined && !operation.keyed)
    throw invalid(`idempotencyKey: ${operation.method} ${operation.path} does not honour one`);
  const idempotencyKey = operation.keyed ? (key ?? randomUUID()) : null;
  if (idempotencyKey !== null) headers['idempotency-key'] = idempotencyKey;
  for (const [name, value] of Object.entries(headers)) checkHeader(name, value);
  const needsQuorum = operation.effect === 'cluster' || isConfirmed(operation, input);
  const path = pathOf(operation.path, parameters);
  return { operation, path, headers, body, idempotencyKey, needsQuorum };
}
