/** Reads, lists, writes and deletes the objects of a bucket. Each write is an edit of its name. */
import type { CidText, Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import type { ObjectInfo, StoredHeaders } from '#base/wire/files/object-info.ts';
import type { Rights } from '#cluster/access/api.ts';
import type { FoundObject } from '#content/api.ts';
import { type Attributes, attributesOfEntry, mtimeOfMs } from '#content/ipld/attributes.ts';
import { parseCid, rawCode } from '#content/ipld/cid-text.ts';
import type { ObjectPage, ObjectQuery } from '#content/ipld/objects/list-objects.ts';
import type { EntryNode } from '#content/ipld/objects/object-node.ts';
import { entryNodeOf, type StoredObject } from '#content/ipld/objects/stored-object.ts';
import { loadEntry } from '#content/ipld/resolve-path.ts';
import { type EditContent, smallBytesMax } from '../names/edit-content.ts';
import type { FileChange } from '../names/edits.ts';
import { checkQuotaForGrowth } from '../names/quota.ts';
import { blockLoader } from '../pins/references.ts';
import { type BucketDeps, bucketOf, checkWriter, editBucket, type ObjectName } from './access.ts';
import type { S3Deps } from './api.ts';
import { checkNewKey, keyFault, noKey, pathOfKey, preconditionFailed } from './rules.ts';

const readsMax = 3;
/** The keys of one edit, so that it stays within the size of a batch. */
const keyCharactersMax = 256 * 1024;

/** Reads the current state. Edits release a state at once, so a read may have to take the next. */
async function readState<T>(
  context: BucketDeps,
  caller: Rights,
  bucket: string,
  read: (root: CidText) => Promise<T>,
): Promise<T> {
  let root = (await bucketOf(context, caller, bucket)).versions[0].cid;
  for (let count = 1; ; count++)
    try {
      return await read(root);
    } catch (thrown) {
      if (count === readsMax || asAgentError(thrown).code !== 'unavailable') throw thrown;
      const { cid } = (await bucketOf(context, caller, bucket)).versions[0];
      if (cid === root) throw thrown;
      root = cid;
    }
}

/** Reads the likely state while the leader confirms which state is the current one. */
export function findObject(
  context: BucketDeps,
  caller: Rights,
  { bucket, key }: ObjectName,
  wantsBytes = false,
): Promise<FoundObject | null> {
  const read = (root: CidText) => context.objectAt({ root, key, wantsBytes });
  const likely = (caller.only ?? bucket) === bucket ? context.likelyRoot(bucket) : undefined;
  const early = likely === undefined ? null : read(likely);
  // Nobody awaits it if the guess was wrong.
  early?.catch(() => undefined);
  return readState(context, caller, bucket, (root) => (root === likely && early) || read(root));
}

/** Returns null unless the CID is that of an empty folder. */
export async function emptyFolderAt(deps: S3Deps, cid: CidText): Promise<EntryNode | null> {
  const root = parseCid(cid, 'cid');
  const node = await entryNodeOf(root, blockLoader(deps, root));
  return node?.type === 'folder' && node.isEmpty ? node : null;
}

export const listObjects = (
  context: BucketDeps,
  caller: Rights,
  bucket: string,
  query: ObjectQuery,
): Promise<ObjectPage> => readState(context, caller, bucket, (root) => context.pageOf(root, query));

export interface WriteConditions {
  /** The ETags of which the object must have one; `*` stands for any. */
  readonly ifMatch?: readonly string[] | undefined;
  readonly mustBeNew?: boolean | undefined;
  /** The object whose metadata the write changes. No other write may have come since. */
  readonly unchanged?: StoredObject | undefined;
}

/**
 * Checks the conditions now, which saves an upload. The edit checks the result again in its turn,
 * so of two racing writers one wins.
 */
export async function expectedOf(
  context: BucketDeps,
  caller: Rights,
  name: ObjectName,
  { ifMatch, mustBeNew, unchanged }: WriteConditions,
): Promise<{ expectedCid?: CidText | null; orEtag?: string; mustExist?: true }> {
  const same = unchanged && { expectedCid: unchanged.node };
  if (ifMatch === undefined && !mustBeNew) return same ?? {};
  const old = (await findObject(context, caller, name))?.object;
  if (mustBeNew && old !== undefined) throw preconditionFailed(`${name.key} exists already`);
  if (ifMatch === undefined) return { expectedCid: null };
  if (old === undefined) throw noKey(name.key);
  if (ifMatch.includes('*')) return same ?? { mustExist: true };
  if (ifMatch.includes(old.etag)) return same ?? { expectedCid: old.node, orEtag: old.etag };
  throw preconditionFailed(`${name.key} has the ETag "${old.etag}"`);
}

interface Put extends ObjectName {
  readonly conditions: WriteConditions;
  /** The date of the `unchanged` object, if it stays. Its mode then stays too. */
  readonly keptAtMs?: Ms;
}

export interface FolderPut extends Put {
  readonly headers: StoredHeaders;
}

export interface ObjectPut extends Put {
  readonly content: EditContent;
  readonly bytes: number;
  /** Set if `bytes` is only a lower bound. */
  readonly bytesRead?: (() => number) | undefined;
  /** Is called once the content has arrived. */
  readonly describe: () => ObjectInfo | Promise<ObjectInfo>;
  readonly signal: AbortSignal;
}

async function attributesOf(deps: S3Deps, object: StoredObject): Promise<Attributes> {
  const node = parseCid(object.node, 'cid');
  if (node.code === rawCode) return {};
  const found = attributesOfEntry(await loadEntry(node, blockLoader(deps, node))) ?? {};
  // An object's node can't have a time that S3 does not show, such as one before 1970.
  return object.modifiedAtMs === null ? { mode: found.mode } : found;
}

/** Resolves with the object's mtime once the edit has committed. */
export async function putObject(
  context: BucketDeps,
  caller: Rights,
  { bucket, key, content, bytes, conditions, signal, keptAtMs, ...put }: ObjectPut,
): Promise<number> {
  checkWriter(caller, bucket);
  checkNewKey(key);
  const expected = await expectedOf(context, caller, { bucket, key }, conditions);
  if (bytes > smallBytesMax)
    await checkQuotaForGrowth(context.deps, await bucketOf(context, caller, bucket), async () => {
      const old = await findObject(context, caller, { bucket, key });
      return bytes - (old?.object.bytes ?? 0);
    });
  const kept = keptAtMs === undefined ? undefined : conditions.unchanged;
  const attributes = kept && (await attributesOf(context.deps, kept));
  let modifiedAtMs = 0;
  async function describe() {
    modifiedAtMs = keptAtMs ?? Date.now();
    return {
      bytes: put.bytesRead?.() ?? bytes,
      modifiedAtMs,
      attributes,
      info: await put.describe(),
    };
  }
  const change = { type: 'put', path: key, content, describe, ...expected } as const;
  await editBucket(context, caller, { name: bucket, signal }, [change]);
  return modifiedAtMs;
}

/** Gives the folder of a key that ends with a slash an mtime, which keeps it while it is empty. */
export async function putFolder(
  context: BucketDeps,
  caller: Rights,
  { headers, conditions, keptAtMs, ...name }: FolderPut,
): Promise<number> {
  checkWriter(caller, name.bucket);
  checkNewKey(name.key);
  await expectedOf(context, caller, name, conditions);
  const keepsMtime = keptAtMs !== undefined;
  const wallMs = keptAtMs ?? Date.now();
  const { ifMatch, mustBeNew = false, unchanged } = conditions;
  const change: FileChange = {
    type: 'mark-folder',
    path: pathOfKey(name.key).path,
    mtime: mtimeOfMs(wallMs),
    keepsMtime,
    headers,
    mustBeNew,
    mustExist: ifMatch !== undefined || unchanged !== undefined,
    ...(unchanged && { expectedHeaders: unchanged.info?.headers ?? {} }),
  };
  await editBucket(context, caller, { name: name.bucket }, [change]);
  return wallMs;
}

/** A key that no object has, or can have, counts as deleted. */
export async function deleteObjects(
  context: BucketDeps,
  caller: Rights,
  bucket: string,
  keys: readonly string[],
): Promise<void> {
  checkWriter(caller, bucket);
  let characters = 0;
  const groups = Map.groupBy(
    keys.filter((key) => keyFault(key) === null),
    (key) => {
      characters += JSON.stringify(key).length;
      return Math.floor(characters / keyCharactersMax);
    },
  );
  if (groups.size === 0) await bucketOf(context, caller, bucket);
  for (const group of groups.values()) {
    const changes = group.map((key): FileChange => ({ type: 'delete', ...pathOfKey(key) }));
    await editBucket(context, caller, { name: bucket }, changes);
  }
}

export async function deleteObject(
  context: BucketDeps,
  caller: Rights,
  name: ObjectName,
  conditions: WriteConditions,
): Promise<void> {
  checkWriter(caller, name.bucket);
  const { expectedCid, orEtag } = await expectedOf(context, caller, name, conditions);
  if (expectedCid === undefined) return deleteObjects(context, caller, name.bucket, [name.key]);
  await editBucket(context, caller, { name: name.bucket }, [
    { type: 'delete', ...pathOfKey(name.key), expectedCid, ...(orEtag && { orEtag }) },
  ]);
}
