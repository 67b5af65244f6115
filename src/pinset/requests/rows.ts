/**
 * The reserved index rows of the Pinning Service API, and the commands that change them.
 *
 * - Each request has a row. Its key is its creation time, newest first, which makes that unique.
 * - Each request holds its CID (catalog/holds.ts).
 * - A request that replaced others still holds their CIDs, and lists them in a row of its own.
 *   Release 0.2.0 does not read that row, and counts these holds like those of any request.
 *
 * A change is one batch that names the versions it read.
 */

import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import { withGiven } from '../../catalog/given-cid.ts';
import { holdForRequest, release } from '../../catalog/holds.ts';
import { pinPut, replacing } from '../../catalog/pin-request.ts';
import type { QueryArgs, QueryName, QueryResult } from '../../catalog/queries.ts';
import { usersPinsIn } from '../../catalog/query-records.ts';
import type { Agent } from '../../http/agent.ts';
import type { Pin } from '../../http/compat/pinning/schemas.ts';
import { timeoutMsDefault } from '../../http/server/fields.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { privatePrefixes } from '../../wire/reserved-keys.ts';
import { holdsOf } from '../pins/held-pins.ts';

const index = 'content_metadata';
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
  hold(request: PinRequest, added: 0 | 1, replaced?: CidText): Promise<SimpleCommand[]>;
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

  const latest = { consistency: 'linearizable', timeoutMs: timeoutMsDefault } as const;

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
    async hold({ cid, pin: asked }, added, replaced) {
      const plain = pinPut(cid, { name: asked.name }, {}, agent.copiesDefault);
      const put = replaced === undefined ? plain : replacing(plain, replaced);
      return holdForRequest(await holdsOf(agent, cid, latest), withGiven(put, asked.cid), added);
    },
    async release(cid, options) {
      const holds = await holdsOf(agent, cid, latest);
      return release(holds, { ...options, ofPins: usersPinsIn(await read('stats', {}, 'local')) });
    },
  };
}
