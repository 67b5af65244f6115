/** Reads the cluster's record of updates, and changes it by compare-and-set. */
import { isDeepStrictEqual } from 'node:util';
import type { Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { Node } from '../../node/node.ts';
import { recordRow, recordSchema, type UpdateRecord } from './cluster-record.ts';

const timeoutMs: Ms = 5000;
const triesMax = 5;

export interface RecordStore {
  /** This node's copy. Needs no leader. */
  local(): Promise<UpdateRecord>;
  /** Includes every acknowledged change. */
  latest(): Promise<UpdateRecord>;
  /** `next` may be called several times. */
  change(next: (record: UpdateRecord) => UpdateRecord): Promise<void>;
}

export function createRecordStore(node: Pick<Node, 'replica' | 'stores'>): RecordStore {
  async function read(): Promise<{ record: UpdateRecord; version: number }> {
    const { value: row } = await node.stores.catalog.query('index.get', recordRow);
    return { record: recordSchema.parse(row?.value ?? {}), version: row?.version ?? 0 };
  }
  const local = async (): Promise<UpdateRecord> => (await read()).record;
  return {
    local,
    latest: () => node.replica.read(timeoutMs).then(local),
    change: async (next) => {
      for (let tries = 0; tries < triesMax; tries++) {
        await node.replica.read(timeoutMs);
        const { record, version: expectedVersion } = await read();
        const value = next(record);
        if (isDeepStrictEqual(value, record)) return;
        const command = { type: 'index.put', ...recordRow, value, expectedVersion } as const;
        const options = { idempotency: null, timeoutMs };
        const result = await node.replica.proposer.propose(command, options);
        if (result.ok) return;
        if (result.code !== 'conflict') throw new AgentError(result.code, result.detail);
      }
      throw new AgentError('overloaded', 'the record of updates keeps changing');
    },
  };
}
