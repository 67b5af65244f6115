/**
 * `restore --from TARGET --data FOLDER` makes the first master of a new cluster. If the content
 * does not fit there, it is left for `restore --missing`, once the other nodes have joined.
 * It takes the newest catalog and moves no name, since an older state may show what was removed.
 */

import { join } from 'node:path';
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { plural, sizeOf } from '#base/words.ts';
import type { CarInput } from '#content/ipld/car-file.ts';
import { wantedCid } from '#content/ipld/cid-text.ts';
import { faultsOf } from '#files/backup/damage.ts';
import { isLoss } from '#files/backup/repository.ts';
import { excusedAmong, shortfallsOf } from '#files/backup/shortfalls.ts';
import { fetchCatalog, readWholeList } from '#files/backup/snapshot-files.ts';
import { findSecrets } from '#files/backup/snapshot-keys.ts';
import { liveAmong, type Snapshot } from '#files/backup/snapshots.ts';
import type { NeededSecret } from '#fleet/operations/recovery/name-keys.ts';
import type { CommandOutcome } from '../connection.ts';
import type { Io } from '../io.ts';
import { createProgressBar, type Progress } from '../progress.ts';
import { firstOf } from '../table.ts';
import { restore } from './file-backup.ts';
import type { RestoreOptions } from './options.ts';
import { restoreCommand, shortfallsText, shownShortfall } from './shortfall-text.ts';
import { type Restoring, withRestoring } from './target-contents.ts';
import { incompleteText, snapshotText } from './target-options.ts';

/** The tables of the store, and the reserve that an agent leaves free. */
const neededFor = (bytes: number): number => 1.05 * bytes + 512 * 1024 * 1024;

async function rootsOf({ contents, scope }: Restoring): Promise<CID[]> {
  const roots: CID[] = [];
  for await (const { type, cid } of readWholeList(contents, scope.snapshots[0])) {
    const root = type === 'pin' ? wantedCid(cid) : null;
    if (root !== null) roots.push(root);
  }
  return roots;
}

/** An older catalog may have what was removed or made private since, so the user must choose it. */
async function catalogFile({ contents, scope, options }: Restoring): Promise<string> {
  const { repository, folder } = contents;
  const snapshots: readonly Snapshot[] = liveAmong(contents.snapshots);
  const [snapshot] = scope.snapshots;
  const file = join(folder, `${snapshot.manifest.id}.backup`);
  await fetchCatalog(repository, snapshot, file).catch((cause: unknown) => {
    if (!isLoss(cause)) throw cause;
    const at = snapshots.indexOf(snapshot);
    const before = at < 0 ? undefined : snapshots[at + 1]?.manifest.id;
    const first = before
      ? `Take the snapshot before it: ${restoreCommand({ ...options, snapshot: before })}`
      : 'Start a new cluster';
    const then = "Then 'restore --only @NAME' brings each name's newest state";
    throw new AgentError('damaged', `${cause.message}. ${first}. ${then}`, { cause });
  });
  return file;
}

async function makeCluster(restoring: Restoring): Promise<CommandOutcome> {
  const { contents, scope, passphrase, options, io } = restoring;
  const [snapshot] = scope.snapshots;
  const { id } = snapshot.manifest;
  const incomplete = scope.isExact ? null : incompleteText(scope.snapshots);
  if (incomplete !== null) io.err(`bellwether: ${incomplete}\n`);
  let progress: Progress | undefined;
  let shortage: string | null = null;

  async function otherBlocks(freeBytes: number): Promise<CarInput | null> {
    if (options.blocks === false) return null;
    const roots = await rootsOf(restoring);
    const { bytes, blocks } = await contents.dags.select(roots);
    if (neededFor(bytes) > freeBytes) {
      shortage =
        `the content needs ${sizeOf(neededFor(bytes))} with its tables and the reserve, ` +
        `and ${options.data} has only ${sizeOf(freeBytes)} free`;
      return null;
    }
    progress = createProgressBar(io, id, bytes);
    return { roots, blocks: blocks(progress.add) };
  }

  const otherSecrets = (lacking: readonly NeededSecret[]) =>
    findSecrets(contents, snapshot, lacking, { folder: contents.folder, passphrase });

  const sources = { passphrase, otherBlocks, otherSecrets };
  const made = await restore(await catalogFile(restoring), options, sources).finally(() =>
    progress?.end(),
  );
  const { blocks, pinsMissing, data } = made.value;
  // The store has the last word on what has arrived.
  const absent = pinsMissing?.count ?? 0;
  const lacking = absent === 0 ? [] : await shortfallsOf(contents, scope);
  const failed = absent - excusedAmong(lacking).size;
  const problems = faultsOf(contents.repository);
  const next =
    blocks === null
      ? 'When enough nodes have joined, send them the content: ' +
        `${restoreCommand({ ...options, data }, '--missing')}\n`
      : shortfallsText(lacking, { ...options, data }, 'Once the agent runs');
  const lacks = [
    shortage && `${shortage}, so the cluster is restored without it`,
    failed > 0 && problems.length > 0 && firstOf(problems, 3),
    failed > 0 && `${plural(failed, 'pin')} could not be restored whole; the rest is there`,
    made.lacks,
  ];
  return {
    value: { ...made.value, snapshot: id, problems, lacking: lacking.map(shownShortfall) },
    text: `from ${snapshotText(snapshot)}\n${made.text}${next}`,
    lacks: lacks.filter(Boolean).join('; ') || null,
  };
}

export const restoreCluster = (options: RestoreOptions, io: Io): Promise<CommandOutcome> =>
  withRestoring(options, io, makeCluster);
