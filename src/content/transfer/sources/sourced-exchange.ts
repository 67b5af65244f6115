/**
 * Extends the members' block exchange with other sources. The sources are tried in tiers, and those
 * of one tier at the same time. The source that had a DAG's last block is asked first for the next.
 * Every block is verified here, whatever its source. If none has a block, the error says what each
 * one answered.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError, asAgentError, errorText } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { blockKey, matchesKey } from '../../ipld/cid-text.ts';
import { type BlockSource, markInStore } from '../../stores/block-source.ts';
import type { BlockExchange } from '../block-exchange.ts';
import type { FetchSession } from '../lookups.ts';
import type { SearchLimit } from './search-limits.ts';

const blockMsMax: Ms = 60_000;
/** A pin's last error must fit into a report. */
const reasonCharsMax = 900;

export interface Tier {
  readonly sources: readonly BlockSource[];
  readonly limit?: SearchLimit;
}

export interface Tiers {
  /** Tried before the members. */
  readonly before: readonly Tier[];
  readonly after: readonly Tier[];
}

interface Found {
  readonly source: BlockSource;
  readonly bytes: Uint8Array;
}

interface Search {
  readonly cid: CID;
  readonly signal: AbortSignal;
  readonly reasons: string[];
  /** A source that has been asked already. */
  readonly asked?: BlockSource | undefined;
}

/** Returns the verified block, or notes the reason and returns null. */
async function askOne(source: BlockSource, search: Search, msMax: Ms): Promise<Found | null> {
  const { cid, reasons } = search;
  const get = (signal: AbortSignal) => source.get(cid, signal);
  try {
    const bytes = await withDeadline(msMax, 'it', get, search.signal);
    if (bytes === null) reasons.push(`not in ${source.name}`);
    else if (!(await matchesKey(blockKey(cid), bytes)))
      reasons.push(`${source.name} sent a block that does not match its hash`);
    else {
      if (source.isStore) markInStore(bytes);
      return { source, bytes };
    }
  } catch (thrown) {
    reasons.push(`${source.name}: ${errorText(thrown).replace(/^it: /, '')}`);
  }
  return null;
}

async function race(sources: readonly BlockSource[], search: Search, msMax: Ms) {
  const over = new AbortController();
  const own = { ...search, signal: AbortSignal.any([search.signal, over.signal]) };
  const asked = sources.map(async (one) => (await askOne(one, own, msMax)) ?? Promise.reject());
  const found = await Promise.any(asked).catch(() => null);
  over.abort();
  return found;
}

async function askTiers(tiers: readonly Tier[], search: Search): Promise<Found | null> {
  for (const { sources: all, limit } of tiers) {
    const sources = all.filter((one) => one !== search.asked && one.isUsable?.() !== false);
    if (sources.length === 0) continue;
    const run = (msMax: Ms) => race(sources, search, msMax);
    const found = await (
      limit?.(blockKey(search.cid), run, search.signal) ?? run(blockMsMax)
    ).catch((thrown: unknown) => {
      search.reasons.push(`${sources.map(({ name }) => name).join(', ')}: ${errorText(thrown)}`);
      return null;
    });
    search.signal.throwIfAborted();
    if (found !== null) return found;
  }
  return null;
}

/** Returns null, with the reason in first place, if no member has the block. */
function askMembers<T>(asking: Promise<T>, { reasons }: Search): Promise<T | null> {
  return asking.catch((thrown: unknown) => {
    if (asAgentError(thrown).code !== 'unavailable') throw thrown;
    reasons.unshift(errorText(thrown));
    return null;
  });
}

const nowhere = ({ reasons }: Search): AgentError =>
  new AgentError('unavailable', reasons.join('; ').slice(0, reasonCharsMax));

export function withSources(members: BlockExchange, { before, after }: Tiers): BlockExchange {
  const lastSource = new WeakMap<FetchSession, BlockSource>();

  function sessionAt({ source }: Found): FetchSession {
    const session = { peers: new Set<string>() };
    lastSource.set(session, source);
    return session;
  }

  return {
    ...members,
    lookup: async (cid, signal, pin) => {
      const search = { cid, signal, reasons: [] };
      const near = await askTiers(before, search);
      if (near !== null) return sessionAt(near);
      const session = await askMembers(members.lookup(cid, signal, pin), search);
      if (session !== null) return session;
      const far = await askTiers(after, search);
      if (far === null) throw nowhere(search);
      return sessionAt(far);
    },
    fetch: async (session, cid, options) => {
      const asked = lastSource.get(session);
      const search = { cid, signal: options.signal, reasons: [], asked };
      let found = asked === undefined ? null : await askOne(asked, search, blockMsMax);
      if (found === null && session.peers.size === 0) found = await askTiers(before, search);
      if (found === null) {
        const bytes = await askMembers(members.fetch(session, cid, options), search);
        if (bytes !== null) return bytes;
        if (session.peers.size > 0) found = await askTiers(before, search);
      }
      found ??= await askTiers(after, search);
      if (found === null) throw nowhere(search);
      lastSource.set(session, found.source);
      return found.bytes;
    },
  };
}
