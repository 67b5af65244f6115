/** Turns any failure into an error of S3. Clients repeat a request after a status of 500 or 503. */
import { STATUS_CODES } from 'node:http';
import type { ErrorCode } from '#base/error.ts';
import { isOverQuota } from '#files/buckets/access.ts';
import { type S3Code, S3Error } from '#files/buckets/error.ts';
import { problemOf, withNodeNames } from '../http/server/problem.ts';
import { type Answer, xmlAnswer } from './call.ts';

/** Any other failure is transient or limited to this node, and becomes `ServiceUnavailable`. */
const codes: Partial<Record<ErrorCode, S3Code>> = {
  'bad-request': 'InvalidRequest',
  conflict: 'InvalidRequest',
  'too-large': 'InvalidRequest',
  unauthorized: 'InvalidAccessKeyId',
  forbidden: 'AccessDenied',
  'needs-confirmation': 'AccessDenied',
  'not-built': 'NotImplemented',
  'disk-full': 'InsufficientStorage',
  overloaded: 'SlowDown',
  damaged: 'InternalError',
  internal: 'InternalError',
};

export interface Failure {
  readonly answer: Answer;
  readonly isBug: boolean;
}

interface RequestContext {
  readonly requestId: string;
  /** The causes of this node's own failures may name members, which a stranger must not learn. */
  readonly isAuthenticated: boolean;
}

export function failureOf(
  thrown: unknown,
  nameOf: (peer: string) => string,
  { requestId, isAuthenticated }: RequestContext,
): Failure {
  const problem = withNodeNames(problemOf(thrown), nameOf);
  const code = isOverQuota(thrown) ? 'QuotaExceeded' : codes[problem.code];
  const { s3Code, status, message } =
    thrown instanceof S3Error ? thrown : new S3Error(code ?? 'ServiceUnavailable', problem.detail);
  const shown =
    isAuthenticated || status < 500 || s3Code === 'SlowDown' ? message : STATUS_CODES[status];
  // No XML parser of a client takes a control character.
  const Message = `${shown}`.toWellFormed().replace(/[\p{Cc}\ufffe\uffff]/gu, '?');
  const answer = { ...xmlAnswer('Error', { Code: s3Code, Message, RequestId: requestId }), status };
  return { answer, isBug: problem.code === 'internal' };
}
