/**
 * Stores the requests of the Pinning Service API in reserved rows of the shared index.
 *
 * - Each request has a row. Its key is its creation time, newest first, which makes that unique.
 * - Each requested CID has a row that counts its requests and names the version of the pin that the
 *   first of them made. The last request removes the pin only at that version, so a pin that was
 *   made or changed in any other way stays.
 *
 * A change is one batch that names the versions it read, and is retried if they have moved on.
 */
import { randomUUID } from 'node:crypto';
import type { Agent } from '../../agent/api.ts';
import type { CidText, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { withGiven } from '../../catalog/given-cid.ts';
import { pinPut } from '../../catalog/pin-request.ts';
import type { IndexRecord } from '../../catalog/query-index.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { CatalogStats } from '../../catalog/query-records.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { reservedPrefix } from '../../wire/reserved-keys.ts';
import { contentCidOf, refusalOf, timeoutMsDefault } from '../fields.ts';
import type { Pin } from './schemas.ts';

const index = 'content_metadata';
const requestPrefix = `${reservedPrefix}pinning/request/`;
const cidPrefix = `${reservedPrefix}pinning/cid/`;
const lastMs = 99_999_999_999_999;
const attemptsMax = 20;

export interface PinRequest {
  readonly id: string;
  readonly createdMs: Ms;
  /** Version 1, in base32. */
  readonly cid: CidText;
  /** As the client sent it. */
  readonly pin: Pin;
}

interface Use {
  readonly requests: number;
  /** `same`: the pin was written with this row and has its version. 0: no request made it. */
  readonly pinVersion: number | 'same';
}

export interface PinRequests {
  /** Throws `not-found`. */
  get(id: string): Promise<PinRequest>;
  /** Yields pages of all requests, newest first. */
  pages(): AsyncIterable<PinRequest[]>;
  /** Adds a request, and removes the one with the id `replaced` in the same step. */
  add(pin: Pin, replaced?: string): Promise<PinRequest>;
  remove(id: string): Promise<void>;
}

const keyOf = (createdMs: Ms): string =>
  requestPrefix + String(lastMs - createdMs).padStart(14, '0');
const requestOf = ({ value }: IndexRecord): PinRequest => value as unknown as PinRequest;

export function createPinRequests(
  agent: Pick<Agent, 'query' | 'propose' | 'copiesDefault'>,
): PinRequests {
  let newestMs = 0;

  async function read<T>(
    name: string,
    args: object,
    consistency: 'local' | 'linearizable' = 'local',
  ): Promise<T> {
    return (await agent.query(name, args, { consistency, timeoutMs: timeoutMsDefault })).value as T;
  }

  /** This node has applied every earlier write afterwards, so the next reads can be local. */
  const rowOf = (key: string) =>
    read<IndexRecord | null>('index.get', { index, key }, 'linearizable');

  async function find(id: string): Promise<IndexRecord> {
    const time = /^(\d{1,14})-/.exec(id)?.[1];
    const row = time === undefined ? null : await rowOf(keyOf(Number(time)));
    if (row?.value.id === id) return row;
    throw new AgentError('not-found', `there is no pin request ${JSON.stringify(id.slice(0, 80))}`);
  }

  async function stateOf(cid: CidText) {
    const row = await rowOf(cidPrefix + cid);
    const pin = await read<PinRecord | null>('pins.get', { cid });
    const { requests, pinVersion } = (row?.value ?? {
      requests: 0,
      pinVersion: 0,
    }) as unknown as Use;
    const place = { index, key: cidPrefix + cid, expectedVersion: row?.version ?? 0 } as const;
    const write = (use: Use): SimpleCommand =>
      use.requests === 0
        ? { type: 'index.rm', ...place }
        : { type: 'index.put', ...place, value: { ...use } };
    const made = pinVersion === 'same' ? place.expectedVersion : pinVersion;
    return { pin, requests, made, write };
  }

  /** The commands that make a pin for the request, if there is none, and count the request. */
  async function take({ cid, pin: asked }: PinRequest, added: 0 | 1): Promise<SimpleCommand[]> {
    const { pin, requests, made, write } = await stateOf(cid);
    if (pin !== null) return [write({ requests: requests + added, pinVersion: made })];
    const put = pinPut(cid, { name: asked.name }, { expectedVersion: 0 }, agent.copiesDefault);
    return [withGiven(put, asked.cid), write({ requests: requests + added, pinVersion: 'same' })];
  }

  /** `counted` makes the leader's guard against mass removals count it. */
  async function release(cid: CidText, counted: { ofPins?: number }): Promise<SimpleCommand[]> {
    const { pin, requests, made, write } = await stateOf(cid);
    const count = write({ requests: Math.max(0, requests - 1), pinVersion: made });
    if (requests > 1 || pin?.version !== made) return [count];
    return [{ type: 'pin.rm', cid, expectedVersion: made, ...counted }, count];
  }

  const drop = ({ key, version }: IndexRecord): SimpleCommand => ({
    type: 'index.rm',
    index,
    key,
    expectedVersion: version,
  });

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
    get: async (id) => requestOf(await find(id)),
    async *pages() {
      for (let after: string | null = null, more = true; more; more = after !== null) {
        const args: object = { index, prefix: requestPrefix, after, limit: 500 };
        const page: { entries: IndexRecord[]; next: string | null } = await read(
          'index.list',
          args,
          after === null ? 'linearizable' : 'local',
        );
        yield page.entries.map(requestOf);
        after = page.next;
      }
    },
    add: (pin, replaced) => {
      const cid = contentCidOf(pin.cid);
      return commit(cid, async () => {
        const old = replaced === undefined ? null : await find(replaced);
        const oldCid = old === null ? null : requestOf(old).cid;
        newestMs = Math.max(Date.now(), newestMs + 1);
        const request = { id: `${newestMs}-${randomUUID()}`, createdMs: newestMs, cid, pin };
        const key = keyOf(request.createdMs);
        const commands: SimpleCommand[] = [
          { type: 'index.put', index, key, value: request, expectedVersion: 0 },
          ...(await take(request, oldCid === cid ? 0 : 1)),
          ...(old === null ? [] : [drop(old)]),
          ...(oldCid === null || oldCid === cid ? [] : await release(oldCid, {})),
        ];
        return [commands, request];
      });
    },
    remove: async (id) => {
      const { cid } = requestOf(await find(id));
      await commit(cid, async () => {
        const row = await find(id);
        const { counts } = await read<CatalogStats>('stats', {});
        return [[...(await release(cid, { ofPins: counts.pins ?? 0 })), drop(row)], null];
      });
    },
  };
}
