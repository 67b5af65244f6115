/**
 * The three files of a snapshot. Its *catalog* is a backup file without blocks. Its *list* has the
 * names and pins as lines of JSON, for readers without a catalog. Its *manifest* is written last,
 * so a snapshot exists only when all of its files and packs do.
 */
import { createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { z } from 'zod';
import { parseStoredJson } from '../system/stored-file.ts';
import type { Generation, SnapshotId } from './layout.ts';
import { isLoss, type Repository, readEncryptedFile, readEncryptedJson } from './repository.ts';

const texts = z.array(z.string());

const manifestSchema = z.object({
  id: z.string(),
  createdAt: z.string(),
  node: z.string(),
  /** The names that it is limited to, or null. */
  only: texts.nullable(),
  names: z.int(),
  pins: z.int(),
  sentBytes: z.int(),
  /** Whether a leader has confirmed that it has the latest writes. */
  linearizable: z.boolean(),
  /** The pins of which no node had every block. */
  pinsMissing: texts,
  /** The names whose IPNS keys it lacks. */
  keysLeftOut: texts,
  /** Whether it lacks the seed that the cluster's S3 keys need. */
  s3KeysLeftOut: z.boolean().default(false),
  /** The packs of its generation that were intact. */
  packs: texts,
});
export type Manifest = z.infer<typeof manifestSchema>;

const policy = { min: z.int(), max: z.int(), on: texts };

const listedName = z.object({
  type: z.literal('name'),
  name: z.string(),
  cid: z.string(),
  /** All that it keeps, newest first. */
  versions: texts,
  keep: z.int(),
  keepForMs: z.int().nullable().default(null),
  quotaBytes: z.int().nullable().default(null),
  hasCors: z.boolean().optional(),
  public: z.boolean(),
  ipns: z.string().nullable(),
  ...policy,
});
export type ListedName = z.infer<typeof listedName>;

const listedPin = z.object({
  type: z.literal('pin'),
  name: z.string(),
  cid: z.string(),
  bytes: z.number().nullable(),
  labels: z.record(z.string(), z.string()),
  ...policy,
});
export type ListedPin = z.infer<typeof listedPin>;

const listedSchema = z.discriminatedUnion('type', [listedName, listedPin]);
export type Listed = z.infer<typeof listedSchema>;

export interface Snapshot {
  readonly generation: Generation;
  readonly manifest: Manifest;
}

export function isComplete(manifest: Manifest): boolean {
  const { pinsMissing, keysLeftOut, s3KeysLeftOut, linearizable } = manifest;
  return linearizable && pinsMissing.length === 0 && keysLeftOut.length === 0 && !s3KeysLeftOut;
}

/** Throws `not-found` or `damaged`. */
async function readManifest(
  repository: Repository,
  { paths }: Generation,
  id: SnapshotId,
): Promise<Manifest> {
  const schema = manifestSchema.extend({ id: z.literal(id) });
  return readEncryptedJson(repository, paths.snapshot(id, 'manifest'), schema);
}

/** Newest first. `onLoss` is told of each manifest that can't be read. */
export async function* snapshotsIn(
  repository: Repository,
  generations: readonly Generation[],
  onLoss: (problem: string) => void,
): AsyncGenerator<Snapshot> {
  for (const generation of generations.toReversed())
    for (const id of generation.snapshots.toReversed())
      try {
        yield { generation, manifest: await readManifest(repository, generation, id) };
      } catch (thrown) {
        if (!isLoss(thrown)) throw thrown;
        onLoss(thrown.message);
      }
}

/** The entries of a list: first the names, then the pins. */
export async function* listEntriesOf(
  list: AsyncIterable<Uint8Array>,
  where: string,
): AsyncGenerator<Listed> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const chunk of list) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) yield parseStoredJson(where, line, listedSchema);
  }
}

export function readList(
  repository: Repository,
  { generation, manifest }: Snapshot,
): AsyncGenerator<Listed> {
  const path = generation.paths.snapshot(manifest.id, 'list');
  return listEntriesOf(readEncryptedFile(repository, path), path);
}

/** Writes the snapshot's catalog to a local file, which `restore` takes. */
export function fetchCatalog(
  repository: Repository,
  { generation, manifest }: Snapshot,
  file: string,
): Promise<void> {
  const path = generation.paths.snapshot(manifest.id, 'catalog');
  return pipeline(readEncryptedFile(repository, path), createWriteStream(file, { mode: 0o600 }));
}
