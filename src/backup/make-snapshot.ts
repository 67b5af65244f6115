/**
 * One run of a backup to a target. It holds the cluster's copies, takes the catalog, sends the
 * blocks that the target lacks, and writes the snapshot. It only adds files, so a run that fails or
 * is killed harms no earlier snapshot, and the next one goes on from its packs.
 */
import { randomInt } from 'node:crypto';
import { createReadStream, createWriteStream, statSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { AgentError } from '../base/error.ts';
import { type BackupHold, endingOf, heldStatesMax } from '../wire/backup-hold.ts';
import { encrypted } from './age.ts';
import { type BlockIndex, withBlockIndex } from './block-index.ts';
import { emptyGeneration, type Generation, keyPath, newSnapshotId } from './layout.ts';
import { type ListFacts, listCatalog } from './list-catalog.ts';
import { checkPack, markDamaged } from './pack-check.ts';
import { createPackWriter, type PackWriter } from './pack-writer.ts';
import { type Repository, readRaw, writeJson } from './repository.ts';
import { type Root, type SendDeps, sendDags } from './send-dags.ts';
import { listEntriesOf, type Manifest } from './snapshots.ts';
import type { Target } from './targets/api.ts';
import type { Workspace } from './workspace.ts';

/** A run reads back a part of one old pack for each so many, both chosen at random. */
const packsPerSample = 50;
const sampleBytes = 4 * 1024 * 1024;

/** The cluster, as a run needs it. */
export interface BackupSource extends Pick<SendDeps, 'readBlocks' | 'mayPass'> {
  /** A backup file without blocks. */
  backupFile(): Promise<AsyncIterable<Uint8Array>>;
  /** Sets what the cluster keeps for this run. The caller renews the hold, and ends it. */
  hold(snapshot: BackupHold['snapshot']): Promise<void>;
}

export interface RunOptions {
  readonly only: readonly string[] | null;
  readonly isNewGeneration: boolean;
  readonly workspace: Workspace;
  /** Gets the bytes of all pins and a live count. Returns what counts the bytes that are done. */
  readonly onBegin: (bytes: number, sent: PackWriter['sent']) => (bytes: number) => void;
  readonly packBytes?: number;
}

export interface MadeSnapshot {
  readonly manifest: Manifest;
  readonly generation: number;
  readonly sentBlocks: number;
  /** What the sample has found. Those blocks were sent again, as far as the cluster has them. */
  readonly problems: readonly string[];
}

/** A generation that has no snapshot yet is continued, since its first run was interrupted. */
function generationFor({ generations }: Repository, isNew: boolean): Generation {
  const newest = generations.at(-1) ?? emptyGeneration(1);
  return isNew && newest.snapshots.length > 0 ? emptyGeneration(newest.number + 1) : newest;
}

async function checkSample(
  repository: Repository,
  generation: Generation,
  index: BlockIndex,
): Promise<string[]> {
  const packs = index.intact();
  const problems: string[] = [];
  for (let left = Math.ceil(packs.length / packsPerSample); left > 0; left--) {
    const [id = ''] = packs.splice(randomInt(packs.length), 1);
    const problem = await checkPack(repository, generation, id, { sampleBytes });
    if (problem === null) continue;
    problems.push(problem);
    await markDamaged(repository, generation, id);
  }
  if (problems.length > 0) index.judge();
  return problems;
}

async function* rootsIn(listFile: string): AsyncGenerator<Root> {
  for await (const entry of listEntriesOf(createReadStream(listFile), listFile))
    if (entry.type === 'pin') yield entry;
}

/** Resolves with the size of the file in the target. */
async function sendFile(
  { target, recipient }: Repository,
  file: string,
  path: string,
): Promise<number> {
  const sealed = `${file}.age`;
  await pipeline(encrypted(recipient, createReadStream(file)), createWriteStream(sealed));
  await target.put(path, () => createReadStream(sealed));
  return statSync(sealed).size;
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

const lostMeanwhile = ({ shown }: Target, path: string): AgentError =>
  new AgentError(
    'unavailable',
    `the target ${shown} lost ${path} during the run, so no backup was made; ` +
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
  repository: Repository,
  source: BackupSource,
  taking: Promise<ListFacts>,
  options: RunOptions,
): Promise<MadeSnapshot> {
  const { workspace, only } = options;
  const generation = generationFor(repository, options.isNewGeneration);
  const { paths } = generation;
  const { backupFile, listFile } = filesIn(workspace);
  workspace.dropOtherCaches(repository, generation);
  const cache = workspace.cacheOf(repository, generation);
  return withBlockIndex(repository, generation, cache, async (index) => {
    const problems = await checkSample(repository, generation, index);
    const { header, ...facts } = await taking;
    if (header.clusterId !== repository.clusterId)
      throw new AgentError('cluster-mismatch', 'the addresses of --url are not of one cluster');
    if (repository.generations.length === 0) await checkKey(repository);
    if (!generation.files.has(paths.keyCopy))
      await repository.target.put(paths.keyCopy, () => [repository.sealedKey]);

    const writer = createPackWriter(repository, generation, index, options.packBytes);
    const deps = { ...source, writer, onProgress: options.onBegin(facts.bytes, writer.sent) };
    const pinsMissing = await sendDags(deps, rootsIn(listFile))
      .then((missing) => writer.flush().then(() => missing))
      .finally(writer.settled);

    const id = newSnapshotId(header.createdAt);
    const catalogBytes = await sendFile(repository, backupFile, paths.snapshot(id, 'catalog'));
    const listBytes = await sendFile(repository, listFile, paths.snapshot(id, 'list'));
    const manifest: Manifest = {
      id,
      createdAt: header.createdAt,
      node: header.node.name,
      only: only && [...only],
      names: facts.names,
      pins: facts.pins,
      sentBytes: writer.sent.bytes + catalogBytes + listBytes,
      linearizable: header.linearizable,
      pinsMissing,
      keysLeftOut: [...facts.keysLeftOut],
      s3KeysLeftOut: facts.s3KeysLeftOut,
      packs: index.intact(),
    };
    const packFiles = manifest.packs.flatMap((pack) => [paths.pack(pack), paths.index(pack)]);
    const needed = new Map(packFiles.map((path) => [path, generation.files.get(path)]));
    needed.set(paths.snapshot(id, 'catalog'), catalogBytes);
    needed.set(paths.snapshot(id, 'list'), listBytes);
    await checkFiles(repository, needed);
    await writeJson(repository, paths.snapshot(id, 'manifest'), manifest);
    const { target } = repository;
    const key = (await readRaw(target, keyPath)) ?? (await readRaw(target, paths.keyCopy));
    if (key === null) throw lostMeanwhile(target, keyPath);
    return { manifest, generation: generation.number, sentBlocks: writer.sent.blocks, problems };
  });
}

/** Takes the catalog while `open` waits for scrypt. */
export async function makeSnapshot(
  open: () => Promise<Repository>,
  source: BackupSource,
  options: RunOptions,
): Promise<MadeSnapshot> {
  const taking = takeCatalog(source, options);
  const settled = Promise.allSettled([taking]);
  try {
    return await sendSnapshot(await open(), source, taking, options);
  } finally {
    await settled;
  }
}
