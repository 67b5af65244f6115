/** Deletes the older generations, each as a whole, once the newest has been read back. */
import { AgentError } from '../base/error.ts';
import { bytesOfGeneration, type Generation } from './layout.ts';
import type { Repository } from './repository.ts';
import { type VerifyOptions, verifyGeneration } from './verify-target.ts';

export interface Pruned {
  readonly generations: readonly number[];
  readonly snapshots: number;
  readonly bytes: number;
}

/** The manifests go first, so that an interrupted run leaves no snapshot without its blocks. */
async function removeGeneration(
  { target }: Repository,
  { files, paths, snapshots }: Generation,
): Promise<void> {
  const manifests = snapshots.map((id) => paths.snapshot(id, 'manifest'));
  const others = [...files.keys()].filter((path) => path !== paths.keyCopy);
  for (const path of new Set([...manifests, ...others, paths.keyCopy])) await target.remove(path);
}

export async function prune(repository: Repository, options: VerifyOptions): Promise<Pruned> {
  const older = repository.generations.slice(0, -1);
  const newest = repository.generations.at(-1);
  if (newest === undefined || older.length === 0)
    return { generations: [], snapshots: 0, bytes: 0 };
  const { isIntact, snapshots } = await verifyGeneration(repository, newest, options);
  if (!isIntact || !snapshots.some(({ isFull }) => isFull)) {
    const why = isIntact
      ? 'has no complete snapshot of the whole cluster yet'
      : "is damaged, as 'backup verify' shows";
    throw new AgentError('conflict', `generation ${newest.number} ${why}; nothing was deleted`);
  }
  for (const generation of older) await removeGeneration(repository, generation);
  return {
    generations: older.map(({ number }) => number),
    snapshots: older.reduce((sum, one) => sum + one.snapshots.length, 0),
    bytes: older.reduce((sum, one) => sum + bytesOfGeneration(one), 0),
  };
}
