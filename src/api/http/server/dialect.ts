/** Another program's API, served on a port of its own under the access rules of ours. */
import { finished } from 'node:stream';
import type { FastifyReply } from 'fastify';
import type { Ms } from '#base/brand.ts';
import type { AgentError } from '#base/error.ts';
import type { Scope } from '#base/wire/trust/api-token.ts';
import type { Problem } from './problem.ts';
import type { Route } from './route.ts';

const uploadMsMax: Ms = 5000;

export interface Dialect {
  /** The setting that names its port. */
  readonly setting: string;
  readonly routes: readonly Route[];
  errorOf(problem: Problem): { readonly status: number; readonly body: object };
  /** The refusal of a method and path that no route has. */
  unknown(method: string, path: string): AgentError;
}

/** A dialect's writes concern content and pins, except that collecting garbage is maintenance. */
export function dialectScopeOf({ access, url }: Route): Scope {
  if (access === 'read') return 'read';
  return url.endsWith('/gc') ? 'admin' : 'write';
}

/**
 * The clients in Go ask to close the connection. If it closes while they still send, they report a
 * broken pipe in place of the refusal. So the rest of an upload is dropped first, for a while.
 */
function afterUpload({ request, raw }: FastifyReply, send: () => void): void {
  if (request.raw.complete || raw.shouldKeepAlive) {
    send();
    return;
  }
  const signal = AbortSignal.timeout(uploadMsMax);
  finished(request.raw.resume(), { signal }, () => send());
}

export function sendError(dialect: Dialect, reply: FastifyReply, problem: Problem): FastifyReply {
  const { status, body } = dialect.errorOf(problem);
  if (status === 401) reply.header('www-authenticate', 'Basic realm="Bellwether"');
  afterUpload(reply, () => reply.code(status).type('application/json').send(body));
  return reply;
}
