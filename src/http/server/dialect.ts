/** Another program's API, served on a port of its own under the access rules of ours. */
import type { FastifyReply } from 'fastify';
import type { AgentError } from '../../base/error.ts';
import type { Scope } from '../../wire/api-token.ts';
import type { Problem } from './problem.ts';
import type { Route } from './route.ts';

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
  return url === '/ipfs/gc' ? 'admin' : 'write';
}

export function sendError(dialect: Dialect, reply: FastifyReply, problem: Problem): FastifyReply {
  const { status, body } = dialect.errorOf(problem);
  if (status === 401) reply.header('www-authenticate', 'Basic realm="Bellwether"');
  return reply.code(status).type('application/json').send(body);
}
