/**
 * One run of a backup to a target. It holds the cluster's copies, takes the catalog, sends the
 * blocks that the target lacks, and writes the snapshot. It only adds files, so a run that fails or
 * is killed harms no earlier snapshot, and the next one goes on from its packs.
 */

import { createReadStream, createWriteStream } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { AgentError } from '#base/error.ts';
import { type BackupHold, endingOf, heldStatesMax } from '#base/wire/files/backup-hold.ts';
import { abandonedBy, markAbandoned } from './abandon.ts';
import { type BlockIndex, withBlockIndex } from './block-index.ts';
import { hasMarks } from './damage.ts';
import { checkFreeSpace, type SpaceReport } from './free-space.ts';
import { checkSample, type Healed, heal } from './heal.ts';
import { type History, manifestOf, readHistory } from './history.ts';
import { currentOf, emptyGeneration, type Generation, keyPath, newSnapshotId } from './layout.ts';
import { type ListFacts, listCatalog } from './list-catalog.ts';
import { createPackWriter, type PackWriter } from './pack-writer.ts';
import { deleteUnfinished } from './prune.ts';
import { type Repository, readRaw, writeJson } from './repository.ts';
import { type SendDeps, sendDags } from './send-dags.ts';
import { sendFile } from './snapshot-files.ts';
import {
  type ListedRoot,
  listEntriesOf,
  type Manifest,
  type PlacedSnapshot,
  rootsOf,
} from './snapshots.ts';
import type { Target } from './targets/api.ts';
import type { Workspace } from './workspace.ts';

/** The cluster, as a run needs it. */
export interface BackupSource extends Pick<SendDeps, 'readBlocks' | 'isTransient'> {
  /** A backup file without blocks. */
  backupFile(): Promise<AsyncIterable<Uint8Array>>;
  /** Sets what the cluster keeps for this run. The caller renews the hold, and ends it. */
  hold(snapshot: BackupHold['snapshot']): Promise<void>;
}

export interface RunOptions {
  readonly only: readonly string[] | null;
  readonly isNewGeneration: boolean;
  readonly workspace: Workspace;
  /** Called with the size of all pins and the writer's counters. Returns a progress callback. */
  readonly onBegin: (bytes: number, sent: PackWriter['sent']) => (bytes: number) => void;
  readonly packBytes?: number;
}

export interface MadeSnapshot extends Healed {
  readonly manifest: Manifest;
  readonly generation: number;
  /** The snapshots that it has found abandoned. */
  readonly abandoned: readonly string[];
  readonly sentBlocks: number;
  readonly warnings: readonly string[];
  /** Whether the target has ever been found damaged, so that something may still be lost. */
  readonly hasMarks: boolean;
  readonly space: SpaceReport;
}

/** An unfinished generation is continued only on request, since it may never fit. */
function generationFor({ generations }: Repository, isNew: boolean): Generation {
  const newest = generations.at(-1) ?? emptyGeneration(1);
  if (!isNew) return currentOf(generations) ?? newest;
  return newest.snapshots.length > 0 ? emptyGeneration(newest.number + 1) : newest;
}

const rootsIn = (listFile: string): AsyncGenerator<ListedRoot> =>
  rootsOf(listEntriesOf(createReadStream(listFile), listFile));

/**
 * The missing pins that do not make the snapshot incomplete. A name's current version is never
 * among them, although it has no size if it was edited after the name had lost a block.
 */
async function excusedAmong(missing: ReadonlySet<string>, listFile: string): Promise<string[]> {
  const excused: string[] = [];
  if (missing.size === 0) return excused;
  for await (const { cid, isExcusable, currentOf } of rootsIn(listFile))
    if (isExcusable && currentOf.length === 0 && missing.has(cid)) excused.push(cid);
  return excused;
}

const filesIn = ({ folder }: Workspace) => ({
  backupFile: join(folder, 'cluster.backup'),
  listFile: join(folder, 'list'),
});

async function takeCatalog(
  source: BackupSource,
  { only, workspace }: RunOptions,
): Promise<ListFacts> {
  const files = filesIn(workspace);
  await source.hold(null);
  await pipeline(await source.backupFile(), createWriteStream(files.backupFile, { mode: 0o600 }));
  const facts = await listCatalog({ ...files, folder: workspace.folder, only });
  if (facts.states.length <= heldStatesMax)
    await source.hold({ index: facts.header.meta.index, states: facts.states.map(endingOf) });
  return facts;
}

interface Taken {
  readonly facts: ListFacts;
  readonly abandoned: readonly PlacedSnapshot[];
}

/** The first catalog may only be older than another run's snapshot, so a second one decides. */
async function compareHistories(
  history: History,
  first: ListFacts,
  takeAgain: () => Promise<ListFacts>,
): Promise<Taken> {
  async function compare(facts: ListFacts): Promise<Taken> {
    if (facts.header.clusterId !== history.repository.clusterId)
      throw new AgentError('cluster-mismatch', 'the addresses of --url are not of one cluster');
    return { facts, abandoned: await abandonedBy(history, facts.header) };
  }
  const taken = await compare(first);
  return taken.abandoned.length === 0 ? taken : compare(await takeAgain());
}

