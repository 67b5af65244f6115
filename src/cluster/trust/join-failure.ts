/** Says which masters did not admit a joining node, and what to do about it. */

import type { AgentError, ErrorCode } from '#base/error.ts';
import { areAllLoopback } from '#base/system/loopback.ts';

export interface JoinFailure {
  readonly address: string;
  /** The master's name, if it has shown its certificate. */
  readonly name: string | null;
  readonly error: AgentError;
}

const passing: readonly ErrorCode[] = [
  'unavailable',
  'timeout',
  'not-leader',
  'no-quorum',
  'outcome-unknown',
  'overloaded',
];

/** Whether another attempt may succeed. */
export const isPassing = ({ code }: AgentError): boolean => passing.includes(code);

function hostAndPortOf(address: string): string {
  const [, kind, host, port] = /^\/(\w+)\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? [];
  if (port === undefined) return address;
  return kind === 'ip6' ? `[${host}]:${port}` : `${host}:${port}`;
}

function failureText({ address, name, error }: JoinFailure): string {
  const place = hostAndPortOf(address);
  const who = name === null ? place : `${name} at ${place}`;
  const isSilent = error.code === 'timeout' || error.message.endsWith('aborted due to timeout');
  if (isSilent) return `${who} did not answer in time`;
  if (name !== null || !isPassing(error)) return `${who} could not admit it (${error.message})`;
  if (error.message.includes('ECONNREFUSED')) return `nothing listens at ${place}`;
  return `${who} was not reached (${error.message})`;
}

export const failuresText = (failures: readonly JoinFailure[]): string =>
  failures.map(failureText).join('; ');

/** Follows the subject "the token". */
export const onlyLoopbackText =
  "has only loopback addresses, so it works only on the master's own machine. For another " +
  'machine, start the master with a --mesh-host that it can reach, and create a new token';

export function adviceFor(failures: readonly JoinFailure[], data: string): string {
  if (failures.every(({ name }) => name === null)) {
    const isLocal = areAllLoopback(failures.map(({ address }) => address));
    return (
      "Check that a master's agent runs, and that no firewall blocks that port. " +
      `Then repeat this command: the token was not used${isLocal ? `. It ${onlyLoopbackText}` : ''}`
    );
  }
  return (
    'Check with `bellwether status` on a master that the cluster has a leader. ' +
    `Then repeat this command: the token still works for the key in ${data}, so keep that folder`
  );
}
