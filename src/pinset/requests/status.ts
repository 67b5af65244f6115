/** Pure rules of the Pinning Service API: the status of a request, and the filters of a listing. */

import { cidOf } from '../../content/formats/cid-reference.ts';
import type { ListQuery, PinStatus } from '../../http/compat/pinning/schemas.ts';
import type { PinReport } from '../../replication/pin-reports.ts';
import type { PinRequest } from './rows.ts';

/**
 * A request is `pinned` once the pin has its minimum of copies, or as many as the cluster could
 * allocate. Content that nobody has stays `pinning`, because the nodes keep trying.
 */
export function progressOf(pin: PinReport | null): Pick<PinStatus, 'status' | 'info'> {
  if (pin === null)
    return { status: 'failed', info: { status_details: 'the pin was removed or has expired' } };
  const { copies, min, allocations, bytes, expiresAt } = pin;
  const states = copies.map(({ status }) => status?.state ?? 'queued');
  const held = copies.filter(({ verified }) => verified === true).length;
  const error = copies.find(({ status }) => status?.lastError)?.status?.lastError;
  const info = {
    status_details: `${held} of ${min} copies${error ? `; ${error}` : ''}`,
    ...(bytes !== null && { raw_size: String(bytes) }),
    ...(expiresAt !== null && { pinned_until: expiresAt }),
  };
  if (held >= Math.min(min, allocations.length || min)) return { status: 'pinned', info };
  if (states.every((state) => state === 'queued')) return { status: 'queued', info };
  return { status: states.every((state) => state === 'failed') ? 'failed' : 'pinning', info };
}

/**
 * Whether `old` may go because `pin` replaced it. Only the leader's count decides. Fewer copies
 * than the minimum suffice if the cluster could allocate no more to either pin.
 */
export function supersedes(pin: PinReport, old: PinReport): boolean {
  const possible = Math.max(1, pin.allocations.length, old.allocations.length);
  return pin.verified !== null && pin.verified >= Math.min(pin.min, possible);
}

/** Returns the test for every filter except `status`. */
export function filterOf(query: ListQuery): (request: PinRequest) => boolean {
  const cids = query.cid?.map((cid) => cidOf(cid));
  const beforeMs = query.before === undefined ? Infinity : Date.parse(query.before);
  const afterMs = query.after === undefined ? -Infinity : Date.parse(query.after);
  const fold = (text: string): string => (query.match.startsWith('i') ? text.toLowerCase() : text);
  const wanted = query.name === undefined ? null : fold(query.name);
  const isNamed = (name: string): boolean =>
    wanted === null || (query.match.endsWith('partial') ? name.includes(wanted) : name === wanted);
  const pairs = Object.entries(query.meta ?? {});
  return ({ cid, createdMs, pin }) =>
    createdMs < beforeMs &&
    createdMs > afterMs &&
    (cids?.includes(cid) ?? true) &&
    isNamed(fold(pin.name ?? '')) &&
    pairs.every(([key, value]) => pin.meta?.[key] === value);
}
