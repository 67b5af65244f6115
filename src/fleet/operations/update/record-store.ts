/** Reads the cluster's record of updates, and changes it by compare-and-set. */

import { isDeepStrictEqual } from 'node:util';
import type { Ms } from '#base/brand.ts';
import type { Node } from '#cluster/node/node.ts';
import { commit, type Propose } from '#cluster/replica/commit.ts';
import { recordRow, recordSchema, type UpdateRecord } from './cluster-record.ts';

const timeoutMs: Ms = 5000;

export interface RecordStore {
  /** This node's copy. Needs no leader. */
  local(): Promise<UpdateRecord>;
  /** Includes every acknowledged change. */
  latest(): Promise<UpdateRecord>;
  /** `next` may be called several times. */
  change(next: (record: UpdateRecord) => UpdateRecord): Promise<void>;
}

export function createUpdateRecordStore(node: Pick<Node, 'replica' | 'stores'>): RecordStore {
  async function read(): Promise<{ record: UpdateRecord; version: number }> {
    const { value: row } = await node.stores.catalog.query('index.get', recordRow.at());
    return { record: recordSchema.parse(row?.value ?? {}), version: row?.version ?? 0 };
  }
  const local = async (): Promise<UpdateRecord> => (await read()).record;
  const propose: Propose = (command) =>
    node.replica.proposer.propose(command, { idempotency: null, timeoutMs });
  return {
    local,
    latest: () => node.replica.read(timeoutMs).then(local),
    change: (next) =>
      commit(propose, async () => {
        await node.replica.read(timeoutMs);
        const { record, version } = await read();
        const value = next(record);
        const commands = isDeepStrictEqual(value, record)
          ? []
          : [recordRow.put('', value, version)];
        return { commands, result: () => undefined };
      }),
  };
}
