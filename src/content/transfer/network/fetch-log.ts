/**
 * Logs what pins do on the IPFS network, from the changes of their status. A pin is retried for
 * ever, so only its first search, its first failure and its completion get a line.
 */
import { LRUCache } from 'lru-cache';
import type { Logger } from 'pino';
import type { CidText } from '#base/brand.ts';
import { withoutCode } from '#base/error.ts';
import { hideUrlSecrets } from '#base/secrets.ts';
import {
  networkSources,
  providerIn,
  shownStatusOf,
} from '#base/wire/replication/network-status.ts';
import type { PinStatus } from '../../api.ts';

/** A pin that is removed reports no end, so the oldest are forgotten. */
const pinsMax = 10_000;

interface Search {
  /** The last provider that delivered a block. */
  provider: string | null;
  hasFailed: boolean;
}

export function createFetchLog(logger: Pick<Logger, 'info' | 'warn'>): (status: PinStatus) => void {
  const searches = new LRUCache<CidText, Search>({ max: pinsMax });
  return (status) => {
    const { cid, state, source, bytesDone: bytes, lastError } = shownStatusOf(status);
    const provider = providerIn(source);
    if ((source === networkSources.searching || provider !== null) && !searches.has(cid)) {
      searches.set(cid, { provider, hasFailed: false });
      logger.info({ cid }, 'searching the IPFS network for a pin');
    }
    const search = searches.get(cid);
    if (search === undefined) return;
    search.provider = provider ?? search.provider;
    // A running attempt has a source, and may still show the error of the attempt before.
    const isFailure = source === undefined && (state === 'unavailable' || state === 'failed');
    if (state === 'pinned') {
      searches.delete(cid);
      const facts = { cid, bytes, provider: search.provider ?? undefined };
      logger.info(facts, 'a pin is complete after a search of the IPFS network');
    } else if (isFailure && !search.hasFailed) {
      search.hasFailed = true;
      const detail = hideUrlSecrets(withoutCode(lastError ?? ''));
      logger.warn({ cid, detail }, 'a pin was not fetched from the IPFS network, and is retried');
    }
  };
}
