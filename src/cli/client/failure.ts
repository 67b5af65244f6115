/** Gives the client's errors their exit codes, and the advice that names the commands' options. */

import { ClientError, type FailureReason, type Problem } from '#api/client/index.ts';
import { problemKinds } from '#api/http/server/problem.ts';
import { AgentError } from '#base/error.ts';
import { ExitError, type ExitName } from '../exit-code.ts';
import { isOwnUrl } from './is-loopback.ts';

const exitByReason: Readonly<Partial<Record<FailureReason, ExitName>>> = {
  unreachable: 'no agent',
  hung: 'no agent',
  'not-an-agent': 'no agent',
  certificate: 'refused',
  protocol: 'usage',
};

function adviceOn({ reason, code, message, url }: ClientError): string {
  if (reason === 'unreachable')
    return "; start it with 'bellwether agent', or give another node's --url";
  if (reason === 'certificate') return '; --ca-file names the CAs to trust';
  // Only the node's own token is in a file.
  if (code !== 'unauthorized' || url === null || /the (API|admin) token /.test(message)) return '';
  if (isOwnUrl(url) || !message.includes('no token')) return '. --data FOLDER takes it from there';
  return (
    ". This machine's own token is sent only to its own addresses, and " +
    `${new URL(url).hostname} is none: name the right one by --token, --token-file, --data or ` +
    '$BELLWETHER_TOKEN'
  );
}

/** Anything but an error of the client is returned as it is. */
export function explainFailure(thrown: unknown): unknown {
  if (!(thrown instanceof ClientError)) return thrown;
  const { code, reason } = thrown;
  const message = `${thrown.message}${adviceOn(thrown)}`;
  const exit = code === 'outcome-unknown' ? undefined : exitByReason[reason];
  if (exit !== undefined) return new ExitError(exit, message, { cause: thrown });
  // A newer agent may send an unknown code.
  return new AgentError(code in problemKinds ? code : 'internal', message, { cause: thrown });
}

/** A `not-found`, with the applied index of the node that answered. */
export type Missing = Omit<Problem, 'cid'> & { readonly appliedIndex: number };

/** For `catch`: returns a `not-found` problem, and rethrows any other error. */
export function asMissing(thrown: unknown): Missing {
  const problem = thrown instanceof ClientError ? thrown.problem : null;
  if (problem?.code !== 'not-found' || problem.appliedIndex === undefined) throw thrown;
  return { ...problem, appliedIndex: problem.appliedIndex };
}

/** For `catch`: returns null for `not-found`, and rethrows any other error. */
export function nullIfMissing(thrown: unknown): null {
  if (thrown instanceof ClientError && thrown.problem?.code === 'not-found') return null;
  throw thrown;
}
