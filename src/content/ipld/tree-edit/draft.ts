/**
 * A tree with changes that are not written yet. A draft is never modified: each change gives a new
 * one that shares the rest. So a refused change leaves nothing behind, and a copy costs nothing.
 */
import { AgentError } from '#base/error.ts';
import { isAscii, otherSpellings } from '../link-names.ts';
import type { FolderBlock, FolderBlocks, Linked } from './folder-blocks.ts';
import { emptyFolder, findEntry, replaceEntries } from './folders.ts';
import { VersionedMap } from './versioned-map.ts';

export interface DraftFolder {
  readonly base: FolderBlock;
  /** The entries that differ from those of `base`. null: removed. */
  readonly changed: VersionedMap<Draft | null>;
}

export type Draft = Linked | DraftFolder;

export const newFolder: DraftFolder = { base: emptyFolder, changed: new VersionedMap() };

export const shownPath = (names: readonly string[]): string => `/${names.join('/').toWellFormed()}`;

/** null for a file. */
export async function asFolder(blocks: FolderBlocks, draft: Draft): Promise<DraftFolder | null> {
  if ('base' in draft) return draft;
  const base = await blocks.read(draft.cid);
  return base && { base, changed: newFolder.changed };
}

export async function draftChildOf(
  blocks: FolderBlocks,
  { base, changed }: DraftFolder,
  name: string,
): Promise<Draft | null> {
  const draft = changed.get(name);
  return draft === undefined ? findEntry(blocks, base, name) : draft;
}

/** The name itself, unless the folder has only an entry with its other Unicode form. */
export async function storedName(
  blocks: FolderBlocks,
  folder: DraftFolder,
  name: string,
): Promise<string> {
  const others = otherSpellings(name);
  for (const spelling of others.length === 0 ? [] : [name, ...others])
    if ((await draftChildOf(blocks, folder, spelling)) !== null) return spelling;
  return name;
}

/** The path with each name as `storedName` gives it. */
export async function storedNames(
  blocks: FolderBlocks,
  root: Draft,
  names: readonly string[],
): Promise<readonly string[]> {
  if (names.every(isAscii)) return names;
  const stored: string[] = [];
  let draft: Draft | null = root;
  for (const name of names) {
    const folder: DraftFolder | null = draft && (await asFolder(blocks, draft));
    const spelling: string = folder === null ? name : await storedName(blocks, folder, name);
    stored.push(spelling);
    draft = folder && (await draftChildOf(blocks, folder, spelling));
  }
  return stored;
}

/** The folder that has the name at this place of the path. */
async function parentOf(
  blocks: FolderBlocks,
  draft: Draft,
  names: readonly string[],
  at: number,
): Promise<DraftFolder> {
  const folder = await asFolder(blocks, draft);
  if (folder !== null) return folder;
  const file = shownPath(names.slice(0, at));
  throw new AgentError('conflict', `${file} is a file, so it can't hold ${shownPath(names)}`);
}

/** null if nothing is there. Throws `conflict` if a file is in the way. */
export async function draftAt(
  blocks: FolderBlocks,
  root: Draft,
  names: readonly string[],
): Promise<Draft | null> {
  let draft: Draft | null = root;
  for (const [at, name] of names.entries()) {
    if (draft === null) break;
    draft = await draftChildOf(blocks, await parentOf(blocks, draft, names, at), name);
  }
  return draft;
}

/** The tree with this entry at the path, or with none. Missing folders on the way are made. */
export async function withEntry(
  blocks: FolderBlocks,
  root: Draft,
  names: readonly string[],
  entry: Draft | null,
): Promise<Draft> {
  async function below(draft: Draft, at: number): Promise<Draft | null> {
    const name = names[at];
    if (name === undefined) return entry;
    const folder = await parentOf(blocks, draft, names, at);
    const child = at + 1 < names.length ? await draftChildOf(blocks, folder, name) : null;
    const changed = folder.changed.with(name, await below(child ?? newFolder, at + 1));
    return { base: folder.base, changed };
  }
  return (await below(root, 0)) ?? newFolder;
}

/** Copies share their drafts, and each is written once. */
const writtenAs = new WeakMap<DraftFolder, { blocks: FolderBlocks; linked: Linked }>();

/** Writes the folders that have changed. */
export async function writeDraft(blocks: FolderBlocks, draft: Draft): Promise<Linked> {
  if (!('base' in draft)) return draft;
  const known = writtenAs.get(draft);
  if (known?.blocks === blocks) return known.linked;
  const replacements = new Map<string, Linked | null>();
  for (const [name, child] of draft.changed)
    replacements.set(name, child && (await writeDraft(blocks, child)));
  const linked = await replaceEntries(blocks, draft.base, replacements);
  writtenAs.set(draft, { blocks, linked });
  return linked;
}
