/**
 * A run marks the snapshots that its cluster does not continue. A mark is a file of its own, so it
 * outlasts a lost manifest, and holds when the cluster's log has passed that position again.
 */
import { type BackupHeader, headerOf } from '#cluster/log/backup-file.ts';
import { type History, isMarkedAbandoned, positionOf } from './history.ts';
import { isBeyond } from './lineage.ts';
import { type Repository, writeJson } from './repository.ts';
import { pathOf, readPart } from './snapshot-files.ts';
import type { PlacedSnapshot } from './snapshots.ts';

/** Two nodes that each force a new epoch give theirs the same number. */
async function ofSiblingEpochs(
  repository: Repository,
  older: readonly PlacedSnapshot[],
  { epoch, epochNumber, parentEpoch }: BackupHeader,
): Promise<PlacedSnapshot[]> {
  const found: PlacedSnapshot[] = [];
  if (parentEpoch === null) return found;
  for (const one of older.filter(({ position }) => position?.epochNumber === epochNumber)) {
    // An unreadable catalog is no evidence, and must not stop the run.
    const header = await headerOf(
      readPart(repository, one, 'catalog'),
      pathOf(one, 'catalog'),
    ).catch(() => null);
    if (header?.epoch === epoch) break;
    if (header !== null) found.push(one);
  }
  return found;
}

/**
 * The unmarked snapshots that are not of this catalog's history. Without a leader it may only lag.
 * The answer is certain only if the catalog was taken after `history` was read.
 */
export async function abandonedBy(
  { repository, snapshots }: History,
  header: BackupHeader,
): Promise<PlacedSnapshot[]> {
  if (!header.linearizable) return [];
  const unmarked = snapshots.filter((one) => !isMarkedAbandoned(one));
  const beyond = unmarked.filter(({ position }) => isBeyond(position, positionOf(header)));
  const older = unmarked.filter((one) => !beyond.includes(one));
  return [...beyond, ...(await ofSiblingEpochs(repository, older, header))];
}

/** `by` is the snapshot that goes on in their place. */
export async function markAbandoned(
  repository: Repository,
  snapshots: readonly PlacedSnapshot[],
  by: string,
): Promise<void> {
  for (const { generation, manifest } of snapshots)
    await writeJson(repository, generation.paths.abandoned(manifest.id), { by });
}
