/**
 * HTTP errors as RFC 9457 problem documents with our `code`. One table maps codes to statuses. A
 * stack trace never leaves the process.
 */
import type { FastifyReply } from 'fastify';
import {
  AgentError,
  asAgentError,
  type ErrorCode,
  errorText,
  isDiskFull,
  systemCode,
} from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';

interface ProblemKind {
  readonly status: number;
  readonly title: string;
  /** Seconds after which the same request may succeed; null where repeating it is no use. */
  readonly retryAfterS: number | null;
}

const kind = (status: number, title: string, retryAfterS: number | null = null): ProblemKind => ({
  status,
  title,
  retryAfterS,
});

export const problemKinds: Readonly<Record<ErrorCode, ProblemKind>> = {
  'bad-request': kind(400, 'The request is wrong'),
  unauthorized: kind(401, 'The token is missing or wrong'),
  forbidden: kind(403, 'This node may not do that'),
  'token-wrong': kind(403, 'The join token is wrong'),
  'token-used': kind(403, 'The join token is used'),
  'token-expired': kind(403, 'The join token has expired'),
  'network-key-mismatch': kind(403, 'Another network key'),
  'certificate-missing': kind(403, 'No certificate was shown'),
  'certificate-invalid': kind(403, 'The certificate is not valid here'),
  'certificate-expired': kind(403, 'The certificate has expired'),
  'certificate-revoked': kind(403, 'The certificate is revoked'),
  'authority-retired': kind(403, 'Signed by a retired authority'),
  'role-not-certified': kind(403, 'The certificate does not allow it'),
  'not-found': kind(404, 'Not found'),
  conflict: kind(409, 'It conflicts with the current state'),
  'epoch-mismatch': kind(409, 'Another epoch of the cluster'),
  'cluster-mismatch': kind(409, 'Another cluster'),
  'daemon-external': kind(409, 'The daemon is not ours to start or stop'),
  'daemon-off': kind(409, 'The daemon is switched off'),
  'cooling-down': kind(409, 'The daemon is cooling down'),
  'needs-confirmation': kind(409, 'It needs to be confirmed'),
  'too-large': kind(413, 'Too large'),
  internal: kind(500, 'A bug in the agent'),
  damaged: kind(500, 'Stored data is damaged'),
  'already-running': kind(500, 'Another agent holds the data folder'),
  'port-in-use': kind(500, 'A port is in use'),
  'not-built': kind(501, 'Not built yet'),
  'not-leader': kind(503, 'No leader is known', 1),
  'no-quorum': kind(503, 'No quorum', 1),
  overloaded: kind(503, 'Too much at once', 1),
  'session-expired': kind(503, 'The session has expired', 1),
  unavailable: kind(503, 'Not reachable now', 5),
  stopped: kind(503, 'The agent is stopping', 5),
  timeout: kind(504, 'Not done in time', 1),
  'outcome-unknown': kind(504, 'It may or may not have happened', 1),
  'disk-full': kind(507, 'The disk is full'),
};

export interface Problem {
  readonly type: string;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly code: ErrorCode;
  readonly [member: string]: unknown;
}

/** The status of fastify's own 4xx errors, or null. */
function clientStatusOf(thrown: unknown): number | null {
  if (!(thrown instanceof Error) || !('statusCode' in thrown)) return null;
  const { statusCode } = thrown;
  return typeof statusCode === 'number' && statusCode >= 400 && statusCode < 500
    ? statusCode
    : null;
}

/** The refusal of a body for its `Content-Type`. */
export const typeRefusal = (): ProblemError =>
  new ProblemError(
    'bad-request',
    'Content-Type: it takes application/json; for POST /v1/content ' +
      'application/octet-stream, application/x-tar or application/vnd.ipld.car',
    { status: 415 },
  );

/** A form is refused, because it would be stored with its boundaries and headers. */
export const formRefusal = (): ProblemError =>
  new ProblemError(
    'bad-request',
    'Content-Type: got a form. Send the bytes of the file as the body, as `curl -T FILE` does',
    { status: 415 },
  );

/** A compressed body is refused, because it would be stored compressed. */
export const encodingRefusal = (encoding: string): ProblemError =>
  new ProblemError(
    'bad-request',
    `Content-Encoding: got ${encoding}. It takes identity: send the body as it is, uncompressed`,
    { status: 415 },
  );

/**
 * Refuses a partial body, as `curl -C` sends it to resume an upload. It would be stored as the
 * whole file (RFC 9110, 14.5).
 */
