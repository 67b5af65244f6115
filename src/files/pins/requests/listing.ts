/**
 * Lists pinning requests. Every page must count all matches, which takes each request's status,
 * and kubo asks for pages of ten. So the first page remembers the matches that it counted, and the
 * following pages read only their own requests again. That keeps a whole listing linear.
 */
import { LRUCache } from 'lru-cache';
import type { Ms } from '#base/brand.ts';
import { type RequestedPin, statuses } from '#base/wire/files/pinning.ts';
import { type CatalogReader, latestRead, localRead } from '../api.ts';
import { type PinningRequest, readRequestRow, requestRows, rowPages } from './rows.ts';
import { filterOf, type Progress, type RequestFilter } from './rules.ts';

const statusesAtOnce = 32;
const cursorsMax = 16;
/** A client that pauses for longer gets a fresh count. */
const cursorKeptMs: Ms = 10_000;

export interface RequestStatus extends Progress {
  readonly requestid: string;
  readonly created: string;
  readonly pin: RequestedPin;
  readonly delegates: readonly string[];
}

export type ListQuery = RequestFilter & { readonly limit: number };

export interface RequestPage {
  /** Includes the matches beyond the page. */
  readonly count: number;
  readonly results: RequestStatus[];
}

/** A page, and the creation times of the matches after it, oldest first. */
interface Found {
  readonly results: RequestStatus[];
  readonly later: Ms[];
}

/** The same for all queries that continue one listing at one place. */
const cursorKey = ({ limit: _, before, ...filters }: ListQuery): string =>
  JSON.stringify([before === undefined ? null : Date.parse(before), filters]);

function wantedStatuses({ status, cid, name, meta }: ListQuery): ReadonlySet<string> {
  // Without any filter only successful pins are listed. A search finds requests in every status.
  return new Set(status ?? ((cid ?? name ?? meta) === undefined ? ['pinned'] : statuses));
}

export function createListing(
  deps: CatalogReader,
  statusOf: (request: PinningRequest) => Promise<RequestStatus>,
): (query: ListQuery) => Promise<RequestPage> {
  const cursors = new LRUCache<string, Ms[]>({ max: cursorsMax, ttl: cursorKeptMs });

  async function withStatus(some: PinningRequest[], query: ListQuery): Promise<RequestStatus[]> {
    const wanted = wantedStatuses(query);
    return (await Promise.all(some.map(statusOf))).filter(({ status }) => wanted.has(status));
  }

  async function begin(query: ListQuery): Promise<Found> {
    const matches = filterOf(query);
    const takesAnyStatus = wantedStatuses(query).size === statuses.length;
    const results: RequestStatus[] = [];
    const later: Ms[] = [];
    for await (const page of rowPages(deps, requestRows, latestRead())) {
      const matching = page.map(({ value }) => value).filter(matches);
      while (matching.length > 0) {
        const some = matching.splice(0, statusesAtOnce);
        if (takesAnyStatus && results.length === query.limit) {
          later.push(...some.map(({ createdMs }) => createdMs));
          continue;
        }
        const found = await withStatus(some, query);
        results.push(...found.splice(0, query.limit - results.length));
        later.push(...found.map(({ created }) => Date.parse(created)));
      }
    }
    return { results, later: later.reverse() };
  }

  /** Skips the requests that were removed, or changed their status, since they were counted. */
  async function resume(query: ListQuery, later: Ms[]): Promise<Found> {
    const results: RequestStatus[] = [];
    while (results.length < query.limit && later.length > 0) {
      const times = later.splice(-Math.min(statusesAtOnce, query.limit - results.length)).reverse();
      const found = await Promise.all(
        times.map((ms) => readRequestRow(deps, requestRows, ms, localRead)),
      );
      const remaining = found.flatMap((row) => row?.value ?? []);
      results.push(...(await withStatus(remaining, query)));
    }
    return { results, later };
  }

  return async (query) => {
    const key = cursorKey(query);
    const cursor = cursors.get(key);
    cursors.delete(key);
    const { results, later } = await (cursor ? resume(query, cursor) : begin(query));
    if (later.length > 0)
      cursors.set(cursorKey({ ...query, before: results.at(-1)?.created }), later);
    return { count: results.length + later.length, results };
  };
}
