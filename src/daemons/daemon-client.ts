/**
 * An HTTP client for daemon APIs. Every response is checked against a schema and a size limit. A
 * truncated NDJSON stream, or one with an error trailer, is an error and never a shorter list.
 * Every call uses the caller's deadline, so a hung daemon delays only its own probe. Redirects are
 * not followed.
 */

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { z } from 'zod';
import { AgentError, errorText } from '#base/error.ts';
import { hideQuoted, secretsIn } from '#base/secrets.ts';
import { createHttpClient, type HttpResponse } from '#base/system/http-client.ts';
import { briefly } from '#base/wire/encoding/decode-checked.ts';
import { clipped } from '#base/words.ts';
import { httpBaseOf, socketOf } from './listen-address.ts';

const bytesMaxDefault = 8 * 1024 * 1024;
const linesMax = 1_000_000;
const connectionsMax = 16;
const shownMax = 300;
const turnBytes = 64 * 1024;

/** The base URL of a daemon's API and the credentials that it requires. */
export interface Endpoint {
  /** Without a slash at its end, such as http://127.0.0.1:5001 or unix:/run/kubo.sock. */
  readonly url: string;
  /** Value of the `Authorization` header, or null. */
  readonly authorization: string | null;
  readonly tls: { readonly ca: string | null; readonly serverName: string | null } | null;
  /** A foreign server, such as a gateway. It is reached through the proxy, if one is set. */
  readonly isOutside?: boolean;
}

export interface Ask {
  /** @default GET */
  readonly method?: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** With its leading slash. */
  readonly path: string;
  /** A list repeats its parameter. */
  readonly query?: Readonly<Record<string, string | string[] | number | boolean | undefined>>;
  /** Sent as JSON. */
  readonly body?: unknown;
  /** Sent as the one file of a form, as it comes; instead of `body`. */
  readonly upload?: AsyncIterable<Uint8Array>;
  /** The media type to ask for. */
  readonly accept?: string;
  readonly signal: AbortSignal;
  readonly bytesMax?: number;
  /** Called whenever a part of a list has come. */
  readonly onPart?: () => void;
}

export interface DaemonClient {
  readonly url: string;
  readonly authorization: Endpoint['authorization'];
  /** One JSON document. */
  json<T>(schema: z.ZodType<T>, ask: Ask): Promise<T>;
  /** Like `json`, but null for status 404. */
  found<T>(schema: z.ZodType<T>, ask: Ask): Promise<T | null>;
  /** Every line of newline-delimited JSON; 204 is an empty list. */
  lines<T>(schema: z.ZodType<T>, ask: Ask): Promise<T[]>;
  /** The same without keeping the lines. An error may come after some were visited. */
  each<T>(schema: z.ZodType<T>, ask: Ask, visit: (line: T) => void): Promise<void>;
  /** A whole body. */
  bytes(ask: Ask): Promise<Uint8Array>;
  /** The status alone, whatever it is; the body is thrown away. */
  status(ask: Ask): Promise<number>;
  close(): Promise<void>;
}

const firstLine = (text: string): string => clipped(text.trim().split('\n')[0] ?? '', shownMax);

function codeOf(thrown: unknown): string {
  const code = thrown instanceof Error && 'code' in thrown ? String(thrown.code) : '';
  return code === '' && thrown instanceof Error && thrown.cause ? codeOf(thrown.cause) : code;
}

/** Converts a failed call into an `AgentError` that names the request. */
function brokenOf(where: string, thrown: unknown, signal: AbortSignal): AgentError {
  if (thrown instanceof AgentError) return thrown;
  if (signal.aborted)
    return new AgentError('timeout', `${where}: no answer in time`, { cause: thrown });
  const text = errorText(thrown);
  const code = codeOf(thrown);
  return new AgentError('unavailable', `${where}: ${code === '' ? text : `${text} (${code})`}`, {
    cause: thrown,
  });
}

