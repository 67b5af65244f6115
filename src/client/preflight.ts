/** Checks an address before it gets a request that can be sent only once. */
import { once } from 'node:events';
import type { Address } from './address.ts';
import { attempt } from './attempt.ts';
import { ClientError } from './error.ts';
import { operations } from './generated/operations.ts';
import type { Status } from './generated/types.ts';
import { isStream, type Request, requestOf } from './request.ts';
import { hung, probe, type Watching } from './watchdog.ts';

/** Why the request should go elsewhere, or null. */
export async function preflight(
  address: Address,
  request: Request,
  watching: Watching,
  signal: AbortSignal,
): Promise<ClientError | null> {
  const { url } = address;
  const over = new AbortController();
  const aborted = once(signal, 'abort', { signal: over.signal }).then(() => null);
  const found = await Promise.race([probe(address, watching), aborted]).finally(() => over.abort());
  if (found !== null) return found === 'silent' ? hung(url, watching.probeMs) : found;
  if (signal.aborted || !isStream(request.body)) return null;
  // A leecher's refusal would come after the stream is used up.
  const status = requestOf(operations.getStatus, {}, {});
  const outcome = await attempt(address, status, { watching, signal });
  if (!outcome.ok) return outcome.failure.code === 'unauthorized' ? outcome.failure : null;
  if ((outcome.value as Status | null)?.node?.role !== 'leecher') return null;
  const message = 'this node is a leecher: it is read-only';
  return new ClientError('forbidden', message, { reason: 'refused', url });
}
