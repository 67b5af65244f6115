/** Deletes files of a target, in an order that leaves no snapshot without its blocks. */
import { AgentError } from '#base/error.ts';
import { askForRenewal } from './free-space.ts';
import { type Generation, listGenerations } from './layout.ts';
import type { PrunePlan } from './prune-plan.ts';
import { type Repository, writeJson } from './repository.ts';
import { markNameOf, pathOf, type SnapshotRef } from './snapshot-files.ts';
import type { Removal, Target } from './targets/api.ts';

/** A snapshot exists while it has a manifest or a list, and needs its catalog for that long. */
const pathsOfSnapshot = (snapshot: SnapshotRef): string[] => [
  ...(['list', 'manifest', 'catalog', 'spare'] as const).flatMap((part) => [
    pathOf(snapshot, part),
    snapshot.generation.paths.mark(markNameOf(snapshot, part)),
  ]),
  snapshot.generation.paths.abandoned(snapshot.manifest.id),
  snapshot.generation.paths.pruned(snapshot.manifest.id),
];

function pathsOfGeneration(generation: Generation): string[] {
  const { files, paths, snapshots, indexed } = generation;
  return [
    ...snapshots.flatMap((id) => pathsOfSnapshot({ generation, manifest: { id } })),
    ...indexed.map(paths.index),
    ...[...files.keys()].filter((path) => path !== paths.keyCopy),
    paths.keyCopy,
  ];
}

/** The paths and sizes of the files to delete, in the order of deletion. */
export function filesToDelete({
  snapshots,
  generations,
  leftovers,
}: Pick<PrunePlan, 'snapshots' | 'generations' | 'leftovers'>): Map<string, number> {
  const sized = ({ files }: Generation, paths: string[]): [string, number][] =>
    paths.filter((path) => files.has(path)).map((path) => [path, Number(files.get(path))]);
  return new Map([
    ...[...leftovers, ...snapshots.toReversed()].flatMap((one) =>
      sized(one.generation, pathsOfSnapshot(one)),
    ),
    ...generations.flatMap((one) => sized(one, pathsOfGeneration(one))),
  ]);
}

async function removeAll(target: Target, files: Map<string, number>): Promise<Removal> {
  let isOnlyHidden = false;
  for (const path of files.keys())
    if ((await target.remove(path)).isOnlyHidden) isOnlyHidden = true;
  return { isOnlyHidden };
}

/** Deletes a generation, unless it has a snapshot by now. Resolves with whether it is gone. */
export async function deleteUnfinished({ target }: Repository, number: number): Promise<boolean> {
  const generations = (await listGenerations(target)).filter((one) => one.number === number);
  if (generations.some(({ snapshots }) => snapshots.length > 0)) return false;
  await removeAll(target, filesToDelete({ snapshots: [], leftovers: [], generations }));
  return true;
}

/**
 * The marks keep half of a snapshot from looking like damage, should this command be killed. A
 * target that is full takes none, and must still be pruned.
 */
async function markPruned(repository: Repository, { snapshots }: PrunePlan): Promise<void> {
  try {
    for (const { generation, manifest } of snapshots) {
      const path = generation.paths.pruned(manifest.id);
      if (!generation.files.has(path))
        generation.files.set(path, await writeJson(repository, path, {}));
    }
  } catch (thrown) {
    if (!(thrown instanceof AgentError)) throw thrown;
  }
}

export async function prune(repository: Repository, plan: PrunePlan): Promise<Removal> {
  const { target, generations } = repository;
  const idsIn = (all: readonly Generation[]): string =>
    all.flatMap(({ snapshots }) => snapshots).join();
  // Reading back may take days, so a run may add a snapshot to a generation that stays.
  const retained = generations.filter((one) => !plan.generations.includes(one));
  const known = new Set(generations.flatMap(({ snapshots }) => snapshots));
  const now = (await listGenerations(target)).map((one) =>
    retained.some(({ number }) => number === one.number)
      ? { ...one, snapshots: one.snapshots.filter((id) => known.has(id)) }
      : one,
  );
  if (idsIn(now) !== idsIn(generations))
    throw new AgentError(
      'conflict',
      `another command has changed ${target.shown}, so nothing was deleted; try again`,
    );
  await markPruned(repository, plan);
  const removal = await removeAll(target, filesToDelete(plan));
  if (plan.renewal !== null)
    await askForRenewal(repository, plan.renewal.generation, plan.renewal.bytes);
  return removal;
}
