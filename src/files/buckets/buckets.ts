/** The operations behind the S3 API. A bucket is a name, and each operation checks its caller. */
import { asAgentError } from '#base/error.ts';
import { pagesOf } from '#base/system/pages.ts';
import { type CorsRule, corsRows } from '#base/wire/files/cors-rules.ts';
import { checkScope, type Rights } from '#cluster/access/api.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import { commit } from '#cluster/replica/commit.ts';
import { mtimeOfMs } from '#content/ipld/attributes.ts';
import { isName } from '#content/ipld/name-reference.ts';
import type { WantedPolicy } from '../names/bucket-policy.ts';
import { checkNewName, removeName, setBucketPolicy } from '../names/changes.ts';
import { refusalReasonOf } from '../names/refusal-reason.ts';
import { latestRead, localRead, plainWrite, type Reading, timeoutMsDefault } from '../pins/api.ts';
import { bound } from '../pins/bound.ts';
import { proposerOf } from '../pins/changes.ts';
import { type BucketDeps, bucketOf, checkWriter } from './access.ts';
import type { S3Deps } from './api.ts';
import { S3Error } from './error.ts';
import * as objects from './objects.ts';
import { checkBucketName, isYoung, tooManyRemovals, writeTimeoutMs } from './rules.ts';
import { createSharedReads } from './shared-reads.ts';
import { endUpload } from './upload-cleanup.ts';
import * as uploads from './uploads.ts';

const hasMoved = (thrown: unknown): boolean => refusalReasonOf(thrown) === 'version-changed';

/** The names that the caller may access, in alphabetical order. */
async function list({ deps }: BucketDeps, { only }: Rights): Promise<NameRecord[]> {
  await deps.confirm('required');
  const pages = pagesOf(
    async (after: string | null) => (await deps.query('names.list', { after }, localRead)).value,
  );
  const all = (await Array.fromAsync(pages)).flatMap(({ names }) => names);
  return all.filter(({ name }) => only === null || name === only);
}

async function create({ deps, edit }: BucketDeps, caller: Rights, name: string): Promise<void> {
  checkWriter(caller, name);
  checkBucketName(name);
  const exists = new S3Error('BucketAlreadyOwnedByYou', `the bucket ${name} exists already`);
  if ((await deps.query('names.get', { name }, latestRead())).value !== null) throw exists;
  await checkNewName(deps);
  const how = { name, bucket: 'new', expectedVersion: 0, timeoutMs: writeTimeoutMs } as const;
  // Without an mtime, all new buckets would be one pin, and so begin on the same holders.
  const root = { type: 'mark-folder', path: '', mtime: mtimeOfMs(Date.now()) } as const;
  await edit(caller, how, [root]).catch((thrown: unknown) => {
    throw hasMoved(thrown) ? exists : thrown;
  });
}

/** Removes the name with its earlier versions, as `name rm` does. */
async function remove(context: BucketDeps, caller: Rights, name: string): Promise<void> {
  const { deps } = context;
  if (caller.only !== null)
    throw new S3Error('AccessDenied', "a key for one bucket can't delete a bucket");
  checkScope(caller, 'write');
  const { versions, settings } = await bucketOf(context, caller, name);
  const [{ cid, version }] = versions;
  const notEmpty = new S3Error('BucketNotEmpty', `the bucket ${name} is not empty`);
  const root = await objects.emptyFolderAt(deps, cid);
  if (root === null) throw notEmpty;
  if (settings.ipns !== null && !settings.ipns.isKeyMissing)
    throw new S3Error(
      'InvalidBucketState',
      `the bucket has the secret key of /ipns/${settings.ipns.id}, which would be lost; ` +
        `remove it with 'bellwether name rm ${name} --delete-key'`,
    );
  const open = await uploads.listUploads(context, caller, name);
  const change = { name, expectedVersion: version, timeoutMs: timeoutMsDefault };
  const confirmMany = isYoung({ madeAtMs: root.modifiedAtMs, versions }, Date.now());
  await removeName(deps, { ...change, confirmMany }).catch((thrown: unknown) => {
    if (asAgentError(thrown).code === 'needs-confirmation') throw tooManyRemovals(name);
    throw hasMoved(thrown) ? notEmpty : thrown;
  });
  for (const { id } of open) await endUpload(deps, { bucket: name, id });
}

/** A browser's preflight has no caller. Returns null if the bucket has no rules. */
async function corsOf({ deps }: BucketDeps, name: string, how: Reading) {
  if (!isName(name)) return null;
  return corsRows.read((await deps.query('index.get', corsRows.at(name), how)).value);
}

/** The rule may have been set through another node a moment ago, so a miss asks the leader. */
async function findCorsRule(context: BucketDeps, name: string, fits: (rule: CorsRule) => boolean) {
  const find = async () => (await corsOf(context, name, localRead))?.value.rules.find(fits);
  return (await find()) ?? (isName(name) ? context.latest(name).then(find) : undefined);
}

/** null removes the rules. */
async function setCors(
  context: BucketDeps,
  caller: Rights,
  name: string,
  rules: CorsRule[] | null,
): Promise<void> {
  const { deps } = context;
  checkWriter(caller, name);
  await commit(proposerOf(deps, plainWrite), async () => {
    await bucketOf(context, caller, name);
    const old = await corsOf(context, name, localRead);
    const command = corsRows.write(name, rules && { rules }, old?.version ?? 0);
    return { commands: old === null && rules === null ? [] : [command], result: () => undefined };
  });
}

/** null deletes the policy. Both take the rights of `name set --public`. */
async function setPolicy(
  context: BucketDeps,
  caller: Rights,
  place: { readonly name: string; readonly gatewayDomain: string | null },
  policy: WantedPolicy | null,
): Promise<void> {
  if (caller.only !== null)
    throw new S3Error('AccessDenied', "a key for one bucket can't change what is public");
  checkScope(caller, 'write');
  await bucketOf(context, caller, place.name);
  await setBucketPolicy(context.deps, { ...place, timeoutMs: writeTimeoutMs }, policy);
}

export type Buckets = ReturnType<typeof createBuckets>;

export const createBuckets = (deps: S3Deps, edit: BucketDeps['edit']) =>
  bound(
    { deps, edit, ...createSharedReads(deps) },
    {
      list,
      get: bucketOf,
      create,
      remove,
      corsOf,
      findCorsRule,
      setCors,
      setPolicy,
      findObject: objects.findObject,
      listObjects: objects.listObjects,
      putObject: objects.putObject,
      putFolder: objects.putFolder,
      deleteObject: objects.deleteObject,
      deleteObjects: objects.deleteObjects,
      beginUpload: uploads.beginUpload,
      listUploads: uploads.listUploads,
      listParts: uploads.listParts,
      putPart: uploads.putPart,
      abortUpload: uploads.abortUpload,
      completeUpload: uploads.completeUpload,
    },
  );
