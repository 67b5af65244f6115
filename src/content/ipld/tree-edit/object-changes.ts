/**
 * The changes that S3 makes to a tree. Their names match byte by byte. A folder without an mtime
 * exists only for its entries, so it goes with the last of them, in the same edit.
 */
import { isDeepStrictEqual } from 'node:util';
import type { TreeChange } from '#base/wire/files/edit-message.ts';
import type { StoredHeaders } from '#base/wire/files/object-info.ts';
import { readNames } from '../entry-path.ts';
import { folderEtag } from '../objects/info-field.ts';
import { entryNodeOf } from '../objects/stored-object.ts';
import {
  asFolder,
  type Draft,
  type DraftFolder,
  draftAt,
  draftChildOf,
  newFolder,
  withEntry,
} from './draft.ts';
import type { FolderBlocks, Linked } from './folder-blocks.ts';
import { hasEntryBesides } from './folders.ts';
import { type Changed, checkExpected, conflict } from './outcomes.ts';

type ChangeOf<Type> = Extract<TreeChange, { type: Type }>;

const hasMtime = ({ base }: DraftFolder): boolean => base.attributes.mtime !== undefined;

/** Without an mtime and headers, the folder is no object any more. */
function withMark(
  { base, changed }: DraftFolder,
  mtime?: string,
  headers: StoredHeaders = {},
): DraftFolder {
  const info = Object.keys(headers).length === 0 ? null : { etag: folderEtag, headers };
  return { base: { ...base, attributes: { ...base.attributes, mtime }, info }, changed };
}

async function isEmpty(blocks: FolderBlocks, { base, changed }: DraftFolder): Promise<boolean> {
  for (const [, draft] of changed) if (draft !== null) return false;
  return !(await hasEntryBesides(blocks, base, changed));
}

/** Tagging gives an object another CID, which must not fail a condition on its ETag. */
async function hasEtag({ load }: FolderBlocks, old: Draft | null, etag?: string): Promise<boolean> {
  if (etag === undefined || old === null || !('cid' in old)) return false;
  const node = await entryNodeOf(old.cid, load);
  return node?.type === 'object' && node.info.etag === etag;
}

export async function putObject(
  blocks: FolderBlocks,
  root: Draft,
  change: ChangeOf<'put'>,
  object: Linked,
): Promise<Changed> {
  const names = readNames(change.path);
  const old = await draftAt(blocks, root, names);
  if (old !== null && (await asFolder(blocks, old)) !== null)
    throw conflict(names, "is a folder, so a file can't replace it");
  if (!(await hasEtag(blocks, old, change.orEtag))) await checkExpected(blocks, names, old, change);
  if (old !== null && 'cid' in old && old.cid.equals(object.cid)) return { root, hasLoss: false };
  return { root: await withEntry(blocks, root, names, object), hasLoss: old !== null };
}

export async function markFolder(
  blocks: FolderBlocks,
  root: Draft,
  { path, headers, mustBeNew, mustExist, expectedHeaders, ...change }: ChangeOf<'mark-folder'>,
): Promise<Changed> {
  const names = readNames(path);
  const old = await draftAt(blocks, root, names);
  const folder = old === null ? newFolder : await asFolder(blocks, old);
  if (folder === null) throw conflict(names, 'is a file');
  const isObject = old !== null && (hasMtime(folder) || (await isEmpty(blocks, folder)));
  const before = folder.base.info?.headers;
  const isOther =
    expectedHeaders !== undefined && !isDeepStrictEqual(expectedHeaders, before ?? {});
  const expectedCid = mustBeNew || isOther ? null : undefined;
  await checkExpected(blocks, names, isObject ? old : null, { expectedCid, mustExist });
  const kept = change.keepsMtime ? folder.base.attributes.mtime : undefined;
  const marked = withMark(folder, kept ?? change.mtime, headers);
  const hasLoss = before !== undefined && !isDeepStrictEqual(before, headers);
  return { root: await withEntry(blocks, root, names, marked), hasLoss };
}

/** Deleting a missing object changes nothing, and is no error. */
export async function deleteObject(
  blocks: FolderBlocks,
  root: Draft,
  { path, isFolder = false, expectedCid, orEtag }: ChangeOf<'delete'>,
): Promise<Changed> {
  const names = readNames(path);
  const parents: DraftFolder[] = [];
  let old: Draft | null = root;
  for (const name of names) {
    const parent: DraftFolder | null = old && (await asFolder(blocks, old));
    if (parent !== null) parents.push(parent);
    old = parent && (await draftChildOf(blocks, parent, name));
  }
  if (!(await hasEtag(blocks, old, orEtag)))
    await checkExpected(blocks, names, old, { expectedCid });
  const folder = old && (await asFolder(blocks, old));
  if (old === null || isFolder !== (folder !== null)) return { root, hasLoss: false };
  let entry: Draft | null = null;
  if (folder !== null && !(await isEmpty(blocks, folder))) {
    if (!hasMtime(folder)) return { root, hasLoss: false };
    entry = withMark(folder);
  }
  for (const [at, { base, changed }] of [...parents.entries()].reverse()) {
    const parent: DraftFolder = { base, changed: changed.with(names[at] ?? '', entry) };
    const stays: boolean = at === 0 || hasMtime(parent) || !(await isEmpty(blocks, parent));
    entry = stays ? parent : null;
  }
  return { root: entry ?? root, hasLoss: true };
}
