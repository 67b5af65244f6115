/** The rules of buckets, keys and multipart uploads, as pure functions. */
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import type { Checksum } from '#base/wire/files/object-info.ts';
import type { PartRow } from '#cluster/catalog/names/upload-rows.ts';
import { entryNames } from '#content/ipld/entry-path.ts';
import { isName } from '#content/ipld/name-reference.ts';
import { S3Error } from './error.ts';

const keyBytesMax = 1024;
const segmentBytesMax = 255;
/** Limits the body of one request: an object that is put at once, or a part. */
export const bodyBytesMax = 5 * 2 ** 30;
const objectBytesMax = 2 ** 40;
const partBytesMin = 5 * 2 ** 20;
/** The time to replicate and commit a write. Clients time out after 60 s, but retry an error. */
export const writeTimeoutMs: Ms = 20_000;
export const partsMax = 10_000;
export const uploadsMax = 1000;
const youngMs: Ms = 3_600_000;

export const noBucket = (bucket: string): S3Error =>
  new S3Error('NoSuchBucket', `there is no bucket ${bucket}`);

export const noKey = (key: string): S3Error =>
  new S3Error('NoSuchKey', `there is no object ${key}`);

export const noUpload = (): S3Error =>
  new S3Error('NoSuchUpload', 'there is no such upload; it may be completed, aborted or expired');

export const folderWithBytes = (): S3Error =>
  new S3Error('InvalidRequest', 'a key that ends with a slash is a folder, without bytes');

export const preconditionFailed = (why: string): S3Error => new S3Error('PreconditionFailed', why);

export function checkBucketName(bucket: string): void {
  if (isName(bucket)) return;
  const takes = 'a bucket name has 1 to 63 lower-case letters, digits and inner hyphens';
  throw new S3Error('InvalidBucketName', takes);
}

/**
 * Whether the bucket was made within the hour, as those of an application's tests are. `madeAtMs`
 * is the mtime of its root. The versions alone can't tell: a busy bucket has only recent ones.
 */
export const isYoung = (
  { madeAtMs, versions }: { madeAtMs: Ms | null; versions: readonly { atMs: Ms }[] },
  wallMs: Ms,
): boolean =>
  madeAtMs !== null && Math.min(madeAtMs, ...versions.map(({ atMs }) => atMs)) > wallMs - youngMs;

export const tooManyRemovals = (bucket: string): S3Error =>
  new S3Error(
    'AccessDenied',
    'the guard against mass removals allows no more within this hour, and the bucket would lose ' +
      `its history; confirm with 'bellwether name rm ${bucket} --confirm-many'`,
  );

/** The place of a key in the tree. A key that ends with a slash stands for a folder. */
export const pathOfKey = (key: string): { path: string; isFolder: boolean } => ({
  path: key.replace(/\/$/, ''),
  isFolder: key.endsWith('/'),
});

/** Why no file or folder can have this key, or null. */
export function keyFault(key: string): S3Error | null {
  const { path } = pathOfKey(key);
  if (path.split('/').some((name) => Buffer.byteLength(name) > segmentBytesMax)) {
    const text = `a key has at most ${segmentBytesMax} bytes between two slashes`;
    return new S3Error('KeyTooLongError', text);
  }
  try {
    entryNames(path);
    return null;
  } catch (thrown) {
    return new S3Error('InvalidArgument', `a key must be a path, but ${errorText(thrown)}`);
  }
}

/** Files that came another way may have longer paths. Those can be read and deleted. */
export function checkNewKey(key: string): void {
  if (Buffer.byteLength(key) > keyBytesMax)
    throw new S3Error('KeyTooLongError', `a key has at most ${keyBytesMax} bytes`);
  const fault = keyFault(key);
  if (fault !== null) throw fault;
}

export function checkBodyBytes(bytes: number): void {
  if (bytes <= bodyBytesMax) return;
  throw new S3Error('EntityTooLarge', 'one request carries at most 5 GiB; upload in parts');
}

export interface ListedPart {
  readonly number: number;
  /** Without quotes. */
  readonly etag: string;
  readonly checksum: Checksum | null;
}

/** The stored parts that a completion lists. */
export function chosenParts(listed: readonly ListedPart[], stored: readonly PartRow[]): PartRow[] {
  if (listed.some(({ number }, at) => number <= (listed[at - 1]?.number ?? 0)))
    throw new S3Error('InvalidPartOrder', 'the parts must be listed by ascending numbers');
  const byNumber = new Map(stored.map((part) => [part.number, part]));
  const parts = listed.map(({ number, etag, checksum }) => {
    const part = byNumber.get(number);
    if (part === undefined) throw new S3Error('InvalidPart', `part ${number} was not uploaded`);
    if (part.etag !== etag) throw new S3Error('InvalidPart', `part ${number} has another ETag`);
    if (checksum !== null && checksum.value !== part.checksum?.value)
      throw new S3Error('InvalidPart', `part ${number} does not have that ${checksum.algorithm}`);
    return part;
  });
  const small = parts.slice(0, -1).find(({ bytes }) => bytes < partBytesMin);
  if (small !== undefined)
    throw new S3Error(
      'EntityTooSmall',
      `part ${small.number} has ${small.bytes} bytes, but only the last may have less than 5 MiB`,
    );
  if (totalBytesOf(parts) > objectBytesMax)
    throw new S3Error('EntityTooLarge', 'an object has at most 1 TiB');
  return parts;
}

export const totalBytesOf = (parts: readonly PartRow[]): number =>
  parts.reduce((sum, { bytes }) => sum + bytes, 0);

/** The parts' sizes as an object's node has them. */
export function sizeRunsOf(parts: readonly PartRow[]): [number, number][] {
  const runs: [number, number][] = [];
  for (const { bytes } of parts) {
    const last = runs.at(-1);
    if (last?.[0] === bytes) last[1] += 1;
    else runs.push([bytes, 1]);
  }
  return runs;
}
