/**
 * Adds, replaces and removes the requests of the Pinning Service API. A change is retried if the
 * rows that it read have moved on. A replace removes no pin: `replaced-pins.ts` does that later.
 */
import { randomUUID } from 'node:crypto';
import type { CidText, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { Agent } from '../../http/agent.ts';
import type { Pin } from '../../http/compat/pinning/schemas.ts';
import { contentCidOf, refusalOf, timeoutMsDefault } from '../../http/server/fields.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { createPinningRows, type PinRequest, putRow, type Row, removeRow } from './rows.ts';

const attemptsMax = 20;
/** Below the guard's 100 removals an hour, so that such a request can still be removed. */
const replacedMax = 64;

export interface PinRequests {
  /** Throws `not-found`. */
  get(id: string): Promise<PinRequest>;
  /** The request with this creation time, as far as this node has applied the log. */
  createdAt(createdMs: Ms): Promise<PinRequest | null>;
  /** Yields pages of all requests, newest first. */
  pages(): AsyncIterable<PinRequest[]>;
  /** Adds a request. It takes the place, and the CIDs, of the one with the id `replaced`. */
  add(pin: Pin, replaced?: string): Promise<PinRequest>;
  /** Also releases the CIDs that the request has replaced. */
  remove(id: string): Promise<void>;
}

export function createPinRequests(
  agent: Pick<Agent, 'query' | 'propose' | 'copiesDefault'>,
): PinRequests {
  const rows = createPinningRows(agent);
  let newestMs = 0;

  async function find(id: string): Promise<Row<PinRequest>> {
    const time = /^(\d{1,14})-/.exec(id)?.[1];
    const row = time === undefined ? null : await rows.get('request', Number(time));
    if (row?.value.id === id) return row;
    throw new AgentError('not-found', `there is no pin request ${JSON.stringify(id.slice(0, 80))}`);
  }

  /** The CIDs that a request holds, oldest first, and the commands that remove its rows. */
  async function heldBy(id: string): Promise<{ cids: CidText[]; removal: SimpleCommand[] }> {
    const request = await find(id);
    const replaced = await rows.get('replaced', request.value.createdMs);
    return {
      cids: [...(replaced?.value.cids ?? []), request.value.cid],
      removal: (replaced === null ? [request] : [request, replaced]).map(removeRow),
    };
  }

  /** Changes of one CID would conflict, so this node makes them one after the other. */
  const queues = new Map<CidText, Promise<unknown>>();

  function commit<T>(cid: CidText, plan: () => Promise<[SimpleCommand[], T]>): Promise<T> {
    const run = async (): Promise<T> => {
      for (let attempt = 1; ; attempt++) {
        const [commands, made] = await plan();
        const how = { idempotency: null, timeoutMs: timeoutMsDefault };
        const result = await agent.propose({ type: 'batch', commands }, how);
        if (result.ok) return made;
        if (result.code !== 'conflict' || attempt >= attemptsMax) throw refusalOf(result);
      }
    };
    const mine = (queues.get(cid) ?? Promise.resolve()).then(run, run);
    queues.set(cid, mine);
    return mine.finally(() => queues.get(cid) === mine && queues.delete(cid));
  }

  return {
    get: async (id) => (await find(id)).value,
    createdAt: async (createdMs) => (await rows.get('request', createdMs, 'local'))?.value ?? null,
    async *pages() {
      for await (const page of rows.pages('request', 'linearizable'))
        yield page.map(({ value }) => value);
    },
    add: (pin, replaced) => {
      const cid = contentCidOf(pin.cid);
      return commit(cid, async () => {
        const old = replaced === undefined ? { cids: [], removal: [] } : await heldBy(replaced);
        const cids = old.cids.filter((one) => one !== cid);
        if (cids.length > replacedMax)
          throw new AgentError(
            'conflict',
            `this request keeps ${replacedMax} pins that it replaced, because nothing newer is ` +
              `verified. Make ${cids.at(-1)} available, or remove one such as ${cids.at(-2)} ` +
              "with 'bellwether pin rm'",
          );
        newestMs = Math.max(Date.now(), newestMs + 1);
        const createdMs = newestMs;
        const request = { id: `${createdMs}-${randomUUID()}`, createdMs, cid, pin };
        const commands: SimpleCommand[] = [
          putRow('request', request, 0),
          ...(cids.length === 0 ? [] : [putRow('replaced', { createdMs, cids }, 0)]),
          ...(await rows.hold(request, cids.length < old.cids.length ? 0 : 1, cids.at(-1))),
          ...old.removal,
        ];
        return [commands, request];
      });
    },
    remove: async (id) => {
      const { cid } = (await find(id)).value;
      await commit(cid, async () => {
        const { cids, removal } = await heldBy(id);
        const releases = await Promise.all(cids.map((one) => rows.release(one)));
        return [[...removal, ...releases.flat()], null];
      });
    },
  };
}
