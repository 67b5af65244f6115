/**
 * Lists pinning requests. Every page must count all matches, which takes each request's status,
 * and kubo asks for pages of ten. So the first page remembers the matches that it counted, and the
 * following pages read only their own requests again. That keeps a whole listing linear.
 */
import type { Ms } from '../../base/brand.ts';
import { type ListQuery, type PinStatus, statuses } from '../../http/compat/pinning/schemas.ts';
import type { PinRequests } from './requests.ts';
import type { PinRequest } from './rows.ts';
import { filterOf } from './status.ts';

const statusesAtOnce = 32;
const cursorsMax = 16;
/** A client that pauses for longer gets a fresh count. */
const cursorKeptMs: Ms = 10_000;

export interface Page {
  readonly count: number;
  readonly results: PinStatus[];
}

export interface ListingDeps {
  readonly requests: Pick<PinRequests, 'pages' | 'createdAt'>;
  readonly statusOf: (request: PinRequest) => Promise<PinStatus>;
}

/** A page, and the creation times of the matches after it, oldest first. */
interface Progress {
  readonly results: PinStatus[];
  readonly rest: Ms[];
}

/** The same for all queries that continue one listing at one place. */
const cursorKey = ({ limit: _, before, ...filters }: ListQuery): string =>
  JSON.stringify([before === undefined ? null : Date.parse(before), filters]);

function wantedStatuses({ status, cid, name, meta }: ListQuery): ReadonlySet<string> {
  // Without any filter only successful pins are listed. A search finds requests in every status.
  return new Set(status ?? ((cid ?? name ?? meta) === undefined ? ['pinned'] : statuses));
}

export function createListing(deps: ListingDeps): (query: ListQuery) => Promise<Page> {
  const cursors = new Map<string, { readonly rest: Ms[]; readonly untilMs: Ms }>();

  async function withStatus(some: PinRequest[], query: ListQuery): Promise<PinStatus[]> {
    const wanted = wantedStatuses(query);
    return (await Promise.all(some.map(deps.statusOf))).filter(({ status }) => wanted.has(status));
  }

  async function begin(query: ListQuery): Promise<Progress> {
    const matches = filterOf(query);
    const takesAnyStatus = wantedStatuses(query).size === statuses.length;
    const results: PinStatus[] = [];
    const rest: Ms[] = [];
    for await (const page of deps.requests.pages()) {
      const matching = page.filter(matches);
      while (matching.length > 0) {
        const some = matching.splice(0, statusesAtOnce);
        if (takesAnyStatus && results.length === query.limit) {
          rest.push(...some.map(({ createdMs }) => createdMs));
          continue;
        }
        const found = await withStatus(some, query);
        results.push(...found.splice(0, query.limit - results.length));
        rest.push(...found.map(({ created }) => Date.parse(created)));
      }
    }
    return { results, rest: rest.reverse() };
  }

  /** Skips the requests that were removed, or changed their status, since they were counted. */
  async function resume(query: ListQuery, rest: Ms[]): Promise<Progress> {
    const results: PinStatus[] = [];
    while (results.length < query.limit && rest.length > 0) {
      const times = rest.splice(-Math.min(statusesAtOnce, query.limit - results.length)).reverse();
      const found = await Promise.all(times.map(deps.requests.createdAt));
      const remaining = found.filter((request) => request !== null);
      results.push(...(await withStatus(remaining, query)));
    }
    return { results, rest };
  }

  function remember(key: string, rest: Ms[]): void {
    const nowMs = performance.now();
    for (const [oldest, { untilMs }] of cursors)
      if (cursors.size >= cursorsMax || untilMs < nowMs) cursors.delete(oldest);
    cursors.set(key, { rest, untilMs: nowMs + cursorKeptMs });
  }

  return async (query) => {
    const key = cursorKey(query);
    const cursor = cursors.get(key);
    cursors.delete(key);
    const { results, rest } =
      cursor !== undefined && performance.now() <= cursor.untilMs
        ? await resume(query, cursor.rest)
        : await begin(query);
    if (rest.length > 0) remember(cursorKey({ ...query, before: results.at(-1)?.created }), rest);
    return { count: results.length + rest.length, results };
  };
}
