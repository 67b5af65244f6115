/**
 * Finds the damage that shows without reading the packs, and leaves marks for later commands. Only
 * `prune` may delete, so a mark stays. A marked pack is never relied on again. A marked file of a
 * snapshot is read again, since a run may have replaced it.
 */
import type { BlockIndex } from './block-index.ts';
import type { History } from './history.ts';
import { type Generation, keyPath, type PackId, type SnapshotPart } from './layout.ts';
import { type Repository, readEncryptedFile, readRaw } from './repository.ts';
import { markNameOf, noteLoss, pathOf } from './snapshot-files.ts';
import type { Snapshot } from './snapshots.ts';

export const hasMarks = ({ files, paths }: Generation): boolean =>
  [...files.keys()].some((path) => path.startsWith(paths.mark('')));

/** The damage that this command has found so far. */
export const faultsOf = ({ generations }: Repository): string[] =>
  generations.flatMap(({ faults }) => [...faults.values()]);

/** The damage that no earlier command has marked. */
export const unmarkedFaultsOf = ({ generations }: Repository): string[] =>
  generations.flatMap(({ faults, files, paths }) =>
    [...faults].filter(([name]) => !files.has(paths.mark(name))).map(([, fault]) => fault),
  );

export const lostPartsOf = (snapshot: Snapshot): SnapshotPart[] =>
  (['catalog', 'spare', 'list', 'manifest'] as const).filter((part) =>
    snapshot.generation.faults.has(markNameOf(snapshot, part)),
  );

function listedFaultOf({ generation, factsOf }: BlockIndex, id: PackId): string | null {
  const { files, paths } = generation;
  const missing = [paths.pack(id), paths.index(id)].find((path) => !files.has(path));
  if (missing !== undefined) return `${missing} is missing`;
  const written = factsOf(id)?.bytes;
  if (written === undefined) return `${paths.index(id)} is damaged`;
  const bytes = files.get(paths.pack(id));
  return bytes === written ? null : `${paths.pack(id)} has ${bytes} bytes instead of ${written}`;
}

/** Notes the packs that the listing shows to be gone or cut short. */
export function notePackFaults(history: History, index: BlockIndex): void {
  const { faults } = index.generation;
  for (const id of history.packsOf(index.generation)) {
    const fault = faults.get(id) ?? listedFaultOf(index, id);
    if (fault !== null) faults.set(id, fault);
  }
}

/** Reads the snapshot's files that are missing or marked, or all of them. */
export async function noteSnapshotFaults(
  repository: Repository,
  snapshot: Snapshot,
  which: 'suspect' | 'all',
): Promise<void> {
  const { files, paths, archived } = snapshot.generation;
  for (const part of ['catalog', 'spare', 'list'] as const) {
    if (part === 'spare' && snapshot.manifest.position === undefined) continue;
    const path = pathOf(snapshot, part);
    const isMarked = files.has(paths.mark(markNameOf(snapshot, part))) && !archived.has(path);
    if (which === 'suspect' && files.has(path) && !isMarked) continue;
    try {
      for await (const _ of readEncryptedFile(repository, path));
    } catch (thrown) {
      noteLoss(snapshot, part, thrown);
    }
  }
}

/** The paths of the copies of the key that are damaged or missing. */
export async function lostKeysOf({
  target,
  sealedKey,
  generations,
}: Repository): Promise<string[]> {
  const copies = generations
    .filter(
      ({ snapshots, archived, paths }) => snapshots.length > 0 && !archived.has(paths.keyCopy),
    )
    .map(({ paths }) => paths.keyCopy);
  const lost: string[] = [];
  for (const path of [keyPath, ...copies])
    if (!(await readRaw(target, path))?.equals(sealedKey)) lost.push(path);
  return lost;
}

export const lostKeyText = (path: string): string => `${path} is damaged or missing`;

export async function markFaults({ target, generations }: Repository): Promise<void> {
  const text = Buffer.from('damaged\n');
  for (const { faults, files, paths } of generations)
    for (const path of [...faults.keys()].map(paths.mark)) {
      if (!files.has(path)) await target.put(path, () => [text]);
      files.set(path, text.length);
    }
}
