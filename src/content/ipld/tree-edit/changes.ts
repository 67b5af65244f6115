/** The rules of the changes to a tree: put, remove, move, copy, and make a folder. */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { TreeChange } from '#base/wire/files/edit-message.ts';
import type { BlockLoader } from '../car-file.ts';
import { dagPbCode, parseCid } from '../cid-text.ts';
import { readNames } from '../entry-path.ts';
import {
  asFolder,
  type Draft,
  draftAt,
  draftChildOf,
  newFolder,
  shownPath,
  storedName,
  storedNames,
  withEntry,
} from './draft.ts';
import { createExtentCheck, type ExtentCheck } from './extent.ts';
import {
  createFolderBlocks,
  type FolderBlocks,
  type Linked,
  targetOfLink,
} from './folder-blocks.ts';
import { allEntries } from './folders.ts';
import { deleteObject, markFolder, putObject } from './object-changes.ts';
import { type Changed, checkExpected, conflict } from './outcomes.ts';

const mergeDepthMax = 256;

type Names = readonly string[];
type ChangeOf<Type> = Extract<TreeChange, { type: Type }>;

export type PutCondition = Pick<ChangeOf<'put'>, 'path' | 'expectedCid' | 'mustExist'>;

const isFolder = async (blocks: FolderBlocks, draft: Draft | null): Promise<boolean> =>
  draft !== null && (await asFolder(blocks, draft)) !== null;

const namesOf = (blocks: FolderBlocks, root: Draft, path: string): Promise<Names> =>
  storedNames(blocks, root, readNames(path));

async function existing(blocks: FolderBlocks, root: Draft, names: Names): Promise<Draft> {
  const draft = await draftAt(blocks, root, names);
  if (draft !== null) return draft;
  throw new AgentError('not-found', `${shownPath(names)} does not exist`);
}

/** Throws what a put with this condition would throw for it. `cid` is null for a new tree. */
export async function checkCondition(
  cid: CID | null,
  condition: PutCondition,
  load: BlockLoader,
): Promise<void> {
  const blocks = createFolderBlocks(load);
  const root: Draft = cid === null ? newFolder : { cid, size: 0 };
  const names = await namesOf(blocks, root, condition.path);
  await checkExpected(blocks, names, await draftAt(blocks, root, names), condition);
}

async function checkParent(blocks: FolderBlocks, root: Draft, names: Names): Promise<void> {
  await existing(blocks, root, names.slice(0, -1));
}

/** A file replaces a file. A folder's entries go into a folder that is there, by the same rule. */
async function merged(
  blocks: FolderBlocks,
  names: Names,
  old: Draft | null,
  added: Linked,
): Promise<Changed> {
  if (old === null || ('cid' in old && old.cid.equals(added.cid)))
    return { root: added, hasLoss: false };
  const into = await asFolder(blocks, old);
  const from = await blocks.read(added.cid);
  if (into === null && from === null) return { root: added, hasLoss: true };
  if (into === null) throw conflict(names, "is a file, so a folder can't be put there");
  if (from === null) throw conflict(names, "is a folder, so a file can't replace it");
  if (names.length > mergeDepthMax)
    throw new AgentError('too-large', `folders are merged to a depth of ${mergeDepthMax}`);
  let { changed } = into;
  let hasLoss = false;
  const entries = await allEntries(blocks, from);
  for (const [given, link] of entries) {
    const stored = await storedName(blocks, into, given);
    // A folder that has both forms of a name keeps both.
    const name = entries.has(stored) ? given : stored;
    const child = await draftChildOf(blocks, into, name);
    const result = await merged(blocks, [...names, name], child, targetOfLink(link));
    changed = changed.with(name, result.root);
    hasLoss ||= result.hasLoss;
  }
  return { root: { base: into.base, changed }, hasLoss };
}

async function put(
  blocks: FolderBlocks,
  root: Draft,
  change: ChangeOf<'put'>,
  extents: ExtentCheck,
): Promise<Changed> {
  const cid = parseCid(change.cid, 'cid');
  const added = { cid: change.cid.startsWith('Qm') ? cid.toV0() : cid, size: change.size };
  if (change.isObject) return putObject(blocks, root, change, added);
  const names = await namesOf(blocks, root, change.path);
  if (change.parents === false) await checkParent(blocks, root, names);
  const old = await draftAt(blocks, root, names);
  await checkExpected(blocks, names, old, change);
  if (cid.code === dagPbCode) await extents.add(added, names);
  const { root: entry, hasLoss } = await merged(blocks, names, old, added);
  return { root: await withEntry(blocks, root, names, entry), hasLoss };
}