/** Parses one JSON document of a daemon. Throws `unavailable` with the reason. */
export function readAnswer<T>(schema: z.ZodType<T>, text: string, where: string): T {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new AgentError('unavailable', `${where}: not JSON: ${firstLine(text)}`, { cause });
  }
  const result = schema.safeParse(value, briefly);
  if (result.success) return result.data;
  const problem = firstLine(z.prettifyError(result.error));
  throw new AgentError('unavailable', `${where}: unexpected response: ${problem}`);
}

async function* chunksOf(
  opened: HttpResponse,
  bytesMax: number,
  where: string,
): AsyncIterable<Buffer> {
  let bytes = 0;
  for await (const chunk of opened.body as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax)
      throw new AgentError('too-large', `${where}: an answer of more than ${bytesMax} bytes`);
    yield chunk;
  }
}

async function bodyOf(opened: HttpResponse, bytesMax: number, where: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of chunksOf(opened, bytesMax, where)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

const textOf = async (opened: HttpResponse, bytesMax: number, where: string): Promise<string> =>
  (await bodyOf(opened, bytesMax, where)).toString('utf8');

const trailerOf = ({ trailers }: HttpResponse): string =>
  String((trailers as Record<string, unknown>)['x-stream-error'] ?? '');

/** Rejects a body that ends only with the connection, because truncation would go unnoticed. */
function mustHaveEnd({ headers }: HttpResponse, where: string, what = 'a list'): void {
  const chunked = String(headers['transfer-encoding'] ?? '').includes('chunked');
  if (!chunked && headers['content-length'] === undefined)
    throw new AgentError('unavailable', `${where}: ${what} without an end mark`);
}

/**
 * Passes on `turnBytes` in each turn of the event loop. A socket whose buffer has filled delivers
 * megabytes in one turn, and parsing them would delay heartbeats.
 */
async function* paced(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let bytes = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += turnBytes) {
      const part = chunk.subarray(at, at + turnBytes);
      bytes += part.length;
      if (bytes > turnBytes) {
        await nextTurn();
        bytes = part.length;
      }
      yield part;
    }
  }
}

/** Yields the complete lines of each chunk, so that a long list is never parsed in one go. */
async function* splitLines(
  chunks: AsyncIterable<Buffer>,
  opened: HttpResponse,
  where: string,
): AsyncGenerator<string[]> {
  const decoder = new StringDecoder('utf8');
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + decoder.write(chunk)).split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > bytesMaxDefault)
      throw new AgentError('too-large', `${where}: a line of more than ${bytesMaxDefault} bytes`);
    yield lines.filter((line) => line !== '');
  }
  const trailer = trailerOf(opened);
  if (trailer !== '')
    throw new AgentError('unavailable', `${where}: the list was interrupted: ${trailer}`);
  if (rest + decoder.end() !== '')
    throw new AgentError('unavailable', `${where}: the last line is cut off`);
}

async function refusalOf(opened: HttpResponse, where: string): Promise<AgentError> {
  const { statusCode: status } = opened;
  const text = firstLine(await textOf(opened, bytesMaxDefault, where));
  const code = status === 401 || status === 403 ? 'unauthorized' : 'unavailable';
  return new AgentError(code, `${where}: HTTP ${status}${text === '' ? '' : `: ${text}`}`);
}

async function documentOf<T>(
  schema: z.ZodType<T>,
  opened: HttpResponse,
  ask: Ask,
  where: string,
): Promise<T> {
  if (opened.statusCode !== 200) throw await refusalOf(opened, where);
  const text = await textOf(opened, ask.bytesMax ?? bytesMaxDefault, where);
  const trailer = trailerOf(opened);
  if (trailer === '') return readAnswer(schema, text, where);
  throw new AgentError('unavailable', `${where}: the answer was interrupted: ${trailer}`);
}

const boundary = `bellwether-${randomBytes(16).toString('hex')}`;

/** A form with one file; its bytes are passed on as they come. */
async function* formOf(file: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const disposition = 'Content-Disposition: form-data; name="file"; filename="file"';
  const type = 'Content-Type: application/octet-stream';
  yield Buffer.from(`--${boundary}\r\n${disposition}\r\n${type}\r\n\r\n`);
  yield* file;
  yield Buffer.from(`\r\n--${boundary}--\r\n`);
}

