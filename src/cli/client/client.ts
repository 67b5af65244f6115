/**
 * The HTTP client of the commands. A problem document is thrown as an AgentError with its code.
 * Retryable writes carry an idempotency key and are repeated under that key while their outcome is
 * unknown, so each is applied at most once.
 */
import { randomUUID } from 'node:crypto';
import { Readable } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import { AgentError, type ErrorCode, errorText, systemCode } from '../../base/error.ts';
import { problemKinds } from '../../http/problem.ts';
import { ExitError } from '../exit-code.ts';
import { isOwnUrl } from './is-loopback.ts';
import {
  type LivenessTimeouts,
  livenessTimeoutsDefault,
  UnresponsiveError,
  watchLiveness,
} from './liveness-watchdog.ts';
import { passes } from './poll.ts';

const repeatsMax = 3;
const repeatWaitMs = 300;

/** Failed liveness probes in a row that abort a call. A long stream tolerates one. */
const failedProbesMax = { call: 1, stream: 2 };

export type Verb = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface CallOptions {
  readonly query?: Readonly<Record<string, string | number | readonly string[] | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON. */
  readonly json?: unknown;
  /** JSON text, sent unparsed: parsing it here would round large numbers. */
  readonly jsonText?: string;
  /** Sent as it is; then the call is never repeated. */
  readonly stream?: { readonly type: string; readonly body: AsyncIterable<Uint8Array> };
  /** Statuses besides 2xx that are normal responses, unless they carry a problem document. */
  readonly accept?: readonly number[];
  /** Statuses whose problem document is returned, since it has more fields than an error keeps. */
  readonly acceptProblem?: readonly number[];
}

export interface Streamed {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: AsyncIterable<Uint8Array>;
}

export interface Client {
  readonly url: string;
  /** Returns the parsed JSON response. */
  call<T>(verb: Verb, path: string, options?: CallOptions): Promise<T>;
  /** A write that may be repeated safely. */
  write<T>(verb: Verb, path: string, options?: CallOptions): Promise<T>;
  /** Returns the response body as a stream. */
  open(path: string, options?: CallOptions): Promise<Streamed>;
  close(): Promise<void>;
}

const isErrorCode = (code: string): code is ErrorCode => code in problemKinds;

/** null if the body is not a problem document. A newer agent may send an unknown code. */
function problemIn(body: string): { readonly code: string; readonly detail: string } | null {
  try {
    const { code, detail } = JSON.parse(body) as { code?: unknown; detail?: unknown };
    return typeof code === 'string' && typeof detail === 'string' ? { code, detail } : null;
  } catch {
    return null;
  }
}

interface Called {
  readonly url: string;
  readonly token: string | null;
}

/** Explains how to supply the right token. */
function tokenRemedy({ url, token }: Called): string {
  if (token !== null || isOwnUrl(url)) return '--data FOLDER takes it from there';
  return (
    "This machine's own token is sent only to its own addresses, and " +
    `${new URL(url).hostname} is none: name the right one by --token, --token-file, --data or ` +
    '$BELLWETHER_TOKEN'
  );
}

/** Converts an error response. Anything but a problem document does not come from an agent. */
function refusalOf(called: Called, status: number, body: string): Error {
  const problem = problemIn(body);
  if (problem === null) {
    const line = body.split('\n')[0]?.slice(0, 200) ?? '';
    const text = `what answers at ${called.url} is no agent: HTTP ${status} ${line}`;
    return new ExitError('no agent', text.trimEnd());
  }
  const { code, detail } = problem;
  const text = code === 'unauthorized' ? `${detail}. ${tokenRemedy(called)}` : detail;
  return new AgentError(isErrorCode(code) ? code : 'internal', text);
}

/** Nothing was sent, so nothing was done. */
const neverConnected = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_CONNECT_TIMEOUT',
]);

/** Whether a call failed because nothing listens at the address. */
export const isAbsent = (thrown: unknown): boolean =>
  thrown instanceof ExitError && neverConnected.has(systemCode(thrown.cause));

/** A broken read has changed nothing; the outcome of any other request is unknown. */
function unreachableOf(url: string, verb: Verb, thrown: unknown): Error {
  const options = { cause: thrown };
  const code = systemCode(thrown);
  if (neverConnected.has(code))
    return new ExitError(
      'no agent',
      `no agent answers at ${url} (${code}); start one or give another --url`,
      options,
    );
  if (/^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/.test(code)) {
    const plain = url.replace(/^https/, 'http');
    return new ExitError('usage', `${url} does not speak TLS; an agent speaks http: use ${plain}`);
  }
  const why = errorText(thrown);
  if (/CERT|^UNABLE_TO_VERIFY/.test(code))
    return new ExitError('refused', `the TLS certificate of ${url} is not accepted: ${why}`);
  if (verb !== 'GET') {
    const broke =
      thrown instanceof UnresponsiveError ? why : `the connection to ${url} broke off: ${why}`;
    return new AgentError(
      'outcome-unknown',
      `${broke}; the request may still take effect`,
      options,
    );
  }
  if (thrown instanceof UnresponsiveError) return new ExitError('no agent', why, options);
  if (thrown instanceof Error && thrown.name === 'HTTPParserError')
    return new ExitError('no agent', `what answers at ${url} is no agent: ${why}`, options);
  return new AgentError('unavailable', `the connection to ${url} broke off: ${why}`, options);
}

