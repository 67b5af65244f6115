/** The pure rules of failover: what a failure says about a write, and what to do after it. */
import { present } from '#base/assert.ts';
import type { ErrorCode } from '#base/error.ts';
import { ClientError } from './error.ts';

/** The agent has done nothing, and the same request may succeed in a moment. */
const notNow: readonly ErrorCode[] = ['not-leader', 'no-quorum', 'overloaded'];
/** These failures may pass too, but the agent does not promise that it has done nothing. */
const interrupted: readonly ErrorCode[] = [
  'outcome-unknown',
  'unavailable',
  'timeout',
  'stopped',
  'session-expired',
];
/** Waiting is no use, but another node may differ: in its role, its token or its disk. */
const notHere: readonly ErrorCode[] = ['forbidden', 'unauthorized', 'disk-full'];

/** Whether the same address may succeed later. */
export function mayPass({ reason, code, status }: ClientError): boolean {
  if (reason === 'refused') return notNow.includes(code) || interrupted.includes(code);
  // A proxy answers with 5xx while no agent is behind it.
  if (reason === 'not-an-agent') return status !== null && status >= 500;
  return ['unreachable', 'hung', 'cut-off', 'broken'].includes(reason);
}

/** Whether a write has made its pin, and has waited in vain for the copies. */
const lacksCopies = ({ code, problem }: ClientError): boolean =>
  code === 'timeout' && problem?.cid !== undefined;

/** Whether every address would give the same result. */
export function isFinal(failure: ClientError): boolean {
  if (failure.reason === 'aborted' || lacksCopies(failure)) return true;
  return failure.reason === 'refused' && !mayPass(failure) && !notHere.includes(failure.code);
}

/** Whether a request that was sent is known to have changed nothing. */
export function didNothing({ reason, code, status }: ClientError): boolean {
  return reason === 'refused'
    ? !interrupted.includes(code) && code !== 'internal'
    : reason === 'not-an-agent' && status !== null && status >= 300 && status < 500;
}

/** Whether the caller must be told that a write which was sent may have taken effect. */
export const isUnclear = (failure: ClientError): boolean =>
  failure.reason === 'refused' ? failure.code === 'outcome-unknown' : !didNothing(failure);

/**
 * Whether a refusal also settles the earlier attempts under the same key. These two are results of
 * the log, which answers a repeated key with its first result.
 */
export const settles = ({ reason, code }: ClientError): boolean =>
  reason === 'refused' && (code === 'conflict' || code === 'not-found');

export function asUnknown(failure: ClientError, idempotencyKey: string | null): ClientError {
  const more = failure.code === 'outcome-unknown' ? '' : '; the request may still take effect';
  const details = { ...failure, idempotencyKey, cause: failure.cause };
  return new ClientError('outcome-unknown', `${failure.message}${more}`, details);
}

/** One error for the last failures of all addresses. Prefers an agent's own answer. */
export function summaryOfFailures(failures: readonly ClientError[]): ClientError {
  const last = present(failures.at(-1), 'a failure');
  if (failures.length < 2) return last;
  const refusals = failures.filter(({ reason }) => reason === 'refused');
  const main = refusals.find(mayPass) ?? refusals[0] ?? last;
  const lines = failures.map(({ reason, url, message }) =>
    reason === 'refused' ? `${url}: ${message}` : message,
  );
  return new ClientError(main.code, lines.join('\n'), { ...main, failures, cause: main.cause });
}
