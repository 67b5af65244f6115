/**
 * The reserved index rows of the Pinning Service API, and the commands that change them.
 *
 * - Each request has a row. Its key is its creation time, newest first, which makes that unique.
 * - Each requested CID has a row that counts its holds and names the version of the pin that the
 *   first of them made. The last release removes the pin only at that version, so a pin that was
 *   made or changed in any other way stays.
 * - A request that replaced others still holds their CIDs, and lists them in a row of its own.
 *   Release 0.2.0 does not read that row, and counts these holds like those of any request.
 *
 * A change is one batch that names the versions it read.
 */

import type { Agent } from '../../agent/api.ts';
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import { withGiven } from '../../catalog/given-cid.ts';
import { pinPut } from '../../catalog/pin-request.ts';
import type { QueryArgs, QueryName, QueryResult } from '../../catalog/queries.ts';
import { usersPinsIn } from '../../catalog/query-records.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { privatePrefixes } from '../../wire/reserved-keys.ts';
import { timeoutMsDefault } from '../fields.ts';
import type { Pin } from './schemas.ts';

const index = 'content_metadata';
const cidPrefix = `${privatePrefixes.pinning}cid/`;
const lastMs = 99_999_999_999_999;

export interface PinRequest {
  readonly id: string;
  readonly createdMs: Ms;
  /** Version 1, in base32. */
  readonly cid: CidText;
  /** As the client sent it. */
  readonly pin: Pin;
}

export interface Replaced {
  /** Of the request that replaced them. */
  readonly createdMs: Ms;
  /** Oldest first, each once, and without the request's own. */
  readonly cids: readonly CidText[];
}

interface Values {
  readonly request: PinRequest;
  readonly replaced: Replaced;
}
type Kind = keyof Values;

export interface Row<Value> {
  readonly key: string;
  readonly value: Value;
  readonly version: LogIndex;
}

interface Use {
  /** The number of holds. */
  readonly requests: number;
  /** `same`: the pin was written with this row and has its version. 0: no request made it. */
  readonly pinVersion: number | 'same';
}

type Consistency = 'local' | 'linearizable';

export interface PinningRows {
  /** Linearizable by default. */
  get<K extends Kind>(
    kind: K,
    createdMs: Ms,
    consistency?: Consistency,
  ): Promise<Row<Values[K]> | null>;
  /** Yields pages, newest first. */
  pages<K extends Kind>(kind: K, consistency: Consistency): AsyncIterable<Row<Values[K]>[]>;
  /** The commands that make a pin for the request, if there is none, and count its hold. */
  hold(request: PinRequest, added: 0 | 1): Promise<SimpleCommand[]>;
  /** The commands that end one hold. With the last one the pin goes, unless `keepPin` is set. */
  release(cid: CidText, options?: { keepPin: boolean }): Promise<SimpleCommand[]>;
}

const prefixOf = (kind: Kind): string => `${privatePrefixes.pinning}${kind}/`;
const keyOf = (kind: Kind, createdMs: Ms): string =>
  prefixOf(kind) + String(lastMs - createdMs).padStart(14, '0');

export const putRow = <K extends Kind>(
  kind: K,
  value: Values[K],
  expectedVersion: LogIndex,
): SimpleCommand => ({
  type: 'index.put',
  index,
  key: keyOf(kind, value.createdMs),
  value: { ...value },
  expectedVersion,
});

export const removeRow = ({ key, version }: Row<unknown>): SimpleCommand => ({
  type: 'index.rm',
  index,
  key,
  expectedVersion: version,
});

export function createPinningRows(agent: Pick<Agent, 'query' | 'copiesDefault'>): PinningRows {
  async function read<Name extends QueryName>(
    name: Name,
    args: QueryArgs<Name>,
    consistency: Consistency,
  ): Promise<QueryResult<Name>> {
    return (await agent.query(name, args, { consistency, timeoutMs: timeoutMsDefault })).value;
  }

  async function stateOf(cid: CidText) {
    const key = cidPrefix + cid;
    const row = await read('index.get', { index, key }, 'linearizable');
    // This node has now applied every earlier write.
    const pin = await read('pins.get', { cid }, 'local');
    const { requests, pinVersion } = (row?.value ?? {
      requests: 0,
      pinVersion: 0,
    }) as unknown as Use;
    const place = { index, key, expectedVersion: row?.version ?? 0 } as const;
    const write = (use: Use): SimpleCommand =>
      use.requests === 0
        ? { type: 'index.rm', ...place }
        : { type: 'index.put', ...place, value: { ...use } };
    const made = pinVersion === 'same' ? place.expectedVersion : pinVersion;
    return { pin, requests, made, write };
  }

  return {
    get: (kind, createdMs, consistency = 'linearizable') =>
      read('index.get', { index, key: keyOf(kind, createdMs) }, consistency) as Promise<Row<
        Values[typeof kind]
      > | null>,
    async *pages<K extends Kind>(kind: K, consistency: Consistency) {
      let after: string | null = null;
      do {
        const args: QueryArgs<'index.list'> = { index, prefix: prefixOf(kind), after, limit: 500 };
        const page: QueryResult<'index.list'> = await read(
          'index.list',
          args,
          after === null ? consistency : 'local',
        );
        yield page.entries as unknown as Row<Values[K]>[];
        after = page.next;
      } while (after !== null);
    },
    async hold({ cid, pin: asked }, added) {
      const { pin, requests, made, write } = await stateOf(cid);
      if (pin !== null) return [write({ requests: requests + added, pinVersion: made })];
      const put = pinPut(cid, { name: asked.name }, { expectedVersion: 0 }, agent.copiesDefault);
      return [withGiven(put, asked.cid), write({ requests: requests + added, pinVersion: 'same' })];
    },
    async release(cid, options) {
      const { pin, requests, made, write } = await stateOf(cid);
      const count = write({ requests: Math.max(0, requests - 1), pinVersion: made });
      if (options?.keepPin || requests > 1 || pin?.version !== made) return [count];
      // With `ofPins` the leader's guard against mass removals counts it.
      const ofPins = usersPinsIn(await read('stats', {}, 'local'));
      return [{ type: 'pin.rm', cid, expectedVersion: made, ofPins }, count];
    },
  };
}
