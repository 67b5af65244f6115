/**
 * One-time codes that sign a browser in. A code stands for the token that asked for it, so it
 * grants nothing more, and ends with that token. Codes are kept only in this agent's memory.
 */
import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { tokenOf } from '../server/access.ts';
import { type Route, route } from '../server/route.ts';

const validMs: Ms = 600_000;
const codesMax = 64;

export function createSignInRoutes(nowMs: () => Ms = () => performance.now()): Route[] {
  const codes = new Map<string, { readonly token: string; readonly untilMs: Ms }>();
  return [
    route({
      operationId: 'createSignInCode',
      method: 'POST',
      url: '/v1/sign-in-codes',
      summary: "Makes a code that gives one browser the caller's token, within 10 minutes",
      access: 'local-write',
      answers: { 201: { description: 'The code', schema: z.object({ code: z.string() }) } },
      handle: (_, { request, reply }) => {
        const code = randomBytes(24).toString('hex');
        codes.set(code, { token: tokenOf(request) ?? '', untilMs: nowMs() + validMs });
        const [oldest = ''] = codes.keys();
        if (codes.size > codesMax) codes.delete(oldest);
        reply.code(201).header('cache-control', 'no-store');
        return { code };
      },
    }),
    route({
      operationId: 'signIn',
      method: 'POST',
      url: '/ui/sign-in',
      summary: 'Exchanges a sign-in code for its token, once',
      access: 'read',
      open: true,
      body: z.strictObject({ code: z.string().max(64) }),
      answers: {
        200: { description: 'The token', schema: z.object({ token: z.string() }) },
        401: { description: 'The code is unknown, used or expired' },
      },
      handle: ({ body: { code } }, { reply }) => {
        const found = codes.get(code);
        codes.delete(code);
        if (found === undefined || nowMs() >= found.untilMs)
          throw new AgentError(
            'unauthorized',
            "this link was used or has expired; 'bellwether ui' prints a new one",
          );
        reply.header('cache-control', 'no-store');
        return { token: found.token };
      },
    }),
  ];
}
