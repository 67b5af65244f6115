/**
 * Shares one status document between requests for at most 100 ms. A change of the applied index or
 * of the election state rebuilds it at once, and the remaining lease is always the current one.
 */
import type { LogIndex, Ms } from '../base/brand.ts';
import type { Status } from '../consensus/api.ts';
import type { StatusPage } from './status-document.ts';

const ageMsMax: Ms = 100;

type Election = Pick<
  Status,
  'term' | 'state' | 'leader' | 'acting' | 'cannotLeadReason' | 'leaseMsRemaining'
>;

export interface StatusCacheDeps {
  readonly monoMs: () => Ms;
  readonly appliedIndex: () => LogIndex;
  readonly election: () => Election;
  readonly build: () => Promise<StatusPage>;
}

export function createStatusCache(deps: StatusCacheDeps): () => Promise<StatusPage> {
  let cached: { key: string; atMs: Ms; page: Promise<StatusPage> } | null = null;
  return async () => {
    const { term, state, leader, acting, cannotLeadReason } = deps.election();
    const key = [deps.appliedIndex(), term, state, leader, acting, cannotLeadReason].join(' ');
    const nowMs = deps.monoMs();
    if (cached?.key !== key || nowMs - cached.atMs >= ageMsMax)
      cached = { key, atMs: nowMs, page: deps.build() };
    const page = await cached.page;
    const now = deps.election();
    const lease = {
      acting: page.election.acting && now.acting,
      leaseMsRemaining: Math.round(now.leaseMsRemaining),
    };
    return { ...page, election: { ...page.election, ...lease } };
  };
}