/** Loaded on the first request, so that the agent process never loads it. */
async function openHttp() {
  const { HttpAgent, request } = await import('./http-client.ts');
  // No response timeout: adding a large folder can take hours. The watchdog detects a hang.
  const options = { headersTimeout: 0, bodyTimeout: 0, connections: 128 };
  return {
    dispatcher: new HttpAgent(options),
    livez: { request, dispatcher: new HttpAgent({ connections: 8 }) },
  };
}

type Kind = keyof typeof failedProbesMax;

export function createClient(
  url: string,
  token: string | null,
  timeouts: LivenessTimeouts = livenessTimeoutsDefault,
): Client {
  let http: ReturnType<typeof openHttp> | null = null;

  async function send(verb: Verb, path: string, options: CallOptions, kind: Kind) {
    const { query = {}, json, stream } = options;
    const text = options.jsonText ?? (json === undefined ? null : JSON.stringify(json));
    const at = new URL(path, url);
    for (const [name, value] of Object.entries(query))
      for (const one of [value ?? []].flat()) at.searchParams.append(name, String(one));
    // The URL has dropped the segments `.` and `..`, which are valid index keys.
    const target = { origin: at.origin, path: `${path.split('?', 1).join()}${at.search}` };
    const headers: Record<string, string> = { ...options.headers };
    if (token !== null) headers.authorization = `Bearer ${token}`;
    if (text !== null) headers['content-type'] = 'application/json';
    if (stream) headers['content-type'] = stream.type;
    const body = stream ? Readable.from(stream.body, { objectMode: false }) : text;
    http ??= openHttp();
    const { dispatcher, livez } = await http;
    const watch = watchLiveness(url, livez, timeouts, failedProbesMax[kind]);
    try {
      const { signal } = watch;
      const answer = await dispatcher.request({ ...target, method: verb, headers, body, signal });
      answer.body.once('close', watch.end);
      return answer;
    } catch (thrown) {
      watch.end();
      if (thrown instanceof AgentError || thrown instanceof ExitError) throw thrown;
      throw unreachableOf(url, verb, thrown);
    }
  }

  /** Streams the body, and reports a broken one like any lost connection. */
  async function* bytesOf(verb: Verb, body: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    try {
      yield* body;
    } catch (thrown) {
      throw unreachableOf(url, verb, thrown);
    }
  }

  async function open(verb: Verb, path: string, options: CallOptions, kind: Kind) {
    const { statusCode: status, headers, body } = await send(verb, path, options, kind);
    const answer = { status, headers, body: bytesOf(verb, body) };
    const isProblem = String(headers['content-type']).startsWith('application/problem+json');
    const accepted = isProblem ? options.acceptProblem : options.accept;
    if (status < 300 || accepted?.includes(status)) return answer;
    throw refusalOf({ url, token }, status, await readText(answer.body));
  }

  async function call<T>(verb: Verb, path: string, options: CallOptions = {}): Promise<T> {
    const { status, body } = await open(verb, path, options, options.stream ? 'stream' : 'call');
    const text = await readText(body);
    try {
      return JSON.parse(text) as T;
    } catch {
      throw refusalOf({ url, token }, status, text);
    }
  }

  return {
    url,
    call,
    async write<T>(verb: Verb, path: string, options: CallOptions = {}): Promise<T> {
      const headers = { 'idempotency-key': randomUUID(), ...options.headers };
      /** Once the outcome is unknown, a retry that reaches no agent does not change that. */
      let unclear: unknown = null;
      for (let repeats = 0; ; repeats++) {
        try {
          return await call<T>(verb, path, { ...options, headers });
        } catch (thrown) {
          const unknown = thrown instanceof AgentError && thrown.code === 'outcome-unknown';
          const silent = thrown instanceof AgentError && thrown.cause instanceof UnresponsiveError;
          if (unknown) unclear ??= thrown;
          if (unclear !== null && !unknown && passes(thrown)) throw unclear;
          if (!unknown || silent || repeats === repeatsMax) throw thrown;
          await wait(repeatWaitMs);
        }
      }
    },
    open: (path, options = {}) => open('GET', path, options, 'stream'),
    async close() {
      const opened = await http;
      await Promise.all([opened?.dispatcher.destroy(), opened?.livez.dispatcher.destroy()]);
    },
  };
}
