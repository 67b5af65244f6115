/** The routes of the HTTP API that mark pins as public, and list all that is public. */
import { z } from 'zod';
import { timeText } from '#base/system/time-text.ts';
import { cidField } from '#base/wire/files/pin-fields.ts';
import type { Fallback } from '#cluster/catalog/names/names.ts';
import { unlessExpired } from '#files/names/rules.ts';
import { type PublicAddress, publicUrlOf } from '#files/publish/address.ts';
import type { Pinset } from '../agent.ts';
import { allowSecret, readFields, timeoutMs } from '../server/fields.ts';
import { type Route, route } from '../server/route.ts';

const params = z.object({ cid: cidField });
const query = z.strictObject({ timeoutMs });
const publishQuery = query.extend({ allowSecret });
const written = { description: 'Committed and applied', schema: 'PublicWritten' } as const;

/** The previous version whose files are served now, or null. */
export function shownFallback(last: Fallback | null): { cid: string; until: string } | null {
  const fallback = unlessExpired(last, Date.now());
  return fallback && { cid: fallback.cid, until: timeText(fallback.untilMs) };
}

export function createPublicRoutes(
  { published }: Pick<Pinset, 'published'>,
  publicAddress: () => PublicAddress | null,
): Route[] {
  async function set(text: string, isPublic: boolean, how: z.infer<typeof publishQuery>) {
    const { notes, ...state } = await published.set(text, { isPublic, ...how });
    const warnings = isPublic ? [...notes, ...(await published.check(state.cid))] : [];
    return { ...state, url: state.public ? publicUrlOf(publicAddress(), state) : null, warnings };
  }

  return [
    route({
      operationId: 'listPublic',
      method: 'GET',
      url: '/v1/public',
      summary: 'The names and pins that the public gateway serves',
      access: 'read',
      confirms: 'always',
      query: z.strictObject(readFields),
      answers: {
        200: {
          description: "With their URLs at this node's gateway, or else at another member's",
          schema: 'PublicList',
        },
      },
      handle: async () => {
        const { names, pins } = await published.roots();
        return {
          names: names.map(({ fallback, ...one }) => ({
            ...one,
            url: publicUrlOf(publicAddress(), one),
            previous: shownFallback(fallback),
            announcement: published.announcementOf(one),
          })),
          pins: pins.map((pin) => ({
            ...pin,
            url: publicUrlOf(publicAddress(), { cid: pin.cid }),
            announcement: published.announcementOf({ cid: pin.cid }),
          })),
        };
      },
    }),
    route({
      operationId: 'publishPin',
      method: 'PUT',
      url: '/v1/public/{cid}',
      summary: 'Lets the public gateway serve a pin',
      access: 'write',
      params,
      query: publishQuery,
      answers: {
        200: written,
        404: { description: 'Not pinned' },
        409: { description: 'It looks secret' },
      },
      handle: ({ params, query }) => set(params.cid, true, query),
    }),
    route({
      operationId: 'unpublishPin',
      method: 'DELETE',
      url: '/v1/public/{cid}',
      summary: "Makes a pin private, unless it is a public name's current version",
      access: 'write',
      params,
      query,
      answers: { 200: written },
      handle: ({ params, query }) => set(params.cid, false, query),
    }),
  ];
}
