/**
 * Writes and reads the catalog and the list of a snapshot. A reader that meets damage notes it in
 * the generation, and goes on with the spare catalog, or with a list made from the catalog.
 */
import { createReadStream, createWriteStream, existsSync, statSync } from 'node:fs';
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { encrypted } from '#base/system/age.ts';
import { unpacked } from '#base/system/byte-streams.ts';
import type { Generation, SnapshotId, SnapshotPart } from './layout.ts';
import { type ListFacts, listCatalog } from './list-catalog.ts';
import { isLoss, type Repository, readEncryptedFile } from './repository.ts';
import { type Listed, listEntriesOf, type Snapshot } from './snapshots.ts';

/** A snapshot whose manifest need not be known. */
export interface SnapshotRef {
  readonly generation: Generation;
  readonly manifest: { readonly id: SnapshotId };
}

export interface FileDeps {
  readonly repository: Repository;
  /** For local files. */
  readonly folder: string;
}

export const pathOf = ({ generation, manifest }: SnapshotRef, part: SnapshotPart): string =>
  generation.paths.snapshot(manifest.id, part);

export const markNameOf = (snapshot: SnapshotRef, part: SnapshotPart): string =>
  basename(pathOf(snapshot, part));

/** Records a missing or damaged file as a fault. Rethrows any other error. */
export function noteLoss(snapshot: SnapshotRef, part: SnapshotPart, thrown: unknown): null {
  if (!isLoss(thrown)) throw thrown;
  snapshot.generation.faults.set(markNameOf(snapshot, part), thrown.message);
  return null;
}

/** Compresses a local file, and stores it under each path. Resolves with the bytes sent. */
export async function sendFile(
  { target, recipient }: Repository,
  { files }: Generation,
  file: string,
  paths: readonly string[],
): Promise<number> {
  const sealed = `${file}.age`;
  await pipeline(
    createReadStream(file),
    createGzip(),
    (packed: AsyncIterable<Uint8Array>) => encrypted(recipient, packed),
    createWriteStream(sealed),
  );
  const { size } = statSync(sealed);
  for (const path of paths) {
    await target.put(path, () => createReadStream(sealed));
    files.set(path, size);
  }
  await rm(sealed);
  return size * paths.length;
}

/** Release 0.5 did not compress. */
export const readPart = (
  repository: Repository,
  snapshot: SnapshotRef,
  part: SnapshotPart,
): AsyncIterable<Uint8Array> => unpacked(readEncryptedFile(repository, pathOf(snapshot, part)));

/** Writes the snapshot's catalog to a local file, which `restore` takes. */
export async function fetchCatalog(
  repository: Repository,
  snapshot: SnapshotRef,
  file: string,
): Promise<void> {
  async function fetch(part: SnapshotPart): Promise<void> {
    try {
      await writeFile(file, readPart(repository, snapshot, part), { mode: 0o600 });
    } catch (thrown) {
      noteLoss(snapshot, part, thrown);
      if (part === 'spare' || !snapshot.generation.files.has(pathOf(snapshot, 'spare')))
        throw thrown;
      await fetch('spare');
    }
  }
  await fetch('catalog');
}

const listFileOf = (
  folder: string,
  { manifest }: SnapshotRef,
  only: readonly string[] | null,
): string => join(folder, `${manifest.id}.${only === null ? 'whole' : 'limited'}`);

/** Makes a local list from the catalog. */
export async function remakeList(
  deps: FileDeps,
  snapshot: SnapshotRef,
  only: readonly string[] | null,
): Promise<ListFacts & { readonly file: string }> {
  const file = listFileOf(deps.folder, snapshot, only);
  // Several readers may need the same list at once.
  const folder = await mkdtemp(`${file}.draft-`);
  const files = { backupFile: join(folder, 'catalog.backup'), listFile: join(folder, 'list') };
  try {
    await fetchCatalog(deps.repository, snapshot, files.backupFile);
    const facts = await listCatalog({ ...files, folder, only });
    await rename(files.listFile, file);
    return { ...facts, file };
  } finally {
    await rm(folder, { recursive: true });
  }
}

export async function* listOfCatalog(
  deps: FileDeps,
  snapshot: Snapshot,
  only: readonly string[] | null,
): AsyncGenerator<Listed> {
  const file = listFileOf(deps.folder, snapshot, only);
  if (!existsSync(file)) await remakeList(deps, snapshot, only);
  yield* listEntriesOf(createReadStream(file), file);
}

export const storedList = (repository: Repository, snapshot: SnapshotRef): AsyncGenerator<Listed> =>
  listEntriesOf(readPart(repository, snapshot, 'list'), pathOf(snapshot, 'list'));

/** The names and pins whose content the snapshot was to save. */
export async function* readList(deps: FileDeps, snapshot: Snapshot): AsyncGenerator<Listed> {
  let given = 0;
  try {
    for await (const entry of storedList(deps.repository, snapshot)) {
      given += 1;
      yield entry;
    }
  } catch (thrown) {
    noteLoss(snapshot, 'list', thrown);
    for await (const entry of listOfCatalog(deps, snapshot, snapshot.manifest.only))
      if (given > 0) given -= 1;
      else yield entry;
  }
}

/** All names and pins that the cluster had. A limited snapshot has a whole catalog too. */
export const readWholeList = (deps: FileDeps, snapshot: Snapshot): AsyncGenerator<Listed> =>
  snapshot.manifest.only === null ? readList(deps, snapshot) : listOfCatalog(deps, snapshot, null);