const lostMeanwhile = ({ shown }: Target, path: string): AgentError =>
  new AgentError(
    'unavailable',
    `the target ${shown} lost ${path} during the run, so the backup has failed; ` +
      'check that its disk is still mounted, and try again',
  );

/** Two first runs at the same moment each write a key, and only one of those stays. */
async function checkKey({ target, sealedKey }: Repository): Promise<void> {
  if ((await readRaw(target, keyPath))?.equals(sealedKey)) return;
  throw new AgentError('conflict', `another run has begun ${target.shown} too; try again`);
}

/** A disk may be unmounted, or a bucket emptied, while a run goes on writing to it. */
async function checkFiles(
  { target }: Repository,
  needed: Map<string, number | undefined>,
): Promise<void> {
  for await (const { path, bytes } of target.list())
    if (needed.get(path) === bytes) needed.delete(path);
  const [lost] = needed.keys();
  if (lost !== undefined) throw lostMeanwhile(target, lost);
}

async function sendSnapshot(
  history: History,
  index: BlockIndex,
  source: BackupSource,
  catalog: Promise<ListFacts>,
  options: RunOptions,
): Promise<MadeSnapshot> {
  const { workspace, only } = options;
  const { repository } = history;
  const { target } = repository;
  const { generation } = index;
  const { paths, files } = generation;
  const { backupFile, listFile } = filesIn(workspace);
  const warnings = await checkSample(repository, index);
  const takeAgain = (): Promise<ListFacts> => takeCatalog(source, options);
  const { facts, abandoned } = await compareHistories(history, await catalog, takeAgain);
  if (repository.generations.length === 0) await checkKey(repository);
  const healed = await heal(history, index);
  const needsKeyCopy = !files.has(paths.keyCopy);
  if (needsKeyCopy) await target.put(paths.keyCopy, () => [repository.sealedKey]);

  const writer = createPackWriter(repository, generation, index, options.packBytes);
  const deps = { ...source, writer, onProgress: options.onBegin(facts.bytes, writer.sent) };
  const pinsMissing = await sendDags(deps, rootsIn(listFile))
    .then((missing) => writer.flush().then(() => missing))
    .finally(writer.settled);

  const id = newSnapshotId(facts.header.createdAt);
  const catalogs = [paths.snapshot(id, 'catalog'), paths.snapshot(id, 'spare')];
  const list = paths.snapshot(id, 'list');
  const catalogBytes = await sendFile(repository, generation, backupFile, catalogs);
  const listBytes = await sendFile(repository, generation, listFile, [list]);
  const manifest: Manifest = {
    ...manifestOf(id, facts, only),
    sentBytes: writer.sent.bytes + catalogBytes + listBytes,
    pinsMissing,
    pinsExcused: await excusedAmong(new Set(pinsMissing), listFile),
    packs: index.intact(),
  };
  const packFiles = manifest.packs.flatMap((pack) => [paths.pack(pack), paths.index(pack)]);
  const needed = [...packFiles, ...catalogs, list];
  const sizes = new Map(needed.map((path) => [path, files.get(path)]));
  if (needsKeyCopy) sizes.set(paths.keyCopy, repository.sealedKey.length);
  await checkFiles(repository, sizes);
  await markAbandoned(repository, abandoned, id);
  await writeJson(repository, paths.snapshot(id, 'manifest'), manifest);
  const key = (await readRaw(target, keyPath)) ?? (await readRaw(target, paths.keyCopy));
  if (key === null) throw lostMeanwhile(target, keyPath);
  return {
    manifest,
    generation: generation.number,
    abandoned: abandoned.map((one) => one.manifest.id),
    sentBlocks: writer.sent.blocks,
    ...healed,
    warnings,
    hasMarks: repository.generations.some(hasMarks),
    space: await checkFreeSpace(history, { generation, manifest }),
  };
}

/** A new generation that does not fit must leave its room to the small runs of the current one. */
async function afterFailure(
  repository: Repository,
  generation: Generation,
  thrown: unknown,
): Promise<unknown> {
  const current = currentOf(repository.generations);
  if (!(thrown instanceof AgentError) || thrown.code !== 'disk-full' || !current) return thrown;
  const isDeleted =
    generation !== current &&
    (await deleteUnfinished(repository, generation.number).catch(() => false));
  const advice = isDeleted
    ? `The new generation was deleted again, and backups go on in generation ${current.number}`
    : "'backup prune' deletes unfinished generations, and with --keep-for old ones";
  return new AgentError('disk-full', `${thrown.message}. ${advice}`, { cause: thrown });
}

/** Takes the catalog while `open` waits for scrypt. */
export async function makeSnapshot(
  open: () => Promise<Repository>,
  source: BackupSource,
  options: RunOptions,
): Promise<MadeSnapshot> {
  const catalog = takeCatalog(source, options);
  const settled = Promise.allSettled([catalog]);
  try {
    const repository = await open();
    const history = await readHistory(repository, options.workspace.folder);
    const generation = generationFor(repository, options.isNewGeneration);
    return await withBlockIndex(repository, generation, options.workspace, (index) =>
      sendSnapshot(history, index, source, catalog, options),
    ).catch(async (thrown: unknown) => {
      throw await afterFailure(repository, generation, thrown);
    });
  } finally {
    await settled;
  }
}
