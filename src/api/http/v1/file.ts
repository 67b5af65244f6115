/** The routes for browsing: the pins in a chosen order, and one folder or file inside a pin. */

import { z } from 'zod';
import { cidField } from '#base/wire/files/pin-fields.ts';
import { cursorSchema, fileOrders, offsetMax } from '#cluster/catalog/pins/query-files.ts';
import { localRead } from '#files/pins/api.ts';
import { limit, readFields, wholeNumber } from '../server/fields.ts';
import { withFreshness } from '../server/fresh-reads.ts';
import { byReference } from '../server/name-tokens.ts';
import { type Route, route } from '../server/route.ts';
import type { DescribeEntry, EntryDeps } from './file-entry.ts';

const name = z.string().max(512).optional();
const descending = z.stringbool().default(false);
const entryQuery = z.strictObject({
  /** With `usage`, the `bytes` of a folder are those of all files below it. */
  sort: z.enum(['name', 'size', 'usage']).optional(),
  descending,
  contains: name.describe('Only entries whose names contain this, in any case'),
  offset: wholeNumber(0).default(0),
  limit,
  ...readFields,
});
const entryAnswers = {
  200: { description: "A file's size and type, or a page of a folder", schema: 'FileEntry' },
  404: { description: 'Not pinned, or nothing is there under this path' },
} as const;

export function createFileRoutes(agent: EntryDeps): Route[] {
  // The UnixFS libraries are loaded by the first request that needs them.
  let reader: Promise<DescribeEntry> | null = null;
  const describe: DescribeEntry = async (asked, exchange) => {
    reader ??= import('./file-entry.ts').then((module) => module.createEntryReader(agent));
    return (await reader)(asked, exchange);
  };
  return [
    route({
      operationId: 'listFiles',
      method: 'GET',
      url: '/v1/files',
      summary: 'Pins, or with `tree` names and loose pins, by name, size or date',
      access: 'read',
      confirms: 'always',
      query: z.strictObject({
        sort: z.enum(fileOrders).default('name'),
        descending,
        /** Lists the names and the loose pins in place of all pins. */
        tree: z.stringbool().default(false),
        contains: name,
        name,
        after: cursorSchema.optional(),
        offset: wholeNumber(0, offsetMax).default(0),
        limit,
        ...readFields,
      }),
      answers: { 200: { description: 'A page, and the totals of all pages', schema: 'FilePage' } },
      handle: async ({ query }, { reply }) => {
        const { value, ...fresh } = await (query.tree
          ? agent.pinset.pins.tree(query)
          : agent.query('pins.sorted', query, localRead));
        const pins = value.pins.map(({ createdAtMs, ...pin }) => ({
          ...pin,
          createdAt: new Date(createdAtMs).toISOString(),
        }));
        return withFreshness(reply, fresh, {
          ...value,
          pins: await agent.pinset.published.mark(pins),
        });
      },
    }),
    route({
      operationId: 'getFile',
      method: 'GET',
      url: '/v1/files/{cid}',
      forOneName: byReference,
      summary: 'Describes a pinned file, or lists one level of a pinned folder',
      access: 'read',
      confirms: 'names',
      params: z.object({ cid: cidField }),
      query: entryQuery,
      answers: entryAnswers,
      handle: ({ params, query }, exchange) =>
        describe({ cid: params.cid, path: '', ...query }, exchange),
    }),
    route({
      operationId: 'getFilePath',
      method: 'GET',
      url: '/v1/files/{cid}/{*path}',
      forOneName: byReference,
      summary: 'Describes a file, or lists one level of a folder, inside a pin',
      access: 'read',
      confirms: 'names',
      params: z.object({ cid: cidField, '*': z.string().max(4096) }),
      query: entryQuery,
      answers: entryAnswers,
      handle: ({ params, query }, exchange) =>
        describe({ cid: params.cid, path: params['*'], ...query }, exchange),
    }),
  ];
}
