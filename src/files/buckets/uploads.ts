/**
 * Multipart uploads. Each part is a temporary pin with the copies of its bucket, so any node can
 * complete the upload, also after a failure. Completion links the parts' leaves, and copies
 * nothing.
 */
import { hash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import type { Ms } from '#base/brand.ts';
import type { Checksum, ObjectInfo } from '#base/wire/files/object-info.ts';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import type { Row, RowKind } from '#base/wire/row.ts';
import type { Rights } from '#cluster/access/api.ts';
import { isNearLimit, limitFenceAt, passLimitFence } from '#cluster/catalog/index/limit-fences.ts';
import {
  begunAtMsOf,
  type PartRow,
  partRowId,
  partRows,
  placeOfRow,
  rangeBelow,
  type UploadRow,
  uploadIdOf,
  uploadRowId,
  uploadRows,
  uploadsLastMs,
} from '#cluster/catalog/names/upload-rows.ts';
import { pinPut, replacing } from '#cluster/catalog/pins/pin-request.ts';
import { commit, type Plan } from '#cluster/replica/commit.ts';
import { commitInOrder } from '#cluster/replica/commit-queue.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { joinFiles } from '#content/ipld/objects/joined-file.ts';
import { addOptionsOf, stagingTargetOf } from '../names/edit-content.ts';
import { checkQuotaForGrowth } from '../names/quota.ts';
import { latestRead, localRead, plainWrite } from '../pins/api.ts';
import { proposerOf } from '../pins/changes.ts';
import { waitForHolders } from '../pins/holder-wait.ts';
import { blockLoader } from '../pins/references.ts';
import { rowPages } from '../pins/requests/rows.ts';
import { type BucketDeps, bucketOf, checkWriter, editBucket, type ObjectName } from './access.ts';
import type { S3Deps } from './api.ts';
import { S3Error } from './error.ts';
import { expectedOf, findObject, type WriteConditions } from './objects.ts';
import {
  checkNewKey,
  chosenParts,
  folderWithBytes,
  type ListedPart,
  noUpload,
  sizeRunsOf,
  totalBytesOf,
  uploadsMax,
  writeTimeoutMs,
} from './rules.ts';
import { endUpload, planUnpins } from './upload-cleanup.ts';

/** If no leader ends the upload, its parts expire by themselves this much later. */
const partsMarginMs: Ms = 86_400_000;

export interface UploadName extends ObjectName {
  readonly id: string;
}

export interface OpenUpload extends UploadRow {
  readonly id: string;
  readonly begunAtMs: Ms;
}

async function rowsBelow<Value extends object>(
  deps: S3Deps,
  kind: RowKind<Value>,
  start: string,
): Promise<Row<Value>[]> {
  const below = { ...kind, range: rangeBelow(kind, start) };
  return (await Array.fromAsync(rowPages(deps, below, localRead))).flat();
}

function openOf({ id: rowId, value }: Row<UploadRow>): OpenUpload {
  const { id } = placeOfRow(rowId);
  return { ...value, id, begunAtMs: begunAtMsOf(id) };
}

/** It sees every acknowledged write. Returns null for an upload that is not open. */
async function readUpload(context: BucketDeps, caller: Rights, name: UploadName) {
  const { deps } = context;
  const record = await bucketOf(context, caller, name.bucket);
  if (!/^[0-9a-f]{32}$/.test(name.id)) return null;
  const { value } = await deps.query('index.get', uploadRows.at(uploadRowId(name)), localRead);
  const row = uploadRows.read(value);
  return row?.value.key === name.key ? { record, upload: openOf(row) } : null;
}

async function existingUpload(context: BucketDeps, caller: Rights, name: UploadName) {
  const found = await readUpload(context, caller, name);
  if (found === null) throw noUpload();
  return found;
}

/** Resolves with the upload's id. */
export async function beginUpload(
  context: BucketDeps,
  caller: Rights,
  bucket: string,
  row: UploadRow,
): Promise<string> {
  const { deps } = context;
  checkWriter(caller, bucket);
  checkNewKey(row.key);
  if (row.key.endsWith('/')) throw folderWithBytes();
  await bucketOf(context, caller, bucket);
  const open = { ...rangeBelow(uploadRows, bucket), limit: uploadsMax };
  const freeNow = async (): Promise<number> =>
    uploadsMax - (await deps.query('index.keys', open, localRead)).value.keys.length;
  async function plan(attempt: number): Promise<Plan<string>> {
    const how = attempt === 1 ? localRead : latestRead();
    const { value: fence } = await deps.query('index.get', limitFenceAt('uploads'), how);
    const free = await freeNow();
    if (free <= 0)
      throw new S3Error('InvalidRequest', `${bucket} has ${uploadsMax} open uploads; abort some`);
    const id = uploadIdOf(deps.clusterWallMs(), randomBytes(10).toString('hex'));
    const put = uploadRows.put(uploadRowId({ bucket, id }), row, 0);
    return { commands: [put, ...passLimitFence('uploads', fence, free)], result: () => id };
  }
  const propose = proposerOf(deps, plainWrite);
  const change = { node: deps, subject: 'the open uploads', timeoutMs: plainWrite.timeoutMs };
  return isNearLimit(await freeNow())
    ? commitInOrder(change, propose, plan)
    : commit(propose, plan);
}

/** In the order in which they began. */
export async function listUploads(
  context: BucketDeps,
  caller: Rights,
  bucket: string,
): Promise<OpenUpload[]> {
  await bucketOf(context, caller, bucket);
  return (await rowsBelow(context.deps, uploadRows, bucket)).map(openOf);
}

const partsOf = async (deps: S3Deps, name: UploadName): Promise<PartRow[]> =>
  (await rowsBelow(deps, partRows, uploadRowId(name))).map(({ value }) => value);

export async function listParts(
  context: BucketDeps,
  caller: Rights,
  name: UploadName,
): Promise<{ upload: OpenUpload; parts: PartRow[] }> {
  const { upload } = await existingUpload(context, caller, name);
  return { upload, parts: await partsOf(context.deps, name) };
}

export interface PartBody {
  readonly content: AsyncIterable<Uint8Array>;
  /** Is called once the content has arrived. */
  describe(): Pick<PartRow, 'etag' | 'checksum'>;
}

export interface PartPut extends UploadName {
  readonly number: number;
  readonly bytes: number;
  readonly open: (upload: OpenUpload) => PartBody;
  readonly signal: AbortSignal;
}

/** Resolves once the part has its copies. It replaces an earlier part with its number. */
export async function putPart(
  context: BucketDeps,
  caller: Rights,
  { number, bytes, open, signal, ...name }: PartPut,
): Promise<PartRow> {
  const { deps } = context;
  checkWriter(caller, name.bucket);
  const { record, upload } = await existingUpload(context, caller, name);
  const rowId = partRowId(name, number);
  const readOld = async () =>
    partRows.read((await deps.query('index.get', partRows.at(rowId), localRead)).value);
  const growth = async () => bytes - ((await readOld())?.value.bytes ?? 0);
  await checkQuotaForGrowth(deps, record, growth);
  const target = await stagingTargetOf(deps, name.bucket, record);
  const body = open(upload);
  const path = `part/${name.id}-${randomBytes(8).toString('hex')}`;
  const entries = Readable.from([{ path, content: body.content }]);
  const options = { ...addOptionsOf(target), bytesTotal: bytes, isFresh: true };
  const { result: part } = await deps.add(entries, options, async ([root]) => {
    await checkQuotaForGrowth(deps, (await existingUpload(context, caller, name)).record, growth);
    const old = await readOld();
    const { cid, blocks } = root;
    const row = { ...body.describe(), number, cid, bytes, storedAtMs: Date.now() };
    const expiresAtMs = upload.begunAtMs + uploadsLastMs + partsMarginMs;
    const request = { ...target.policy, name: temporaryName, expiresAtMs };
    const put = pinPut(cid, request, { bytes: root.bytes, blocks });
    const commands = [
      replacing(put, record.versions[0].cid),
      ...root.commands.filter(({ type }) => type === 'allocation.set'),
      partRows.put(rowId, row, old?.version ?? 0),
      ...(old === null ? [] : await planUnpins(deps, [old])),
    ];
    return { commands, result: () => row };
  });
  const needed = { cid: part.cid, min: target.policy.min ?? deps.copiesDefault.min };
  await waitForHolders(deps, needed, { bytes, signal, withinMs: writeTimeoutMs });
  return part;
}

export async function abortUpload(
  context: BucketDeps,
  caller: Rights,
  name: UploadName,
): Promise<void> {
  checkWriter(caller, name.bucket);
  await existingUpload(context, caller, name);
  await endUpload(context.deps, name);
}

export interface Completion extends UploadName {
  readonly parts: readonly ListedPart[];
  /** Gives the object's checksum, and throws if the request has declared anything else. */
  checksumOf(upload: OpenUpload, parts: readonly PartRow[]): Promise<Checksum | undefined>;
  readonly conditions: WriteConditions;
  readonly signal: AbortSignal;
}

function etagOfParts(parts: readonly { readonly etag: string }[]): string {
  const digests = Buffer.from(parts.map(({ etag }) => etag).join(''), 'hex');
  return `${hash('md5', digests, 'hex')}-${parts.length}`;
}

/** A repeat gets the first answer, for as long as the object is not replaced. */
export async function completeUpload(
  context: BucketDeps,
  caller: Rights,
  { parts: listed, checksumOf, conditions, signal, ...name }: Completion,
): Promise<ObjectInfo> {
  const { deps } = context;
  const { bucket, key, id } = name;
  checkWriter(caller, bucket);
  const etag = etagOfParts(listed);

  async function madeBefore(): Promise<ObjectInfo | null> {
    const info = (await findObject(context, caller, name))?.object.info;
    return info?.upload === id && info.etag === etag ? info : null;
  }

  async function make(): Promise<ObjectInfo> {
    const { upload } = await existingUpload(context, caller, name);
    const parts = chosenParts(listed, await partsOf(deps, name));
    const checksum = await checksumOf(upload, parts);
    const info = { etag, headers: upload.headers, checksum, upload: id, parts: sizeRunsOf(parts) };
    const expected = await expectedOf(context, caller, name, conditions);
    const roots = parts.map(({ cid }) => parseCid(cid, 'a part'));
    const built = await joinFiles(roots, (root) => blockLoader(deps, root));
    // As at AWS, the object has the time at which its upload began. So a repeat is the same edit.
    const facts = { bytes: totalBytesOf(parts), modifiedAtMs: upload.begunAtMs, info };
    const how = { name: bucket, completes: id, idempotencyKey: `s3-upload-${id}`, signal };
    await editBucket(context, caller, how, [
      { type: 'put', path: key, content: { built }, describe: async () => facts, ...expected },
    ]);
    return info;
  }

  const info = await make().catch(async (thrown: unknown) => {
    const before = thrown instanceof S3Error ? await madeBefore() : null;
    if (before === null) throw thrown;
    return before;
  });
  // The object is written. If this fails, the upload ends when it expires.
  await Promise.allSettled([endUpload(deps, name)]);
  return info;
}
