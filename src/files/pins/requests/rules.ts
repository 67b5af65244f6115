/** The pure rules of pinning requests: what they commit, their status, and their filters. */
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { RequestState } from '#base/wire/files/pinning.ts';
import { type Holds, holdForRequest } from '#cluster/catalog/pins/holds.ts';
import { type Copies, replacing } from '#cluster/catalog/pins/pin-request.ts';
import { cidOf, cidReferenceOf } from '#content/ipld/cid-reference.ts';
import type { PinReport } from '#replication/pin-reports.ts';
import { newPin } from '../rules.ts';
import { type PinningRequest, replacedRows, requestRowIdOf, requestRows } from './rows.ts';

/** Below the guard's 100 removals an hour, so that such a request can still be removed. */
const replacedMax = 64;

/**
 * The commands that make a request. `taken` are the CIDs that it takes over from the request that
 * it replaces, oldest first. It removes no pin: the release loop does that later.
 */
export function requestCommands(
  request: PinningRequest,
  { holds, taken, usual }: { holds: Holds; taken: readonly CidText[]; usual: Copies },
): SimpleCommand[] {
  const { cid, createdMs, pin } = request;
  const cids = taken.filter((one) => one !== cid);
  const previous = cids.at(-1);
  if (cids.length > replacedMax)
    throw new AgentError(
      'conflict',
      `this request keeps ${replacedMax} pins that it replaced, because nothing newer is ` +
        `verified. Make ${previous} available, or remove one such as ${cids.at(-2)} ` +
        "with 'bellwether pin rm'",
    );
  const put = newPin(
    { cid, spelling: cidReferenceOf(pin.cid).spelling },
    { name: pin.name },
    usual,
  );
  const id = requestRowIdOf(createdMs);
  return [
    requestRows.put(id, request, 0),
    ...(previous === undefined ? [] : [replacedRows.put(id, { createdMs, cids }, 0)]),
    ...holdForRequest(
      holds,
      previous ? replacing(put, previous) : put,
      taken.includes(cid) ? 0 : 1,
    ),
  ];
}

export interface Progress {
  readonly status: RequestState;
  readonly info: Readonly<Record<string, string>>;
}

/**
 * A request is `pinned` once the pin has its minimum of copies, or as many as the cluster could
 * allocate. Content that nobody has stays `pinning`, because the nodes keep trying.
 */
export function requestProgressOf(pin: PinReport | null): Progress {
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

/** The filters of the IPFS Pinning Service API. */
export interface RequestFilter {
  readonly cid?: readonly string[] | undefined;
  readonly name?: string | undefined;
  readonly match: 'exact' | 'iexact' | 'partial' | 'ipartial';
  readonly status?: readonly RequestState[] | undefined;
  readonly before?: string | undefined;
  readonly after?: string | undefined;
  readonly meta?: Readonly<Record<string, string>> | undefined;
}

/** Returns the test for every filter except `status`. */
export function filterOf(query: RequestFilter): (request: PinningRequest) => boolean {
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
