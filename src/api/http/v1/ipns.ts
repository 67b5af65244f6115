/** The routes for the IPNS keys of names, and for following other people's names. */

import { z } from 'zod';
import type { Pinset } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import { nameField, timeoutMs } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const params = z.object({ name: nameField });
const query = z.strictObject({ timeoutMs });
const keyCharactersMax = 16 * 1024;
const noMaster = { description: 'This node is no master' };
const absent = { description: 'No such name' };

export function createIpnsRoutes({ names }: Pick<Pinset, 'names'>): Route[] {
  return [
    route({
      operationId: 'importNameKey',
      method: 'PUT',
      url: '/v1/names/{name}/key',
      summary: 'Gives a name the secret key of an existing IPNS name; masters only',
      access: 'write',
      params,
      query,
      body: z.strictObject({
        secret: z.base64().max(keyCharactersMax).describe('The file of `ipfs key export`'),
        replace: z.boolean().default(false),
      }),
      answers: {
        200: { description: 'Committed and applied', schema: 'NameKeyImported' },
        403: noMaster,
        404: absent,
        409: { description: 'The name has another key, or another name has this one' },
      },
      handle: async ({ params: { name }, query, body }, { request }) => {
        const key = { file: Buffer.from(body.secret, 'base64'), replaces: body.replace };
        return { name, ipns: await names.importKey(callerOf(request), { name, ...query }, key) };
      },
    }),
    route({
      operationId: 'exportNameKey',
      method: 'GET',
      url: '/v1/names/{name}/key',
      summary: "A name's secret key, as `ipfs key import` takes it; masters only",
      access: 'local-write',
      params,
      query,
      answers: {
        200: { description: 'The key', schema: 'NameKey' },
        403: noMaster,
        404: { description: 'No such name, or no key that this cluster can read' },
      },
      handle: async ({ params: { name }, query }, { request, reply }) => {
        const { id, secret } = await names.exportKey(callerOf(request), name, query.timeoutMs);
        reply.header('cache-control', 'no-store');
        return { name, ipns: id, secret: Buffer.from(secret).toString('base64') };
      },
    }),
    route({
      operationId: 'followName',
      method: 'PUT',
      url: '/v1/names/{name}/follow',
      summary: "Keeps a name at the target of someone else's IPNS or DNSLink name",
      access: 'write',
      params,
      query,
      body: z.strictObject({ source: z.string().max(300) }),
      answers: {
        200: { description: 'Resolved, committed and applied', schema: 'NameFollowed' },
        409: { description: 'The name is public, or the record is older than the last one' },
        503: { description: 'No valid record was found' },
      },
      handle: async ({ params: { name }, query, body }, { request }) => {
        const { cid, version, settings } = await names.follow(callerOf(request), {
          name,
          ...body,
          ...query,
        });
        return { name, cid, version, follows: settings.follow?.source ?? null };
      },
    }),
    route({
      operationId: 'unfollowName',
      method: 'DELETE',
      url: '/v1/names/{name}/follow',
      summary: 'Stops following; the name keeps its versions',
      access: 'write',
      params,
      query,
      answers: {
        200: { description: 'Committed and applied', schema: 'NameFollowed' },
        404: absent,
      },
      handle: async ({ params: { name }, query }, { request }) => {
        const { cid, version } = await names.unfollow(callerOf(request), { name, ...query });
        return { name, cid, version, follows: null };
      },
    }),
  ];
}
