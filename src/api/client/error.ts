/** The client's error, and how an agent's refusal becomes one. */
import { AgentError, type ErrorCode } from '#base/error.ts';
import type { Problem } from './generated/types.ts';

export type FailureReason =
  | 'refused' // an agent answered with an error
  | 'invalid' // the client did not send the request, because it is wrong
  | 'unreachable' // no connection could be made
  | 'hung' // the agent answers neither the request nor a probe
  | 'cut-off' // the agent has lost its quorum, and another one has not
  | 'broken' // the connection ended before the answer did
  | 'not-an-agent' // something else answered
  | 'certificate' // the agent's TLS certificate is not trusted
  | 'protocol' // http to a TLS port, or https to a plain one
  | 'aborted'; // by the caller's signal or timeout, or by `close`

interface Details {
  readonly reason: FailureReason;
  readonly url?: string | null;
  readonly status?: number | null;
  readonly problem?: Problem | null;
  readonly idempotencyKey?: string | null;
  readonly failures?: readonly ClientError[];
  readonly cause?: unknown;
}

/**
 * `code` is that of the agent's problem document. Without an answer it is `unavailable`, or
 * `outcome-unknown` if a write may have taken effect.
 */
export class ClientError extends AgentError {
  override readonly name = 'ClientError';
  readonly reason: FailureReason;
  readonly url: string | null;
  /** The HTTP status; null if no answer came. */
  readonly status: number | null;
  readonly problem: Problem | null;
  /** After `outcome-unknown`: repeat the call with this key. null if the route takes none. */
  readonly idempotencyKey: string | null;
  /** If several addresses failed: the last failure of each. */
  readonly failures: readonly ClientError[];

  constructor(code: ErrorCode, message: string, details: Details) {
    super(code, message, details.cause === undefined ? {} : { cause: details.cause });
    this.reason = details.reason;
    this.url = details.url ?? null;
    this.status = details.status ?? null;
    this.problem = details.problem ?? null;
    this.idempotencyKey = details.idempotencyKey ?? null;
    this.failures = details.failures ?? [];
  }
}

export const invalid = (message: string): ClientError =>
  new ClientError('bad-request', message, { reason: 'invalid' });

/** The compatibility routes send no code. */
const codeByStatus: Readonly<Record<number, ErrorCode>> = {
  401: 'unauthorized',
  403: 'forbidden',
  404: 'not-found',
  409: 'conflict',
  413: 'too-large',
  422: 'bad-request',
  503: 'unavailable',
  504: 'timeout',
};

interface AnyRefusal {
  readonly code?: unknown;
  readonly detail?: unknown;
  readonly error?: { readonly reason?: unknown; readonly details?: unknown };
}

/** Reads each of the three error formats as a problem document; null if it is none of them. */
function problemIn(path: string, status: number, text: string): Problem | null {
  let given: AnyRefusal;
  try {
    given = JSON.parse(text) ?? {};
  } catch {
    return null;
  }
  let { code, detail } = given;
  if (path.startsWith('/pinning/') && typeof given.error?.reason === 'string') {
    code = given.error.reason.toLowerCase().replaceAll('_', '-');
    detail = given.error.details;
  } else if (path.startsWith('/api/')) {
    code = codeByStatus[status] ?? 'internal';
    if (Array.isArray(detail)) detail = detail.map((line) => line?.msg).join('; ');
  }
  if (typeof code !== 'string' || typeof detail !== 'string') return null;
  return { type: 'about:blank', title: code, status, ...given, code, detail };
}

/** What a reverse proxy means by a status that comes without an agent's problem document. */
const proxyReasons: Readonly<Record<number, string>> = {
  401: 'asks for a login of its own',
  403: 'forbids this request',
  413: "refuses a body of this size; raise its limit, such as nginx's client_max_body_size",
  429: 'limits the rate of requests',
  502: 'gets no answer from the agent',
  503: 'has no agent that is ready',
  504: "has stopped waiting for the agent; raise its limit, such as nginx's proxy_read_timeout",
};

export function notAnAgent(url: string, status: number, text: string): ClientError {
  const line = text.split('\n')[0]?.slice(0, 200) ?? '';
  const reason = proxyReasons[status];
  const message =
    reason === undefined
      ? `what answers at ${url} is no agent: HTTP ${status} ${line}`.trimEnd()
      : `HTTP ${status} from a proxy or another server at ${url}: it ${reason}`;
  return new ClientError('unavailable', message, { reason: 'not-an-agent', url, status });
}

/** The error for an answer that is not a success. A newer agent's code is passed on as it is. */
export function errorOfResponse(
  url: string,
  path: string,
  status: number,
  text: string,
): ClientError {
  const problem = problemIn(path, status, text);
  if (problem === null) return notAnAgent(url, status, text);
  const code = problem.code as ErrorCode;
  return new ClientError(code, problem.detail, { reason: 'refused', url, status, problem });
}
