/**
 * `restore --from TARGET --data FOLDER` makes the first master of a new cluster. If the content
 * does not fit there, it is left for `restore --missing`, once the other nodes have joined.
 */
import { join } from 'node:path';
import type { CID } from 'multiformats/cid';
import { findSecrets } from '../../backup/snapshot-keys.ts';
import { fetchCatalog, readList, type Snapshot } from '../../backup/snapshots.ts';
import { type StoredDags, withStoredDags } from '../../backup/stored-dags.ts';
import { plural, sizeOf } from '../../base/words.ts';
import type { CarInput } from '../../content/formats/car-file.ts';
import { wantedCid } from '../../content/formats/cid-text.ts';
import type { NeededSecret } from '../../operations/recovery/name-keys.ts';
import type { Outcome } from '../connection.ts';
import type { Io } from '../io.ts';
import { programText } from '../program-name.ts';
import { createProgressBar, type Progress } from '../progress.ts';
import { type Options, restore } from './file-backup.ts';
import {
  lackOf,
  snapshotOfCluster,
  snapshotText,
  type Unlocked,
  withRepository,
} from './target-options.ts';

/** The tables of the store, and the reserve that an agent leaves free. */
const neededFor = (bytes: number): number => 1.05 * bytes + 512 * 1024 * 1024;

async function rootsOf({ repository }: Unlocked, snapshot: Snapshot): Promise<CID[]> {
  const roots: CID[] = [];
  for await (const { type, cid } of readList(repository, snapshot)) {
    const root = type === 'pin' ? wantedCid(cid) : null;
    if (root !== null) roots.push(root);
  }
  return roots;
}

function missingText(count: number, { manifest }: Snapshot, problems: readonly string[]): string {
  const causes = [
    ...problems,
    ...(manifest.only === null ? [] : ['the snapshot has only the content of some names']),
    ...(manifest.pinsMissing.length === 0
      ? []
      : [`when the snapshot was made, ${lackOf(manifest)}`]),
  ];
  return (
    `${causes.join('; ')}. So ${plural(count, 'pin')} could not be restored; the rest is there. ` +
    "'restore --missing --snapshot ID' takes them from another snapshot"
  );
}

export function restoreCluster(options: Options, io: Io): Promise<Outcome> {
  return withRepository(options, io, async (unlocked) => {
    const { repository, passphrase, workspace } = unlocked;
    const snapshot = await snapshotOfCluster(repository, options, io);
    const { id } = snapshot.manifest;
    const file = join(workspace.folder, `${id}.backup`);
    await fetchCatalog(repository, snapshot, file);
    let progress: Progress | undefined;
    let shortage: string | null = null;

    async function blocksFrom(dags: StoredDags, freeBytes: number): Promise<CarInput | null> {
      const roots = await rootsOf(unlocked, snapshot);
      const { bytes, blocks } = await dags.select(roots);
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
      findSecrets(repository, snapshot, lacking, { folder: workspace.folder, passphrase });

    async function make(dags: StoredDags | null): Promise<Outcome> {
      const otherBlocks = dags ? (freeBytes: number) => blocksFrom(dags, freeBytes) : undefined;
      const sources = { passphrase, otherBlocks, otherSecrets };
      const made = await restore(file, options, sources).finally(() => progress?.end());
      const { blocks, pinsMissing } = made.value;
      const problems = dags?.problems() ?? [];
      const next =
        'When enough nodes have joined, send them the content: ' +
        `${programText()} restore --from ${repository.target.shown} --missing --snapshot ${id} ` +
        `${options.keyFile ? `--key-file ${options.keyFile}` : '--ask-passphrase'} ` +
        `--data ${made.value.data}\n`;
      const lacks = [
        shortage && `${shortage}, so the cluster is restored without it`,
        pinsMissing?.count && missingText(pinsMissing.count, snapshot, problems),
        made.lacks,
      ];
      return {
        value: { ...made.value, snapshot: id, problems },
        text: `from ${snapshotText(snapshot)}\n${made.text}${blocks === null ? next : ''}`,
        lacks: lacks.filter(Boolean).join('; ') || null,
      };
    }

    return options.blocks === false
      ? make(null)
      : withStoredDags(repository, snapshot, workspace, make);
  });
}
