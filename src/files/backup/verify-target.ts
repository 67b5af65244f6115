/**
 * Checks all snapshots of a target: for `ls` by the damage that is known, and for `verify` after
 * reading everything back. `verify` trusts no claim of an index about what is below a node.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '#base/error.ts';
import { blockKey, matchesKey } from '#content/ipld/cid-text.ts';
import { cidOfWalkKey } from '#content/ipld/dag-walk.ts';
import { verifyBackup } from '#fleet/operations/recovery/restore.ts';
import {
  faultsOf,
  hasMarks,
  lostKeysOf,
  lostKeyText,
  lostPartsOf,
  markFaults,
  noteSnapshotFaults,
} from './damage.ts';
import { type History, readManifest } from './history.ts';
import type { Generation, PackId } from './layout.ts';
import { checkPack } from './pack-check.ts';
import type { IndexEntry } from './pack-index.ts';
import { nullIfLost } from './repository.ts';
import { rangeOfAll } from './saved-states.ts';
import { damagedIn, isDamage, type Shortfall, shortfallsOf } from './shortfalls.ts';
import { fetchCatalog, noteLoss } from './snapshot-files.ts';
import type { PlacedSnapshot, Snapshot } from './snapshots.ts';
import { type Contents, withContents } from './stored-dags.ts';
import { type Workspace, withWorkspace } from './workspace.ts';

const shownMax = 100;

export interface VerifyOptions {
  readonly passphrase: Uint8Array;
  readonly workspace: Workspace;
  readonly onProgress: (bytes: number) => void;
}

export interface CheckedSnapshot {
  readonly snapshot: PlacedSnapshot;
  /** The snapshot's own files can be read, and no pin is affected. */
  readonly isIntact: boolean;
  /** The pins that were whole when it was made, and are not now: their number and the first. */
  readonly affected: { readonly count: number; readonly first: { cid: string; name: string }[] };
}

export interface TargetReport {
  /** The files that are missing or damaged. */
  readonly problems: readonly string[];
  /** Newest first. */
  readonly snapshots: readonly CheckedSnapshot[];
  /** What a restore would lack, or null if there is no newest catalog to tell. */
  readonly shortfalls: readonly Shortfall[] | null;
  /** There is damage that a run has yet to heal. */
  readonly awaitsRun: boolean;
  /** No snapshot has lost anything, and each damaged pack has been replaced. */
  readonly isIntact: boolean;
}

/** Installs the catalog as a restore would. */
async function tryCatalog(
  { repository, folder }: History,
  snapshot: Snapshot,
  passphrase: Uint8Array,
): Promise<void> {
  const file = join(folder, `${snapshot.manifest.id}.backup`);
  if ((await fetchCatalog(repository, snapshot, file).catch(nullIfLost)) === null) return;
  await verifyBackup(file, passphrase).catch((thrown: unknown) =>
    noteLoss(snapshot, 'catalog', thrown),
  );
  await rm(file);
}

/** Reads and hashes packs, and notes their faults. */
export async function readPacksBack(
  { repository }: History,
  generation: Generation,
  packs: Iterable<PackId>,
  { onProgress }: VerifyOptions,
): Promise<void> {
  function accepts({ key }: IndexEntry, bytes: Uint8Array): Promise<boolean> {
    onProgress(bytes.length);
    return matchesKey(blockKey(cidOfWalkKey(key)), bytes);
  }
  for (const id of packs) {
    const problem = await checkPack(repository, generation, id, { accepts });
    if (problem !== null) generation.faults.set(id, problem);
  }
}

/** Reads all of a generation, and notes its faults. */
export async function readBack(
  history: History,
  generation: Generation,
  options: VerifyOptions,
): Promise<void> {
  const { repository } = history;
  await readPacksBack(history, generation, history.packsOf(generation), options);
  const snapshots = history.snapshots.filter((one) => one.generation === generation);
  for (const snapshot of snapshots) await noteSnapshotFaults(repository, snapshot, 'all');
  if (snapshots[0]) await tryCatalog(history, snapshots[0], options.passphrase);
}

/** The damaged packs that the last run relied on, even if spares make up for them. */
async function unreplacedPacks(history: History): Promise<string[]> {
  const [newest] = history.snapshots;
  if (newest === undefined) return [];
  const { faults, files, paths } = newest.generation;
  const packs = (await readManifest(history, newest))?.packs ?? [];
  return packs
    .filter((id) => faults.has(id) || files.has(paths.mark(id)))
    .map((id) => faults.get(id) ?? `${paths.pack(id)} was found damaged`);
}

/** Reads the lists of older snapshots only in the generations that are `suspect`. */
async function buildReport(
  contents: Contents,
  isSuspect: (generation: Generation) => boolean,
): Promise<TargetReport> {
  const { repository, unread } = contents;
  const suspects = repository.generations.filter(isSuspect);
  const snapshots: CheckedSnapshot[] = [];
  for (const snapshot of contents.snapshots) {
    await noteSnapshotFaults(repository, snapshot, 'suspect');
    const pins =
      (suspects.includes(snapshot.generation) &&
        (await damagedIn(contents, snapshot).catch(nullIfLost))) ||
      [];
    const first = pins.slice(0, shownMax).map(({ cid, name }) => ({ cid, name }));
    const isIntact = pins.length === 0 && lostPartsOf(snapshot).length === 0;
    snapshots.push({ snapshot, isIntact, affected: { count: pins.length, first } });
  }
  const scope = rangeOfAll(contents);
  const shortfalls = scope && (await shortfallsOf(contents, scope).catch(nullIfLost));
  const healable = [
    ...(await lostKeysOf(repository)).map(lostKeyText),
    ...(await unreplacedPacks(contents)),
  ];
  const gone = unread.map(({ manifest }) => `snapshot ${manifest.id} is lost or archived`);
  const awaitsRun =
    healable.length > 0 ||
    contents.snapshots.some((one) => lostPartsOf(one).length > 0) ||
    shortfalls?.some(isDamage) === true;
  const isIntact = !awaitsRun && gone.length === 0 && snapshots.every((one) => one.isIntact);
  const problems = [...new Set([...gone, ...healable, ...faultsOf(repository)])];
  return { problems, snapshots, shortfalls, awaitsRun, isIntact };
}

export const reportKnownDamage = (contents: Contents): Promise<TargetReport> =>
  buildReport(contents, (generation) => generation.faults.size > 0 || hasMarks(generation));

export async function verifyTarget(
  history: History,
  options: VerifyOptions,
): Promise<TargetReport> {
  const { repository } = history;
  for (const generation of repository.generations.toReversed())
    await readBack(history, generation, options);
  // A restore on another machine has no cache that could stand in for a lost index.
  const report = await withWorkspace(join(history.folder, 'verify'), (fresh) =>
    withContents(history, fresh, (contents) => buildReport(contents, () => true), {
      trustsIndexes: false,
    }),
  );
  const problems = [...report.problems];
  await markFaults(repository).catch((thrown: unknown) => {
    if (!(thrown instanceof AgentError)) throw thrown;
    problems.push(
      `the next backup may not notice that, since it can't be marked: ${thrown.message}`,
    );
  });
  return { ...report, problems };
}