export function refusePart(range: string): void {
  const [, last, size] = /^bytes 0-(\d{1,15})\/(\d{1,15})$/.exec(range) ?? [];
  if (last !== undefined && Number(last) + 1 === Number(size)) return;
  throw new AgentError(
    'bad-request',
    `Content-Range: got ${range}. It takes whole bodies: send it again from the beginning`,
  );
}

/** A disk that is full, fails or denies access is no bug, whichever part has met it. */
function blameDisk(error: AgentError): AgentError {
  const { code, message, cause } = error;
  if (code !== 'internal') return error;
  if (isDiskFull(cause)) return new AgentError('disk-full', message, { cause });
  const isFailing = ['EIO', 'EROFS', 'EACCES'].includes(systemCode(cause));
  return isFailing ? new AgentError('unavailable', message, { cause }) : error;
}

function asRefusal(thrown: unknown): AgentError {
  const status = clientStatusOf(thrown);
  if (thrown instanceof AgentError || status === null) return blameDisk(asAgentError(thrown));
  if (status === 415) return typeRefusal();
  const told = errorText(thrown);
  return new AgentError(status === 413 ? 'too-large' : 'bad-request', told, { cause: thrown });
}

/** The document for any thrown value. An internal error gets a neutral text. */
export function problemOf(thrown: unknown): Problem {
  const error = asRefusal(thrown);
  const { status, title } = problemKinds[error.code];
  const detail =
    error.code === 'internal'
      ? "this is a bug in the agent; its log has the details under 'http'"
      : error.message;
  const members = error instanceof ProblemError ? error.members : {};
  return { type: 'about:blank', title, status, detail, code: error.code, ...members };
}

const isApi = (path: string): boolean => path.startsWith('/api/');

/** Under /api/ errors are `{detail}`, and wrong fields 422 with one line each. */
function sendDetail(reply: FastifyReply, problem: Problem): FastifyReply {
  const { errors } = problem;
  if (!Array.isArray(errors)) {
    const detail =
      problem.code === 'bad-request' && problem.status !== 405
        ? [{ loc: ['body'], msg: problem.detail, type: 'value_error' }]
        : null;
    return reply
      .code(detail === null ? problem.status : 422)
      .send({ detail: detail ?? problem.detail });
  }
  const lines = (errors as { field: string; text: string }[]).map(({ field, text }) => ({
    loc: field.split('.'),
    msg: text,
    type: 'value_error',
  }));
  return reply.code(422).send({ detail: lines });
}

/** Headers and body of a problem document. */
export function problemAnswer(problem: Problem): {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
} {
  const { retryAfterS } = problemKinds[problem.code];
  return {
    headers: {
      ...(retryAfterS === null ? {} : { 'retry-after': String(retryAfterS) }),
      ...(problem.status === 401 ? { 'www-authenticate': 'Bearer' } : {}),
      'content-type': 'application/problem+json',
    },
    body: JSON.stringify(problem),
  };
}

/** Sends the problem document; the connection is closed where the request body wasn't read. */
export function sendProblem(reply: FastifyReply, problem: Problem): FastifyReply {
  const { headers, body } = problemAnswer(problem);
  const { url } = reply.request;
  if (url.startsWith('/pinning/')) {
    // The Pinning Service API has its own error format.
    const reason = problem.code.toUpperCase().replaceAll('-', '_');
    reply.code(problem.status).headers(headers).type('application/json');
    return reply.send({ error: { reason, details: problem.detail } });
  }
  // A browser asks for the token only after a Basic challenge.
  const basic = url.startsWith('/ipfs/') &&
    problem.status === 401 && { 'www-authenticate': 'Basic realm="Bellwether"' };
  if (!isApi(url))
    return reply
      .code(problem.status)
      .headers({ ...headers, ...basic })
      .send(body);
  const { 'content-type': _, ...others } = headers;
  return sendDetail(reply.headers(others), problem);
}

/**
 * These codes say that a node failed. Other refusals, such as those about keys, mean the id itself.
 */
const nodeFailures: ReadonlySet<string> = new Set([
  'unavailable',
  'timeout',
  'outcome-unknown',
  'overloaded',
  'disk-full',
  'not-leader',
  'no-quorum',
]);

/** A peer id that is no part of an address. */
const peerIds = /(?<![\w/])12D3KooW\w{44}\b/g;

/** The layers that reach other nodes know them only by their peer ids, and users by their names. */
export const withNodeNames = (problem: Problem, nameOf: (peer: string) => string): Problem =>
  nodeFailures.has(problem.code)
    ? { ...problem, detail: problem.detail.replace(peerIds, (peer) => nameOf(peer)) }
    : problem;
