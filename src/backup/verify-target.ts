/**
 * Reads everything of a generation back, and finds the pins that can't be restored. It follows the
 * links of the blocks that it has read and hashed, and trusts no cache and no claim of an index.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { AgentError } from '../base/error.ts';
import { blockKey, matchesKey, wantedCid } from '../content/formats/cid-text.ts';
import { linksOf } from '../content/formats/dag.ts';
import { cidOfWalkKey, keyOfLink, walkKey } from '../content/formats/dag-walk.ts';
import { verifyBackup } from '../operations/recovery/restore.ts';
import { openDatabase } from '../system/sqlite.ts';
import { blobOf } from './block-index.ts';
import { type Generation, keyPath, type PackId, type SnapshotId } from './layout.ts';
import { checkPack, markDamaged } from './pack-check.ts';
import type { IndexEntry } from './pack-index.ts';
import { isLoss, type Repository, readEncryptedFile, readRaw } from './repository.ts';
import { fetchCatalog, isComplete, readList, type Snapshot, snapshotsIn } from './snapshots.ts';

const shownMax = 100;

const schema = `
  PRAGMA journal_mode = OFF;
  PRAGMA synchronous = OFF;
  PRAGMA cache_size = -32768;
  CREATE TABLE good (key BLOB PRIMARY KEY) WITHOUT ROWID;
  CREATE TABLE links (child BLOB, parent BLOB, PRIMARY KEY (child, parent)) WITHOUT ROWID;
  BEGIN`;

/** Leaves in `good` the blocks that have everything below them. */
const removeBroken = `
  WITH RECURSIVE broken (key) AS (
    SELECT child FROM links WHERE child NOT IN good
    UNION SELECT parent FROM links JOIN broken ON child = key)
  DELETE FROM good WHERE key IN broken`;

export interface VerifyOptions {
  readonly passphrase: Uint8Array;
  readonly folder: string;
  readonly onProgress: (bytes: number) => void;
}

export interface CheckedSnapshot {
  readonly id: SnapshotId;
  readonly generation: number;
  /** The snapshot was complete when it was made, and is limited to no names. */
  readonly isFull: boolean;
  /** The snapshot's own files can be read, and no pin is affected. */
  readonly isIntact: boolean;
  /** The pins that were whole when it was made, and are not now: their number and the first. */
  readonly affected: { count: number; readonly first: { cid: string; name: string }[] };
}

export interface Verified {
  readonly packs: number;
  /** The files that are missing or damaged. */
  readonly problems: readonly string[];
  /** Newest first. */
  readonly snapshots: readonly CheckedSnapshot[];
  /** No snapshot has lost anything. A damaged pack may have been replaced. */
  readonly isIntact: boolean;
}

async function checkPacks(
  repository: Repository,
  generation: Generation,
  { db, packs, onProgress }: { db: DatabaseSync; packs: Iterable<PackId> } & VerifyOptions,
): Promise<string[]> {
  const insertGood = db.prepare('INSERT OR IGNORE INTO good VALUES (?)');
  const insertLink = db.prepare('INSERT OR IGNORE INTO links VALUES (?, ?)');
  const problems: string[] = [];

  async function accepts({ key }: IndexEntry, bytes: Uint8Array): Promise<boolean> {
    const cid = cidOfWalkKey(key);
    const parent = blobOf(key);
    onProgress(bytes.length);
    if (!(await matchesKey(blockKey(cid), bytes))) return false;
    insertGood.run(parent);
    for (const link of linksOf(cid, bytes)) insertLink.run(blobOf(keyOfLink(link)), parent);
    return true;
  }

  for (const id of packs) {
    const problem = await checkPack(repository, generation, id, { accepts });
    if (problem === null) continue;
    problems.push(problem);
    await markDamaged(repository, generation, id).catch((thrown: unknown) => {
      if (!(thrown instanceof AgentError)) throw thrown;
      problems.push(
        `the next backup may not notice that, since it can't be marked: ${thrown.message}`,
      );
    });
  }
  db.exec(removeBroken);
  return problems;
}

async function affectedIn(
  repository: Repository,
  snapshot: Snapshot,
  db: DatabaseSync,
): Promise<CheckedSnapshot['affected']> {
  const selectGood = db.prepare('SELECT 1 FROM good WHERE key = ?');
  const neverWhole = new Set(snapshot.manifest.pinsMissing);
  const affected: CheckedSnapshot['affected'] = { count: 0, first: [] };
  for await (const { type, cid, name } of readList(repository, snapshot)) {
    const root = type === 'pin' && !neverWhole.has(cid) ? wantedCid(cid) : null;
    if (root === null || selectGood.get(blobOf(walkKey(root))) !== undefined) continue;
    affected.count += 1;
    if (affected.first.length < shownMax) affected.first.push({ cid, name });
  }
  return affected;
}

/** The newest catalog is installed as a restore would. The others are authenticated. */
async function checkCatalog(
  repository: Repository,
  snapshot: Snapshot,
  { folder, passphrase }: VerifyOptions,
): Promise<void> {
  const { generation, manifest } = snapshot;
  if (manifest.id !== generation.snapshots.at(-1)) {
    for await (const _ of readEncryptedFile(
      repository,
      generation.paths.snapshot(manifest.id, 'catalog'),
    ));
    return;
  }
  const file = join(folder, `${manifest.id}.backup`);
  await fetchCatalog(repository, snapshot, file);
  await verifyBackup(file, passphrase);
  await rm(file);
}

async function keyProblems(
  { target, sealedKey }: Repository,
  { paths }: Generation,
): Promise<string[]> {
  const problems: string[] = [];
  for (const path of [keyPath, paths.keyCopy])
    if (!(await readRaw(target, path))?.equals(sealedKey))
      problems.push(`${path} is damaged or missing; copy another ${keyPath} of this target there`);
  return problems;
}

export async function verifyGeneration(
  repository: Repository,
  generation: Generation,
  options: VerifyOptions,
): Promise<Verified> {
  const lost: string[] = [];
  const snapshots: Snapshot[] = [];
  const packs = new Set(generation.indexed);
  for await (const { manifest } of snapshotsIn(repository, [generation], (text) =>
    lost.push(text),
  )) {
    for (const id of manifest.packs) packs.add(id);
    snapshots.push({ generation, manifest: { ...manifest, packs: [] } });
  }
  const path = join(options.folder, 'verify.sqlite');
  const db = openDatabase(path);
  try {
    db.exec(schema);
    const damage = await checkPacks(repository, generation, { ...options, db, packs });
    const checked: CheckedSnapshot[] = [];
    for (const snapshot of snapshots) {
      const { manifest } = snapshot;
      const affected = await checkCatalog(repository, snapshot, options)
        .then(() => affectedIn(repository, snapshot, db))
        .catch((thrown: unknown) => {
          if (!isLoss(thrown)) throw thrown;
          lost.push(thrown.message);
          return null;
        });
      checked.push({
        id: manifest.id,
        generation: generation.number,
        isFull: isComplete(manifest) && manifest.only === null,
        isIntact: affected?.count === 0,
        affected: affected ?? { count: 0, first: [] },
      });
    }
    lost.push(...(await keyProblems(repository, generation)));
    const isIntact = lost.length === 0 && checked.every((one) => one.isIntact);
    return { packs: packs.size, problems: [...lost, ...damage], snapshots: checked, isIntact };
  } finally {
    db.close();
    await rm(path);
  }
}
