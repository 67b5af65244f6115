/** Compares two UnixFS trees. A folder, or a shard of one, that is the same in both is not read. */
import { isDeepStrictEqual } from 'node:util';
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { attributesOfEntry } from './attributes.ts';
import type { BlockLoader } from './car-file.ts';
import { cidText, dagPbCode } from './cid-text.ts';
import { type Directory, readApart, type Side, sourceOf } from './folder-entries.ts';
import { loadEntry, readError } from './resolve-path.ts';

/** Limits on the entries of all folders that differ, and on their depth. */
const entriesMax = 200_000;
const depthMax = 256;

export interface Difference {
  /** Empty for the root. An added or removed folder stands for all that is in it. */
  readonly path: string;
  readonly change: 'added' | 'changed' | 'removed';
}

export interface Tree {
  readonly root: CID;
  readonly load: BlockLoader;
  /** Saves loading a block that is known to be a file's. */
  readonly isFile?: (cid: CID) => boolean;
}

/**
 * Yields the differences in the order of their names, depth first. A folder with other attributes
 * is changed only if nothing in it differs, because a change in it also changes its time. A folder
 * that a file has replaced is changed too, unless `removesReplacedFolders`.
 */
export function differences(
  from: Tree,
  to: Tree,
  { ignoresFolderAttributes = false, removesReplacedFolders = false } = {},
): AsyncGenerator<Difference> {
  let entries = 0;
  const tooLarge = (why: string): AgentError =>
    new AgentError('too-large', `the folders that differ ${why}`);

  /** null for anything but a folder. */
  async function folderAt(cid: CID, { load, isFile }: Tree): Promise<Directory | null> {
    if (cid.code !== dagPbCode || isFile?.(cid)) return null;
    const entry = await loadEntry(cid, load).catch((thrown: unknown) => {
      throw readError(thrown, `${cid}`);
    });
    return entry.type === 'directory' ? entry : null;
  }

  const sideOf = (folder: Directory, { load }: Tree, children: Map<string, CID>): Side => ({
    folder,
    source: sourceOf(load),
    onChild: ({ name, cid }) => {
      if (++entries > entriesMax) throw tooLarge(`have more than ${entriesMax} entries`);
      children.set(name, cid);
    },
  });

  async function* compare(old: CID, now: CID, names: string[]): AsyncGenerator<Difference> {
    if (cidText(old) === cidText(now)) return;
    if (names.length > depthMax) throw tooLarge(`are more than ${depthMax} levels deep`);
    const oldFolder = await folderAt(old, from);
    const newFolder = oldFolder && (await folderAt(now, to));
    if (oldFolder === null || newFolder === null) {
      const isRemoved = removesReplacedFolders && oldFolder !== null;
      yield { path: names.join('/'), change: isRemoved ? 'removed' : 'changed' };
      return;
    }
    const before = new Map<string, CID>();
    const after = new Map<string, CID>();
    await readApart(sideOf(oldFolder, from, before), sideOf(newFolder, to, after)).catch(
      (thrown: unknown) => {
        throw readError(thrown, `${old} or ${now}`);
      },
    );
    let isSameInside = true;
    for (const name of [...new Set([...before.keys(), ...after.keys()])].sort()) {
      const was = before.get(name);
      const is = after.get(name);
      if (was?.equals(is)) continue;
      isSameInside = false;
      if (was && is) yield* compare(was, is, [...names, name]);
      else yield { path: [...names, name].join('/'), change: was ? 'removed' : 'added' };
    }
    if (!isSameInside || ignoresFolderAttributes) return;
    if (!isDeepStrictEqual(attributesOfEntry(oldFolder), attributesOfEntry(newFolder)))
      yield { path: names.join('/'), change: 'changed' };
  }

  return compare(from.root, to.root, []);
}
