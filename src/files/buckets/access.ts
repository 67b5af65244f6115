/** What the operations on a bucket share: the caller's rights, the name's record, and an edit. */
import { AgentError } from '#base/error.ts';
import { type Caller, checkScope, type Rights } from '#cluster/access/api.ts';
import type { NameRecord, PublicAction } from '#cluster/catalog/names/names.ts';
import { isName } from '#content/ipld/name-reference.ts';
import type { Edits, FileChange, NameEdit } from '../names/edits.ts';
import { refusalReasonOf } from '../names/refusal-reason.ts';
import type { S3Deps } from './api.ts';
import { S3Error } from './error.ts';
import { noBucket, preconditionFailed, writeTimeoutMs } from './rules.ts';
import type { SharedReads } from './shared-reads.ts';

export interface BucketDeps extends SharedReads {
  readonly deps: S3Deps;
  readonly edit: Edits['edit'];
}

export interface ObjectName {
  readonly bucket: string;
  readonly key: string;
}

function checkBucketAccess({ only }: Rights, bucket: string): void {
  if (only === null || only === bucket) return;
  throw new S3Error('AccessDenied', `this key reaches only the bucket ${only}`);
}

export function checkWriter(caller: Rights, bucket: string): void {
  checkBucketAccess(caller, bucket);
  checkScope(caller, 'write');
}

/** The caller of a request without a signature. */
export interface Anonymous extends Caller {
  readonly action: PublicAction;
}

export const anonymousAt = (bucket: string, action: PublicAction): Anonymous => ({
  id: 'anonymous',
  name: null,
  scope: 'read',
  only: bucket,
  action,
});

export const allowsAnonymous = (record: NameRecord | null, action: PublicAction): boolean =>
  record?.settings.public === true &&
  record.settings.bucketPolicy?.actions.includes(action) === true;

/** The error is the same for a private bucket as for a missing one. */
export const notSigned = (): S3Error =>
  new S3Error(
    'AccessDenied',
    'the request is not signed, and no bucket policy allows it; ' +
      "'bellwether api-token create --s3' makes a key",
  );

/**
 * Throws `NoSuchBucket`. One record has both the policy and the state, so an anonymous caller can't
 * get what was written after the policy was deleted.
 */
export async function bucketOf(
  { latest }: Pick<BucketDeps, 'latest'>,
  caller: Rights | Anonymous,
  name: string,
): Promise<NameRecord> {
  checkBucketAccess(caller, name);
  const record = isName(name) ? await latest(name) : null;
  if ('action' in caller && !allowsAnonymous(record, caller.action)) throw notSigned();
  if (record === null) throw noBucket(name);
  return record;
}

export const isOverQuota = (thrown: unknown): boolean =>
  refusalReasonOf(thrown) === 'quota-exceeded';

function refusalOfEdit(bucket: string, thrown: unknown): unknown {
  const reason = refusalReasonOf(thrown);
  if (reason === 'name-missing') return noBucket(bucket);
  if (!(thrown instanceof AgentError) || thrown.code !== 'conflict') return thrown;
  if (reason === 'entry-changed') return preconditionFailed('another write came first');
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
  await edit(caller, { ...how, bucket: 'existing', timeoutMs: writeTimeoutMs }, changes).catch(
    (thrown: unknown) => {
      throw refusalOfEdit(how.name, thrown);
    },
  );
}
