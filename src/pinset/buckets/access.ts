/** What the operations on a bucket share: the caller's rights, the name's record, and an edit. */
import { AgentError } from '../../base/error.ts';
import { ProblemError } from '../../base/problem-error.ts';
import type { NameRecord } from '../../catalog/names.ts';
import { isName } from '../../content/formats/name-reference.ts';
import type { Rights } from '../../node/access/api.ts';
import { createBatcher } from '../../system/batcher.ts';
import { S3Error } from '../../wire/s3-error.ts';
import { latestRead, localRead, type PinsetDeps } from '../api.ts';
import type { Edits, FileChange, NameEdit } from '../names/edits.ts';
import { conditionFails, noBucket, writeMs } from './rules.ts';

export interface BucketDeps {
  readonly deps: PinsetDeps;
  readonly edit: Edits['edit'];
  /** Sees every write that was acknowledged before the call. */
  readonly latest: (name: string) => Promise<NameRecord | null>;
}

export interface ObjectName {
  readonly bucket: string;
  readonly key: string;
}

/** Reads that wait together share one confirmation by the leader, and one query for each name. */
export function createLatest(deps: Pick<PinsetDeps, 'query'>): BucketDeps['latest'] {
  return createBatcher<string, NameRecord | null>({
    run: async (batch) => {
      let how = latestRead();
      for (const [name, readers] of Map.groupBy(batch, ({ item }) => item)) {
        const { value } = await deps.query('names.get', { name }, how);
        how = localRead;
        for (const { resolve } of readers) resolve(value);
      }
    },
  });
}

/** Throws `NoSuchBucket`. */
export async function bucketOf(
  { latest }: Pick<BucketDeps, 'latest'>,
  caller: Rights,
  name: string,
): Promise<NameRecord> {
  if (caller.only !== null && caller.only !== name)
    throw new S3Error('AccessDenied', `this key reaches only the bucket ${caller.only}`);
  const record = isName(name) ? await latest(name) : null;
  if (record === null) throw noBucket(name);
  return record;
}

function refusalOfEdit(bucket: string, thrown: unknown): unknown {
  const members = thrown instanceof ProblemError ? thrown.members : {};
  if ('missingName' in members) return noBucket(bucket);
  if (!(thrown instanceof AgentError) || thrown.code !== 'conflict') return thrown;
  if ('currentCid' in members) return conditionFails('another write came first');
  return new S3Error('InvalidRequest', thrown.message);
}

/** Makes changes to a bucket that exists. */
export async function editBucket(
  { edit }: BucketDeps,
  caller: Rights,
  how: Omit<NameEdit, 'bucket'>,
  changes: readonly FileChange[],
): Promise<void> {
  if (!isName(how.name)) throw noBucket(how.name);
  await edit(caller, { ...how, bucket: 'existing', timeoutMs: writeMs }, changes).catch(
    (thrown: unknown) => {
      throw refusalOfEdit(how.name, thrown);
    },
  );
}
