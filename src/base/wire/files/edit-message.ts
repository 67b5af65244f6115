/** The edits of a name and their outcomes. */
import { z } from 'zod';
import { storedHeadersSchema } from './object-info.ts';

export const changesMax = 1000;
export const editBlocksMax = 4000;

/** Relative to the name, with `/` between the names. Empty for the name's own folder. */
const path = z.string().max(4096);
const cid = z.string().max(256);
/** Whether missing folders on the way are made. @default true */
const parents = z.boolean().optional();
/** The CID that the entry must have; null if it must not exist. */
const expectedCid = cid.nullable().optional();

/** Something must be at the path. */
const mustExist = z.boolean().optional();

/** An object with this ETag passes in place of `expectedCid`. */
const orEtag = z.string().max(64).optional();

const flag = z.boolean().optional();

const changeFields = {
  put: { type: z.literal('put'), path, parents, expectedCid },
  remove: { type: z.literal('remove'), path, recursive: z.boolean().optional(), expectedCid },
  mkdir: { type: z.literal('mkdir'), path, parents },
  move: { type: z.literal('move'), from: path, to: path, parents },
  copy: { type: z.literal('copy'), from: path, to: path, parents },
};

const treeChange = z.discriminatedUnion('type', [
  /** `size` is that of all blocks of the content. `isObject`: it follows the rules of S3. */
  z.object({ ...changeFields.put, cid, size: z.int().min(0), mustExist, orEtag, isObject: flag }),
  /** The next two changes are S3's put of a key that ends with a slash, and its delete. */
  z.object({
    type: z.literal('mark-folder'),
    path,
    mtime: z.string().max(32),
    mustBeNew: flag,
    headers: storedHeadersSchema.optional(),
    mustExist,
    /** An expected CID would also fail for every write below the folder. */
    expectedHeaders: storedHeadersSchema.optional(),
    /** `mtime` counts only if the folder has none. */
    keepsMtime: flag,
  }),
  z.object({ type: z.literal('delete'), path, isFolder: flag, expectedCid, orEtag }),
  z.object(changeFields.remove),
  z.object(changeFields.mkdir),
  z.object(changeFields.move),
  z.object(changeFields.copy),
]);
export type TreeChange = z.infer<typeof treeChange>;

/** A change as a client asks for it. A put has one of `text`, `base64` and `source`. */
const askedChange = z.discriminatedUnion('type', [
  z.strictObject({
    ...changeFields.put,
    text: z.string().optional(),
    base64: z.base64().optional(),
    source: z.string().max(4500).optional().describe('A CID or @NAME, optionally with a path'),
  }),
  z.strictObject(changeFields.remove),
  z.strictObject(changeFields.mkdir),
  z.strictObject(changeFields.move),
  z.strictObject(changeFields.copy),
]);
export type AskedChange = z.infer<typeof askedChange>;
export const askedChanges = z.array(askedChange).min(1).max(changesMax);

export const blocksSchema = z
  .array(z.object({ cid, bytes: z.instanceof(Uint8Array) as z.ZodType<Uint8Array> }))
  .max(editBlocksMax);

export const editSchema = z.object({
  changes: z.array(treeChange).max(changesMax),
  /** The blocks of its small files. Larger content is stored on the holders already. */
  blocks: blocksSchema,
  expectedVersion: z.int().min(0).nullable(),
  /** The edit links content from outside the name, and nobody has agreed to make that public. */
  mustStayPrivate: z.boolean(),
  /** An `existing` bucket must have its name already. The name of a `new` one is not indexed. */
  bucket: z.enum(['new', 'existing']).optional(),
  /** The multipart upload that it completes. Its parts no longer count against the quota. */
  completes: z.string().max(64).optional(),
});
export type Edit = z.infer<typeof editSchema>;

const refusalSchema = z.object({
  code: z.string(),
  message: z.string(),
  members: z.record(z.string(), z.unknown()),
});
export type EditRefusal = z.infer<typeof refusalSchema>;

export const outcomeSchema = z.union([
  z.object({ cid, version: z.int().min(0), moved: z.boolean() }),
  refusalSchema,
]);
export type EditOutcome = z.infer<typeof outcomeSchema>;
