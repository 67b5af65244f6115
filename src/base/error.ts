/**
 * The error class for all failures caused by input or environment. `code` is a closed union that
 * callers switch on; the HTTP status and the exit code are derived from it.
 */
const errorCodes = [
  'bad-request', // the caller's input is wrong; the text names field, value and what is accepted
  'not-found',
  'conflict', // compare-and-set failed: the version is not the expected one
  'forbidden', // this node may not do that (a leecher's port refuses writes)
  'unauthorized', // no or wrong token
  'not-leader', // no leader is known or it changed meanwhile; nothing was done
  'no-quorum', // a leader cannot reach a majority; nothing was done
  'overloaded', // a bounded queue is full; nothing was done, try later
  'outcome-unknown', // it may or may not have happened; ask again with the same idempotency key
  'session-expired',
  'epoch-mismatch', // the peer belongs to another epoch of the cluster
  'cluster-mismatch', // the peer belongs to another cluster
  'token-wrong', // a join token that is mistyped, or that the cluster never made
  'token-used', // a join token lets one machine in, once
  'token-expired',
  'network-key-mismatch', // the other side has another network key
  'certificate-missing', // a peer that has shown no certificate
  'certificate-invalid', // not signed by this cluster's authority, or not for this key
  'certificate-expired', // expired or not yet valid, by this node's clock
  'certificate-revoked',
  'authority-retired', // signed by a retired CA key
  'role-not-certified', // the certificate does not allow what is asked or configured
  'damaged', // a stored file fails its check; the text names file and offset
  'disk-full',
  'already-running', // another agent holds the data folder
  'port-in-use',
  'timeout',
  'unavailable', // content or a peer can't be reached now
  'too-large',
  'not-built', // the feature is not there yet; the text says so
  'daemon-external', // the daemon is only monitored; someone else starts and stops it
  'daemon-off', // the daemon is switched off in the configuration
  'cooling-down', // the daemon was healed a moment ago; wait or force
  'needs-confirmation', // possibly unintended; the text explains how to confirm it
  'stopped', // the agent is stopping
  'internal',
] as const;
export type ErrorCode = (typeof errorCodes)[number];

export const isErrorCode = (text: string): text is ErrorCode =>
  (errorCodes as readonly string[]).includes(text);

/** A copy's `lastError` begins with a code for programs. A person reads the rest. */
export const withoutCode = (text: string): string =>
  text.replace(/^([a-z-]+): /, (prefix, code: string) => (isErrorCode(code) ? '' : prefix));

/** The code that `withoutCode` removes, or null. */
export const leadingCodeOf = (text: string): ErrorCode | null =>
  errorCodes.find((code) => text.startsWith(`${code}: `)) ?? null;

export class AgentError extends Error {
  override readonly name: string = 'AgentError';
  readonly code: ErrorCode;
  constructor(code: ErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

/** The message of any thrown value. */
export const errorText = (thrown: unknown): string =>
  thrown instanceof Error ? thrown.message : String(thrown);

/** EDQUOT on Linux and on macOS. Node has no name for it. */
const quotaErrnos: readonly unknown[] = [-122, -69];

/** The error code the operating system gave, or an empty text. */
export function systemCode(thrown: unknown): string {
  const { code, errno } = (thrown ?? {}) as { code?: unknown; errno?: unknown };
  if (quotaErrnos.includes(errno)) return 'EDQUOT';
  return typeof code === 'string' ? code : '';
}

export const isDiskFull = (thrown: unknown): boolean =>
  ['ENOSPC', 'EDQUOT'].includes(systemCode(thrown));

/** Whether the process ran out of descriptors or memory, which says nothing about any file. */
export const isExhaustion = (thrown: unknown): boolean =>
  ['EMFILE', 'ENFILE', 'ENOMEM'].includes(systemCode(thrown));

/** Whatever was thrown, as an AgentError; anything unknown becomes `internal`. */
export function asAgentError(thrown: unknown): AgentError {
  if (thrown instanceof AgentError) return thrown;
  return new AgentError('internal', errorText(thrown), { cause: thrown });
}
