/** How a copy's status says what its node does on the IPFS network. Members compare these texts. */
import { withoutCode } from '../../error.ts';
import type { CopyStatus } from '../cluster/node-message.ts';

/** The values of `source`. The provider's name follows `from`. */
export const networkSources = {
  queued: 'waiting to search the IPFS network',
  otherHolder: 'through another holder',
  searching: 'searching the IPFS network',
  from: 'from ',
} as const;

/** The provider that is delivering the copy, or null. */
export const providerIn = (source: string | undefined): string | null =>
  source?.startsWith(networkSources.from) ? source.slice(networkSources.from.length) : null;

/** In a copy's error, this follows what the members have answered. */
export const networkErrorPrefix = 'on the IPFS network: ';

/** The error of an attempt whose first search found no free slot. */
export const searchDeferredText = 'the search of the IPFS network waits for other searches';

/**
 * The status for users. A store keeps a copy whose search was deferred as `unavailable`, so that
 * its retries back off and take no slots from new pins. But nothing has failed yet.
 */
export function shownStatusOf(status: CopyStatus): CopyStatus {
  const { state, lastError, source = networkSources.queued } = status;
  if (state !== 'unavailable' || withoutCode(lastError ?? '') !== searchDeferredText) return status;
  return { ...status, state: 'queued', lastError: null, source };
}
