/** Compares two versions of a folder. Only the shards in which they differ are read. */
import type { WalkKey } from './dag-walk.ts';
import type { CompactEntry, FolderNode, NodeReader } from './folder-nodes.ts';

/** Beyond this many changed shards, a scan of the folder is no slower. */
const shardsMax = 2048;

export interface FolderDifference {
  readonly removed: readonly CompactEntry[];
  readonly added: readonly CompactEntry[];
}

const shardsBelow = (nodes: readonly FolderNode[]): WalkKey[] =>
  nodes.flatMap(({ shards }) => shards);

function differenceOf(before: readonly FolderNode[], after: readonly FolderNode[]) {
  const left = new Map<string, CompactEntry>();
  for (const { entries } of before) for (const entry of entries) left.set(entry.name, entry);
  const added: CompactEntry[] = [];
  for (const { entries } of after)
    for (const entry of entries) {
      const old = left.get(entry.name);
      if (old?.cid === entry.cid && old.linkBytes === entry.linkBytes) left.delete(entry.name);
      else added.push(entry);
    }
  return { removed: [...left.values()], added };
}

/**
 * The older version must have no name twice. Its blocks may be deleted by now, so only its kept
 * nodes are used. Returns null if one is missing, or if the newer version needs a scan.
 */
export async function compareFolders(
  reader: NodeReader,
  older: WalkKey,
  newer: FolderNode,
): Promise<FolderDifference | null> {
  const before: FolderNode[] = [];
  const after: FolderNode[] = [];
  let oldKeys = [older];
  let level = [newer];
  while (oldKeys.length > 0 || level.length > 0) {
    const oldLevel = oldKeys.flatMap((key) => reader.takeKept(key) ?? []);
    if (oldLevel.length < oldKeys.length) return null;
    before.push(...oldLevel);
    after.push(...level);
    const unmatched = new Set(shardsBelow(oldLevel));
    const newKeys = shardsBelow(level).filter((key) => !unmatched.delete(key));
    oldKeys = [...unmatched];
    if (after.length + newKeys.length + oldKeys.length > shardsMax) return null;
    level = (await Array.fromAsync(reader.shardsOf(newKeys))).flat();
    if (!level.every(({ isShard }) => isShard)) return null;
  }
  return differenceOf(before, after);
}
