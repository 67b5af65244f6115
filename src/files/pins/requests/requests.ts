/** Adds, replaces, removes and reads the requests of the IPFS Pinning Service API. */
import { randomUUID } from 'node:crypto';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { RequestedPin } from '#base/wire/files/pinning.ts';
import type { Row } from '#base/wire/row.ts';
import { release } from '#cluster/catalog/pins/holds.ts';
import type { Plan } from '#cluster/replica/commit.ts';
import { commitInOrder } from '#cluster/replica/commit-queue.ts';
import { latestRead, localRead, type PinDeps, plainWrite } from '../api.ts';
import { holdsOf, pinCountOf, proposerOf } from '../changes.ts';
import { pinNow } from '../listing.ts';
import { isDerived, markDerived, pinTargetOf, resolveToText } from '../references.ts';
import { createListing, type ListQuery, type RequestPage, type RequestStatus } from './listing.ts';
import type { ProviderHints } from './provider-hints.ts';
import {
  adoptedIdRows,
  type PinningRequest,
  readRequestRow,
  replacedRows,
  requestRows,
} from './rows.ts';
import { requestCommands, requestProgressOf } from './rules.ts';

export interface PinningRequests {
  /** Throws `not-found`. */
  get(id: string): Promise<RequestStatus>;
  /** Newest first. */
  list(query: ListQuery): Promise<RequestPage>;
  /** Adds a request. It takes the place, and the CIDs, of the one with the id `replaced`. */
  add(pin: RequestedPin, replaced?: string): Promise<RequestStatus>;
  /** Also releases the CIDs that the request has replaced. */
  remove(id: string): Promise<void>;
}

/** The commands that end a request's hold on each CID. With the last hold a pin goes. */
export async function planRequestRelease(
  deps: PinDeps,
  cids: readonly CidText[],
  { keepPin }: { readonly keepPin: boolean },
): Promise<SimpleCommand[]> {
  const { value: held } = await deps.query('holds.get', { cids: [...cids] }, latestRead());
  const ofPins = await pinCountOf(deps);
  return held.flatMap((holds) => release(holds, { keepPin, ofPins }));
}

function timeIn(id: string): Ms | null {
  const time = /^(\d{1,14})-/.exec(id)?.[1];
  return time === undefined ? null : Number(time);
}

export function createPinningRequests(deps: PinDeps, hints: ProviderHints): PinningRequests {
  let newestMs = 0;

  async function statusOf({ id, createdMs, cid, pin }: PinningRequest): Promise<RequestStatus> {
    const created = new Date(createdMs).toISOString();
    const progress = requestProgressOf(await pinNow(deps, cid));
    return { requestid: id, created, pin, delegates: await hints.delegates(), ...progress };
  }

  async function createdMsOf(id: string): Promise<Ms | null> {
    const time = timeIn(id);
    if (time !== null || !/^\w{1,256}$/.test(id)) return time;
    const { value } = await deps.query('index.get', adoptedIdRows.at(id), latestRead());
    return adoptedIdRows.read(value)?.value.createdMs ?? null;
  }

  async function find(id: string): Promise<Row<PinningRequest>> {
    const createdMs = await createdMsOf(id);
    const row =
      createdMs !== null && (await readRequestRow(deps, requestRows, createdMs, latestRead()));
    if (row && row.value.id === id) return row;
    throw new AgentError('not-found', `there is no pin request ${JSON.stringify(id.slice(0, 80))}`);
  }

  /** The CIDs that a request holds, oldest first, and the commands that remove its rows. */
  async function heldBy(id: string): Promise<{ cids: CidText[]; removal: SimpleCommand[] }> {
    const request = await find(id);
    const replaced = await readRequestRow(deps, replacedRows, request.value.createdMs, localRead);
    const removal = [requestRows.remove(request.id, request.version)];
    if (timeIn(id) === null) removal.push(adoptedIdRows.remove(id));
    if (replaced !== null) removal.push(replacedRows.remove(replaced.id, replaced.version));
    return { cids: [...(replaced?.value.cids ?? []), request.value.cid], removal };
  }

  /** Changes of one CID would conflict, so this node makes them one after the other. */
  function commitFor<T>(cid: CidText, plan: () => Promise<Plan<T>>): Promise<T> {
    const change = { node: deps, subject: `the pin ${cid}`, timeoutMs: plainWrite.timeoutMs };
    return commitInOrder(change, proposerOf(deps, plainWrite), plan);
  }

  const list = createListing(deps, statusOf);
  return {
    get: async (id) => statusOf((await find(id)).value),
    list: async (query) => {
      const cids = query.cid?.map((text) => resolveToText(deps, text, localRead));
      return list({ ...query, cid: cids && (await Promise.all(cids)) });
    },
    add: async (asked, replaced) => {
      // The request keeps the CID of a name, since clients parse that field.
      const pin = { ...asked, cid: await resolveToText(deps, asked.cid, latestRead()) };
      const { cid } = pinTargetOf(pin.cid);
      const made = await commitFor(cid, async () => {
        const old = replaced === undefined ? { cids: [], removal: [] } : await heldBy(replaced);
        const holds = await holdsOf(deps, cid, latestRead());
        newestMs = Math.max(Date.now(), newestMs + 1);
        const request = { id: `${newestMs}-${randomUUID()}`, createdMs: newestMs, cid, pin };
        const own = requestCommands(request, { holds, taken: old.cids, usual: deps.copiesDefault });
        const marks = isDerived(asked.cid) ? await markDerived(deps, cid) : [];
        return { commands: [...own, ...old.removal, ...marks], result: () => request };
      });
      hints.dial(pin.origins ?? []);
      const now = await statusOf(made);
      // This node may not have applied the new pin yet, which would read as a removed one.
      return now.status === 'failed' ? { ...now, status: 'queued', info: {} } : now;
    },
    remove: async (id) =>
      commitFor((await find(id)).value.cid, async () => {
        const { cids, removal } = await heldBy(id);
        const releases = await planRequestRelease(deps, cids, { keepPin: false });
        return { commands: [...removal, ...releases], result: () => undefined };
      }),
  };
}