async function remove(
  blocks: FolderBlocks,
  root: Draft,
  { path, recursive, expectedCid }: ChangeOf<'remove'>,
): Promise<Changed> {
  const names = await namesOf(blocks, root, path);
  if (names.length === 0)
    throw new AgentError('bad-request', "/ is the name itself; 'bellwether name rm' removes it");
  const old = await existing(blocks, root, names);
  await checkExpected(blocks, names, old, { expectedCid });
  if (!recursive && (await isFolder(blocks, old)))
    throw conflict(names, 'is a folder; remove it with -r, or with recursive=true');
  return { root: await withEntry(blocks, root, names, null), hasLoss: true };
}

async function mkdir(
  blocks: FolderBlocks,
  root: Draft,
  { path, parents }: ChangeOf<'mkdir'>,
): Promise<Changed> {
  const names = await namesOf(blocks, root, path);
  if (parents === false) await checkParent(blocks, root, names);
  const old = await draftAt(blocks, root, names);
  if (old === null)
    return { root: await withEntry(blocks, root, names, newFolder), hasLoss: false };
  if (parents !== false && (await isFolder(blocks, old))) return { root, hasLoss: false };
  throw conflict(names, (await isFolder(blocks, old)) ? 'exists already' : 'is a file');
}

async function destinationOf(
  blocks: FolderBlocks,
  root: Draft,
  from: Names,
  { type, to }: ChangeOf<'move' | 'copy'>,
): Promise<Names> {
  const given = await namesOf(blocks, root, to);
  const typed = readNames(to).slice(-1);
  const isRespelled = given.join('/') === from.join('/') && typed[0] !== from.at(-1);
  if (type === 'move' && isRespelled) return [...given.slice(0, -1), ...typed];
  const isInto = await isFolder(blocks, await draftAt(blocks, root, given));
  return isInto ? storedNames(blocks, root, [...given, ...from.slice(-1)]) : given;
}

/** As `mv` and `cp` do, it goes into a folder that is at the target, and replaces a file. */
async function transfer(
  blocks: FolderBlocks,
  root: Draft,
  change: ChangeOf<'move' | 'copy'>,
  extents: ExtentCheck,
): Promise<Changed> {
  const from = await namesOf(blocks, root, change.from);
  const source = await existing(blocks, root, from);
  const to = await destinationOf(blocks, root, from, change);
  if (from.every((name, at) => to[at] === name)) {
    const verb = change.type === 'move' ? 'moved' : 'copied';
    const where = to.length === from.length ? 'onto' : 'into';
    throw new AgentError('bad-request', `${shownPath(from)} can't be ${verb} ${where} itself`);
  }
  if (change.parents === false) await checkParent(blocks, root, to);
  const old = await draftAt(blocks, root, to);
  if (await isFolder(blocks, old)) throw conflict(to, 'is a folder that exists already');
  if (old !== null && (await isFolder(blocks, source)))
    throw conflict(to, "is a file, so a folder can't be put there");
  if (change.type === 'copy') await extents.add(source, to);
  else if (to.join('/').length > from.join('/').length) await extents.place(source, to);
  const copied = await withEntry(blocks, root, to, source);
  const result = change.type === 'move' ? await withEntry(blocks, copied, from, null) : copied;
  return { root: result, hasLoss: old !== null };
}

function applyChange(
  blocks: FolderBlocks,
  root: Draft,
  change: TreeChange,
  extents: ExtentCheck,
): Promise<Changed> {
  if (change.type === 'put') return put(blocks, root, change, extents);
  if (change.type === 'remove') return remove(blocks, root, change);
  if (change.type === 'delete') return deleteObject(blocks, root, change);
  if (change.type === 'mark-folder') return markFolder(blocks, root, change);
  return change.type === 'mkdir'
    ? mkdir(blocks, root, change)
    : transfer(blocks, root, change, extents);
}

/** Applies all of the changes in order, or throws. */
export async function applyChanges(
  blocks: FolderBlocks,
  before: Draft,
  changes: readonly TreeChange[],
): Promise<Changed> {
  const extents = createExtentCheck(blocks);
  let root = before;
  let hasLoss = false;
  for (const change of changes) {
    const result = await applyChange(blocks, root, change, extents);
    root = result.root;
    hasLoss ||= result.hasLoss;
  }
  await extents.finish(root);
  return { root, hasLoss };
}