export function createDaemonClient(endpoint: Endpoint, connections = connectionsMax): DaemonClient {
  const { url, tls, isOutside } = endpoint;
  const socketPath = socketOf(url);
  const http = createHttpClient({ ...tls, connections, socketPath, direct: !isOutside });

  async function send(ask: Ask): Promise<HttpResponse> {
    const { method = 'GET', path, query = {}, body, upload, signal } = ask;
    const at = new URL(`${httpBaseOf(url)}${path}`);
    for (const [name, value] of Object.entries(query))
      for (const one of [value ?? []].flat()) at.searchParams.append(name, String(one));
    const headers: Record<string, string> = {};
    if (endpoint.authorization !== null) headers.authorization = endpoint.authorization;
    if (ask.accept !== undefined) headers.accept = ask.accept;
    if (body !== undefined) headers['content-type'] = 'application/json';
    let sent: string | Readable | null = body === undefined ? null : JSON.stringify(body);
    if (upload !== undefined) {
      headers['content-type'] = `multipart/form-data; boundary=${boundary}`;
      sent = Readable.from(formOf(upload));
    }
    return http.request(at, { method, headers, body: sent, signal });
  }

  const whereOf = (ask: Ask): string => `${ask.method ?? 'GET'} ${endpoint.url}${ask.path}`;

  async function asked<T>(ask: Ask, read: (opened: HttpResponse, where: string) => Promise<T>) {
    const where = whereOf(ask);
    try {
      return await read(await send(ask), where);
    } catch (thrown) {
      if (thrown instanceof AgentError && thrown.code === 'unauthorized')
        thrown.message = hideQuoted(thrown.message, secretsIn(endpoint.authorization));
      throw brokenOf(where, thrown, ask.signal);
    }
  }

  const each: DaemonClient['each'] = (schema, ask, visit) =>
    asked(ask, async (opened, where) => {
      if (opened.statusCode === 204) return opened.body.dump();
      if (opened.statusCode !== 200) throw await refusalOf(opened, where);
      mustHaveEnd(opened, where);
      const chunks = paced(chunksOf(opened, ask.bytesMax ?? bytesMaxDefault, where));
      for await (const lines of splitLines(chunks, opened, where)) {
        ask.onPart?.();
        for (const line of lines) visit(readAnswer(schema, line, where));
      }
    });

  return {
    url: endpoint.url,
    authorization: endpoint.authorization,
    json: (schema, ask) => asked(ask, (opened, where) => documentOf(schema, opened, ask, where)),
    found: (schema, ask) =>
      asked(ask, async (opened, where) => {
        if (opened.statusCode !== 404) return documentOf(schema, opened, ask, where);
        await opened.body.dump();
        return null;
      }),
    lines: async <T>(schema: z.ZodType<T>, ask: Ask) => {
      const values: T[] = [];
      await each(schema, ask, (value) => {
        if (values.push(value) > linesMax)
          throw new AgentError('too-large', `${whereOf(ask)}: more than ${linesMax} lines`);
      });
      return values;
    },
    each,
    bytes: (ask) =>
      asked(ask, async (opened, where) => {
        if (opened.statusCode !== 200) throw await refusalOf(opened, where);
        mustHaveEnd(opened, where, 'an answer');
        const body = await bodyOf(opened, ask.bytesMax ?? bytesMaxDefault, where);
        const trailer = trailerOf(opened);
        if (trailer === '') return body;
        throw new AgentError('unavailable', `${where}: the answer was interrupted: ${trailer}`);
      }),
    status: (ask) =>
      asked(ask, async (opened) => {
        await opened.body.dump();
        return opened.statusCode;
      }),
    close: http.close,
  };
}

/** Runs `work` with a client of its own, and closes the client afterwards. */
export function withClient<T>(
  endpoint: Endpoint,
  work: (client: DaemonClient) => Promise<T>,
): Promise<T> {
  const client = createDaemonClient(endpoint);
  return work(client).finally(client.close);
}
