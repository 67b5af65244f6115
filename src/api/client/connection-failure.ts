/** Explains why an exchange ended without an answer. */
import { connect } from 'node:tls';
import { errorText, systemCode } from '#base/error.ts';
import type { ConnectionStage } from './address.ts';
import { ClientError, type FailureReason } from './error.ts';

const handshakeMs = 1000;

/** Makes a TLS handshake and sends nothing else, so the certificate does not matter. */
function speaksTls(url: string): Promise<boolean> {
  const { hostname, port } = new URL(url);
  const host = hostname.replace(/^\[(.*)\]$/, '$1');
  const socket = connect({ host, port: Number(port || 80), rejectUnauthorized: false });
  return new Promise<boolean>((resolve) => {
    socket.once('secureConnect', () => resolve(true)).on('error', () => resolve(false));
    socket.setTimeout(handshakeMs, () => resolve(false));
  }).finally(() => socket.destroy());
}

const failure = (reason: FailureReason, url: string, message: string, cause: unknown) =>
  new ClientError('unavailable', message, { reason, url, cause });

export const unreachableAgent = (url: string, why: string, cause?: unknown): ClientError =>
  failure('unreachable', url, `no agent answers at ${url} (${why})`, cause);

export const brokenConnection = (url: string, cause: unknown): ClientError =>
  failure('broken', url, `the connection to ${url} broke off: ${errorText(cause)}`, cause);

function handshakeFailure(url: string, cause: unknown): ClientError {
  const why = errorText(cause).trim();
  if (/wrong version number|packet length too long/.test(why)) {
    const message = `${url} does not speak TLS: use ${url.replace(/^https/, 'http')}`;
    return failure('protocol', url, message, cause);
  }
  if (/^(ECONNRESET|EPIPE|ETIMEDOUT|EPROTO|ERR_SSL_.*)$/.test(systemCode(cause)))
    return brokenConnection(url, cause);
  return failure(
    'certificate',
    url,
    `the TLS certificate of ${url} is not accepted: ${why}`,
    cause,
  );
}

export async function connectionFailure(
  url: string,
  stage: ConnectionStage,
  cause: unknown,
): Promise<ClientError> {
  if (stage === 'connecting')
    return unreachableAgent(url, systemCode(cause) || errorText(cause), cause);
  if (stage === 'handshake') return handshakeFailure(url, cause);
  // A TLS port hangs up on plain HTTP, or answers with an alert.
  if (url.startsWith('http:') && (await speaksTls(url))) {
    const message = `${url} speaks only TLS: use ${url.replace(/^http/, 'https')}`;
    return failure('protocol', url, message, cause);
  }
  if (!systemCode(cause).startsWith('HPE_')) return brokenConnection(url, cause);
  const message = `what answers at ${url} is no agent: ${errorText(cause)}`;
  return failure('not-an-agent', url, message, cause);
}
