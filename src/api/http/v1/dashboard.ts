/** Serves the dashboard's built files. They hold no data, so they need no token. */
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import type { Agent } from '../agent.ts';
import { type Exchange, type Route, route } from '../server/route.ts';

const types = {
  'index.html': 'text/html; charset=utf-8',
  'app.js': 'text/javascript; charset=utf-8',
  'app.css': 'text/css; charset=utf-8',
  'icon.svg': 'image/svg+xml',
} as const;
type FileName = keyof typeof types;

/** Nothing inline and nothing from elsewhere runs, and no text can become markup. */
const policy = [
  "default-src 'none'",
  ...['script', 'style'].map((kind) => `${kind}-src 'self'`),
  // Of other agents, the page may only ask whether they are the member that it looks for.
  "connect-src 'self' http://*:*/ui/node/ https://*:*/ui/node/",
  // For previews; web/src/parts/preview.tsx says why these are safe.
  "img-src 'self' data:",
  "media-src 'self' blob:",
  'frame-src data: blob:',
  ...['base-uri', 'form-action', 'frame-ancestors'].map((name) => `${name} 'none'`),
  "require-trusted-types-for 'script'",
].join('; ');

const folder = new URL(
  import.meta.url.endsWith('.ts') ? '../../../../dist/web/' : './web/',
  import.meta.url,
);

async function send(name: FileName, { request, reply }: Exchange): Promise<unknown> {
  const bytes = await readFile(new URL(name, folder)).catch((cause: unknown) => {
    throw new AgentError('not-built', 'the dashboard is not built: run npm run build', { cause });
  });
  const etag = `W/"${hash('sha256', bytes, 'base64url')}"`;
  reply.type(types[name]).headers({
    etag,
    vary: 'accept-encoding',
    'cache-control': 'no-cache',
    'content-security-policy': policy,
    'cross-origin-opener-policy': 'same-origin',
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
  });
  if (request.headers['if-none-match'] === etag) return reply.code(304).send();
  if (!/\bgzip\b/.test(request.headers['accept-encoding'] ?? '')) return reply.send(bytes);
  return reply.header('content-encoding', 'gzip').send(await promisify(gzip)(bytes));
}

export const createDashboardRoutes = (agent: Pick<Agent, 'peerId'>): Route[] => [
  route({
    operationId: 'confirmNode',
    method: 'GET',
    url: '/ui/node/{peerId}',
    summary: 'Tells a page of any origin whether this is the member with that peer id',
    access: 'read',
    open: true,
    params: z.object({ peerId: z.string().max(128) }),
    answers: { 200: { description: 'The answer', schema: z.object({ matches: z.boolean() }) } },
    handle: ({ params }, { reply }) => {
      reply.headers({ 'access-control-allow-origin': '*', 'cache-control': 'no-store' });
      return { matches: params.peerId === agent.peerId() };
    },
  }),
  route({
    operationId: 'getDashboard',
    method: 'GET',
    url: '/',
    summary: 'The dashboard',
    access: 'read',
    open: true,
    answers: { 200: { description: 'The page', types: ['text/html'] } },
    handle: (_, exchange) => send('index.html', exchange),
  }),
  route({
    operationId: 'getDashboardFile',
    method: 'GET',
    url: '/ui/{file}',
    summary: "The dashboard's script, styles and icon",
    access: 'read',
    open: true,
    params: z.object({ file: z.enum(['app.js', 'app.css', 'icon.svg']) }),
    answers: {
      200: { description: 'The file', types: ['text/javascript', 'text/css', 'image/svg+xml'] },
    },
    handle: ({ params }, exchange) => send(params.file, exchange),
  }),
];
