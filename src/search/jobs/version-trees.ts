/** Reads only those parts of a version's tree that a layer needs. */
import type { CidText } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import type { ContentReads, Listing } from '#content/api.ts';
import { cidText, inlineBytes, parseCid } from '#content/ipld/cid-text.ts';
import type { Tree } from '#content/ipld/tree-diff.ts';
import { layerBytesMax, pathBytes } from '../plan/layers.ts';

export type ContentSource = Pick<ContentReads, 'ls' | 'cat' | 'block'>;

const treeOf = (content: ContentSource, root: CidText): Tree => ({
  root: parseCid(root, 'cid'),
  load: async (cid) => inlineBytes(cid) ?? content.block({ cid: cidText(cid), root }),
});

/** Every path that differs; null if they are too many for a layer, or a root is no folder. */
export async function changedPaths(
  content: ContentSource,
  from: CidText,
  to: CidText,
): Promise<string[] | null> {
  const { differences } = await import('#content/ipld/tree-diff.ts');
  const paths = new Set<string>();
  let bytes = 0;
  const how = { ignoresFolderAttributes: true };
  for await (const { path, change } of differences(
    treeOf(content, from),
    treeOf(content, to),
    how,
  )) {
    if (path === '') return null;
    const sides = [...(change === 'added' ? [] : [from]), ...(change === 'removed' ? [] : [to])];
    const below = (await Promise.all(sides.map((side) => content.ls(side, path)))).flat();
    for (const name of new Set(['', ...below.map((entry) => entry.path)])) {
      const whole = name === '' ? path : `${path}/${name}`;
      bytes += pathBytes(whole);
      if (bytes > layerBytesMax) return null;
      paths.add(whole);
    }
  }
  return [...paths];
}

/** The entries at those of the paths that exist. A folder comes without what is in it. */
export async function entriesAt(
  content: ContentSource,
  cid: CidText,
  paths: Iterable<string>,
): Promise<Listing[]> {
  const { loadEntry, resolvePath } = await import('#content/ipld/resolve-path.ts');
  const { fileListing } = await import('#content/ipld/list-tree.ts');
  const { root, load } = treeOf(content, cid);
  const entries: Listing[] = [];
  for (const path of paths) {
    const names = path.split('/').filter(Boolean);
    const target = await resolvePath(root, names, load, { isExact: true }).catch(
      (thrown: unknown) => {
        if (asAgentError(thrown).code !== 'not-found') throw thrown;
        return null;
      },
    );
    if (target === null) continue;
    const entry = await loadEntry(target, load);
    const isFolder = entry.type === 'directory';
    entries.push(isFolder ? { path, type: 'directory', bytes: 0 } : fileListing(path, entry));
  }
  return entries;
}
