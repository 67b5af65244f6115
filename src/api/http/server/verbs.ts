/**
 * Handles requests that match no route. A known path with another method gets 405 and an `Allow`
 * header, which OPTIONS also returns. Any other path gets 404.
 */
import type { FastifyReply, FastifyRequest, onSendHookHandler } from 'fastify';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { problemOf, sendProblem } from './problem.ts';
import type { Route } from './route.ts';

/** The verbs that one route answers. */
export const verbsOf = ({ method, probe }: Route): string[] => {
  if (method !== 'GET') return [method];
  return probe === true ? ['GET', 'HEAD', 'OPTIONS'] : ['GET', 'HEAD'];
};

function patternOf({ url, probe }: Route): RegExp {
  const path = url.replaceAll('.', '\\.').replace(/\{\*\w+\}/, '.*');
  return new RegExp(`^${path.replace(/\{\w+\}/g, '[^/]+')}${probe === true ? '/?' : ''}$`);
}

/** OPTIONS of a probe: status and headers are the answer. */
export const withoutBody: onSendHookHandler = ({ method }, reply, payload, done) => {
  if (method === 'OPTIONS') reply.removeHeader('content-type');
  done(null, method === 'OPTIONS' ? null : payload);
};

/** The files of a name are written at one path and read at others. */
function readingHint(method: string, path: string): string {
  const [, name, below = ''] = /^\/v1\/names\/([^/]+)\/files(\/.*)?$/.exec(path) ?? [];
  if (method !== 'GET' || name === undefined) return '';
  const place = `@${name}${below}`;
  return `. GET /v1/content/${place} reads a file, and GET /v1/files/${place} lists a folder`;
}

/** Answers a request whose verb and path are no route's. */
export function createUnknown(routes: readonly Route[]) {
  const known = routes.map((route) => ({ pattern: patternOf(route), verbs: verbsOf(route) }));
  return ({ method, url }: FastifyRequest, reply: FastifyReply): FastifyReply => {
    const path = url.split('?')[0] ?? '';
    const verbs = known.flatMap((each) => (each.pattern.test(path) ? each.verbs : []));
    if (verbs.length === 0) {
      const text = `there is no ${method} ${path}; /openapi.json lists the routes`;
      return sendProblem(reply, problemOf(new AgentError('not-found', text)));
    }
    const allow = [...new Set([...verbs, 'OPTIONS'])].join(', ');
    reply.header('allow', allow);
    if (method === 'OPTIONS') return reply.code(204).send();
    const hint = readingHint(method, path);
    const text = `there is no ${method} ${path}; this path takes ${allow}${hint}`;
    const title = 'The path takes other methods';
    return sendProblem(
      reply,
      problemOf(new ProblemError('bad-request', text, { status: 405, title })),
    );
  };
}
