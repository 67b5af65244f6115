/** Sends requests to OpenSearch. A failure is `unavailable`, and names the address and cause. */
import { readFile } from 'node:fs/promises';
import { STATUS_CODES } from 'node:http';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { hideQuoted, secretsIn } from '#base/secrets.ts';
import { createHttpClient, type HttpClient, type HttpRequest } from '#base/system/http-client.ts';
import { systemReason } from '#base/system-reason.ts';
import type { OpenSearchConfig } from '#cluster/config/search-schema.ts';

/** OpenSearch's description of an error. */
export interface Cause {
  readonly type?: string;
  readonly reason?: string;
  readonly root_cause?: readonly Cause[];
}

export interface Request {
  readonly method: HttpRequest['method'];
  readonly path: string;
  /** Text is sent as JSON Lines. */
  readonly body?: object | string;
  /** Error statuses whose answer is returned like any other. */
  readonly accepted?: readonly number[];
  /** @default requestMsMax */
  readonly timeoutMs?: Ms;
}

/** The request has failed in a way that its size may have caused. */
export class Oversize extends AgentError {
  /** The server has said so. Otherwise it was slow or busy, or dropped the connection. */
  readonly isCertain: boolean;

  constructor({ message }: AgentError, isCertain: boolean) {
    super('unavailable', message);
    this.isCertain = isCertain;
  }
}

export interface Client {
  send<Answer>(request: Request, stop: AbortSignal): Promise<Answer>;
  failure(why: string): AgentError;
  close(): Promise<void>;
}

export const openSearchMsMax: Ms = 60_000;
const reasonCharactersMax = 300;

export function reasonOf(cause: Cause | string | undefined): string {
  if (typeof cause !== 'object') return cause ?? '';
  const { type, reason } = cause.root_cause?.[0] ?? cause;
  return [type, reason].filter(Boolean).join(': ');
}

function objectIn(text: string): { error?: Cause | string } | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' ? value : null;
  } catch {
    return null;
  }
}

const readSetting = (name: string, file: string): Promise<string> =>
  readFile(file, 'utf8').catch((thrown: unknown) => {
    throw new AgentError(
      'unavailable',
      `index.opensearch.${name}: ${file}: ${systemReason(thrown)}`,
    );
  });

async function authorizationOf({ username, passwordFile }: OpenSearchConfig) {
  if (passwordFile === null) return null;
  const password = (await readSetting('passwordFile', passwordFile)).replace(/[\r\n]+$/, '');
  return `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
}

export function createOpenSearchClient(config: OpenSearchConfig): Client {
  const base = (config.url ?? '').replace(/\/+$/, '');
  const failure = (why: string): AgentError =>
    new AgentError('unavailable', `OpenSearch at ${base}: ${why.slice(0, reasonCharactersMax)}`);
  let http: HttpClient | null = null;

  async function connect(): Promise<HttpClient> {
    if (http !== null) return http;
    const ca = config.caFile === null ? null : await readSetting('caFile', config.caFile);
    http ??= createHttpClient({ ca });
    return http;
  }

  async function send<Answer>(request: Request, stop: AbortSignal): Promise<Answer> {
    const { method, path, body, accepted = [], timeoutMs = openSearchMsMax } = request;
    const client = await connect();
    const authorization = await authorizationOf(config);
    const isLines = typeof body === 'string';
    const headers = {
      'content-type': isLines ? 'application/x-ndjson' : 'application/json',
      ...(authorization && { authorization }),
    };
    const timeout = AbortSignal.timeout(timeoutMs);
    const signal = AbortSignal.any([stop, timeout]);
    const sent = isLines ? body : body === undefined ? null : JSON.stringify(body);
    const { status, text } = await client
      .request(`${base}${path}`, { method, headers, body: sent, signal })
      .then(async (response) => ({ status: response.statusCode, text: await response.body.text() }))
      .catch((thrown: unknown) => {
        if (stop.aborted)
          throw new AgentError('stopped', 'the request to OpenSearch was cancelled');
        if (timeout.aborted)
          throw new Oversize(failure(`no answer within ${Math.round(timeoutMs)} ms`), false);
        // A name with several addresses fails with one error for each.
        const cause: unknown = thrown instanceof AggregateError ? thrown.errors[0] : thrown;
        throw new Oversize(failure(errorText(cause)), false);
      });
    const answer = objectIn(text);
    if (answer !== null && (status < 300 || accepted.includes(status))) return answer as Answer;
    if (status < 300) throw failure('the answer is not JSON');
    const reason = hideQuoted(reasonOf(answer?.error), secretsIn(authorization));
    const refusal = failure(`HTTP ${status} ${reason || (STATUS_CODES[status] ?? '')}`);
    throw [408, 413, 429, 502, 504].includes(status)
      ? new Oversize(refusal, status === 413)
      : refusal;
  }

  return { send, failure, close: async () => http?.close() };
}
