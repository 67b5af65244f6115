/** Writes a request to the audit log once its outcome is known. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Answer } from '#base/wire/answers/answer.ts';
import { withoutShareSecrets } from '#base/wire/files/share.ts';
import type { AuditLog, Caller, Change } from '#cluster/access/api.ts';
import type { Exchange, Route } from './route.ts';

const pathCharactersMax = 1024;
const subjectsMax = 1000;
const subjectCharactersMax = 128;
/** An entry has room for this many whole paths. */
const fewSubjects = 50;

/** These reads hand out the cluster's secrets. */
const secretReads = new Set([
  '/v1/backup',
  '/v1/federation/service.json',
  '/v1/names/{name}/key',
  '/v1/s3-seed',
]);

/** It comes every few seconds, and would push all other entries out of the log. */
const renewal = '/v1/locks/{name}/renew';

/** For a route that needs the token: whether its requests are recorded. */
export const isAudited = ({ method, url }: Route): boolean =>
  method === 'GET' ? secretReads.has(url) : url !== renewal;

const subjectFields = ['cid', 'key', 'id', 'requestid', 'node', 'to', 'daemon_name', 'action'];
const listFields = ['operations', 'pin', 'unpin'];

/** The names in a body or an answer that say what was changed. */
function subjectsOf(value: unknown, isItem = false): string[] {
  if (typeof value === 'string') return isItem ? [value] : [];
  if (typeof value !== 'object' || value === null) return [];
  const fields = value as Readonly<Record<string, unknown>>;
  const items = isItem ? [] : listFields.map((name) => fields[name]).filter(Array.isArray);
  return [
    ...subjectFields.map((name) => fields[name]).filter((one) => typeof one === 'string'),
    ...items.flat().flatMap((item) => subjectsOf(item, true)),
  ];
}

/** The changes of an edit, such as `move /a to /b`. The body may be one that was refused. */
function editsIn(body: unknown): string[] {
  const { changes } = (body ?? {}) as { readonly changes?: unknown };
  if (!Array.isArray(changes)) return [];
  return changes.slice(0, subjectsMax).flatMap((change) => {
    const { type, path, from, to, source }: Readonly<Record<string, unknown>> = change ?? {};
    const paths = [path, from, to].filter((one) => typeof one === 'string');
    if (typeof type !== 'string' || paths.length === 0) return [];
    const origin = typeof source === 'string' ? ` from ${source}` : '';
    return `${type} /${paths.join(' to /')}${origin}`;
  });
}

/** The names and CIDs of the pins that an adoption has removed. Its body only offers some. */
function removalsIn(body: unknown, answer: unknown): string[] {
  const { dryRun } = (body ?? {}) as { readonly dryRun?: unknown };
  const { pins = [] } = (answer ?? {}) as Partial<Answer<'AdoptedRemovals'>>;
  return dryRun === true ? [] : pins.flatMap(({ name, cid }) => (name ? [name, cid] : cid));
}

/** A token or a share's link may be sent by mistake in any field. `ipfs` sends --api-auth along. */
const withoutSecrets = (text: string): string =>
  withoutShareSecrets(text).replace(/(?<=bwat_\w{12}_)\w+|(?<=[?&]api-auth=)[^&]+/g, '***');

const answers = new WeakMap<FastifyRequest, unknown>();

/** A `preSerialization` hook. The CID of an upload is known only from the answer. */
export function keepAnswer(
  request: FastifyRequest,
  _reply: FastifyReply,
  payload: unknown,
  done: (error: null, payload: unknown) => void,
): void {
  answers.set(request, payload);
  done(null, payload);
}

/** Adds CIDs to the entry of a request whose answer is streamed. */
export function noteSubjects(request: FastifyRequest, cids: readonly string[]): void {
  const earlier = subjectsOf(answers.get(request));
  answers.set(request, { pin: [...earlier, ...cids].slice(0, subjectsMax) });
}

/** `describe` is called once the request has ended. */
export function auditChange(
  log: AuditLog,
  token: Caller,
  { request, reply: { raw } }: Exchange,
  describe: () => Pick<Change, 'path' | 'subjects'>,
): void {
  const address = request.socket.remoteAddress ?? null;
  const record = (): void => {
    const { path, subjects } = describe();
    const charactersMax = subjects.length > fewSubjects ? subjectCharactersMax : pathCharactersMax;
    log.record({
      token,
      method: request.method,
      path: withoutSecrets(path).slice(0, pathCharactersMax),
      // JSON escapes of control characters would exceed the size of an entry.
      subjects: subjects
        .slice(0, subjectsMax)
        .map(withoutSecrets)
        .map((one) => one.slice(0, charactersMax).replace(/[\p{Cc}\p{Cs}"\\]/gu, '?')),
      status: raw.headersSent ? raw.statusCode : null,
      address,
    });
  };
  if (raw.closed) record();
  else raw.once('close', record);
}

export function auditRequest(
  log: AuditLog,
  token: Caller,
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  auditChange(log, token, { request, reply }, () => {
    // A PUT names its subject in the path, and its body may be the user's own data.
    if (request.method !== 'POST') return { path: request.url, subjects: [] };
    const route = request.routeOptions.url;
    if (route === '/v1/adoption/removals')
      return { path: request.url, subjects: removalsIn(request.body, answers.get(request)) };
    const named = [request.body, answers.get(request)];
    const subjects = [...new Set(named.flatMap((value) => subjectsOf(value)))];
    const isEdit = route?.endsWith('/files');
    return {
      path: request.url,
      subjects: isEdit ? [...subjects, ...editsIn(request.body)] : subjects,
    };
  });
}
