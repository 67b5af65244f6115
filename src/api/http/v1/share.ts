/** The routes that make, list and remove secret links. */
import { z } from 'zod';
import { timeText } from '#base/system/time-text.ts';
import { cidField } from '#base/wire/files/pin-fields.ts';
import { type ShareRow, shareId, shareIdOf, sharePathPrefix } from '#base/wire/files/share.ts';
import { localRead } from '#files/pins/api.ts';
import { type PublicAddress, shareUrlOf } from '#files/publish/address.ts';
import { shareSecondsMax } from '#files/publish/shares/rules.ts';
import type { Pinset } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import { allowSecret, orDuration, readFields, timeoutMs } from '../server/fields.ts';
import { type Route, route, type Sent } from '../server/route.ts';

function shown(share: ShareRow): Sent<'Share'> {
  const { path, cid, isFolder, createdBy } = share;
  return {
    id: shareIdOf(share.sha256),
    path,
    cid,
    type: isFolder ? 'directory' : 'file',
    createdAt: timeText(share.createdAtMs),
    createdBy,
    expiresAt: timeText(share.expiresAtMs),
    ...(share.isSuspended && { suspended: true }),
  };
}

function urlPathOf({ isFolder, name }: ShareRow, secret: string): string {
  // A browser would take a name of only dots for a step out of the link.
  const last = isFolder || /^\.\.?$/.test(name) ? '' : encodeURIComponent(name.toWellFormed());
  return `${sharePathPrefix}${secret}/${last}`;
}

export function createShareRoutes(
  { shares }: Pick<Pinset, 'shares'>,
  publicAddress: () => PublicAddress | null,
): Route[] {
  return [
    route({
      operationId: 'createShare',
      method: 'POST',
      url: '/v1/shares',
      summary: 'Makes a secret link to a file or folder as it is now',
      access: 'write',
      query: z.strictObject({ timeoutMs, allowSecret }),
      body: z.strictObject({
        path: cidField.describe("@NAME or a pin's CID, optionally with a path"),
        ttlSeconds: orDuration(z.number().min(1).max(shareSecondsMax), 1000),
      }),
      answers: {
        201: { description: 'The share; its link is shown only here', schema: 'ShareCreated' },
        404: { description: 'Not pinned, or nothing is there under this path' },
        409: {
          description: 'It looks secret, or its pin expires sooner',
        },
      },
      handle: async ({ query, body: { path, ttlSeconds } }, { request, reply }) => {
        const asked = { ...query, path, ttlMs: ttlSeconds * 1000 };
        const { share, secret, warnings } = await shares.create(callerOf(request), asked);
        const urlPath = urlPathOf(share, secret);
        reply.code(201).header('cache-control', 'no-store');
        return { ...shown(share), url: shareUrlOf(publicAddress(), urlPath), urlPath, warnings };
      },
    }),
    route({
      operationId: 'listShares',
      method: 'GET',
      url: '/v1/shares',
      summary: 'The shares that have not ended, newest first, without their links',
      access: 'read',
      confirms: 'always',
      query: z.strictObject(readFields),
      answers: { 200: { description: 'Shares', schema: 'ShareList' } },
      handle: async () => ({ shares: (await shares.list(localRead)).map(shown) }),
    }),
    route({
      operationId: 'deleteShare',
      method: 'DELETE',
      url: '/v1/shares/{id}',
      summary: 'Ends a share on every gateway',
      access: 'write',
      params: z.strictObject({
        id: z.string().regex(shareId, "It takes the 12 digits that 'share ls' shows"),
      }),
      query: z.strictObject({ timeoutMs }),
      answers: {
        200: { description: 'No gateway serves it any more', schema: 'Share' },
        404: { description: 'There is no such share' },
      },
      handle: async ({ params, query }, { request }) =>
        shown(await shares.remove(callerOf(request), params.id, query.timeoutMs)),
    }),
  ];
}
