/**
 * The paths of a target's files, and what a listing says about them. The paths show no name, path
 * or CID of the cluster: packs are named at random, and snapshots by their time.
 */
import { randomBytes } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import type { Target } from './targets/api.ts';

/** 32 hex digits. A pack and its index share their id. */
export type PackId = string;
/** Such as `20300131T032000Z-0425f3a`: the time, its milliseconds and four random digits. */
export type SnapshotId = string;

export const keyPath = 'key.age';

/** The files of a snapshot, in the order in which they are written. `spare` is a catalog too. */
const snapshotParts = {
  catalog: 'backup',
  spare: 'spare',
  list: 'list',
  manifest: 'json',
} as const;
export type SnapshotPart = keyof typeof snapshotParts;

export const pathsOf = (generation: number) => ({
  keyCopy: `g${generation}/${keyPath}`,
  pack: (id: PackId): string => `g${generation}/packs/${id}.car.age`,
  index: (id: PackId): string => `g${generation}/indexes/${id}.json.age`,
  /** Says that a pack with this id, or a snapshot's file with this name, was found damaged. */
  mark: (name: string): string => `g${generation}/damaged/${name}`,
  /** Says that the cluster has not continued the history of this snapshot. */
  abandoned: (id: SnapshotId): string => `g${generation}/snapshots/${id}.abandoned.age`,
  /** Says that `prune` has begun to delete this snapshot. */
  pruned: (id: SnapshotId): string => `g${generation}/snapshots/${id}.pruned.age`,
  /** Asks the next run to begin a new generation. */
  renewal: `g${generation}/renewal.json.age`,
  snapshot: (id: SnapshotId, part: SnapshotPart): string =>
    `g${generation}/snapshots/${id}.${snapshotParts[part]}.age`,
});

export const newPackId = (): PackId => randomBytes(16).toString('hex');

export const newSnapshotId = (createdAt: string): SnapshotId =>
  `${new Date(createdAt)
    .toISOString()
    .replace(/[-:]/g, '')
    .replace(/\.(\d+)Z/, 'Z-$1')}${randomBytes(2).toString('hex')}`;

/** A full set of blocks, with the snapshots that rely on it. */
export interface Generation {
  readonly number: number;
  readonly paths: ReturnType<typeof pathsOf>;
  /** The size of each of its files. */
  readonly files: Map<string, number>;
  /** When the listing's newest file was written; 0 if that is unknown. */
  writtenAtMs: Ms;
  /** Its files in an archive class. */
  readonly archived: Set<string>;
  /** The damage that this command has found, by the name of its mark. */
  readonly faults: Map<string, string>;
  /** The packs that have an index. */
  readonly indexed: PackId[];
  /** The snapshots that have a manifest or a list, sorted by their ids. */
  readonly snapshots: SnapshotId[];
  /** The snapshots that an interrupted `prune` has partly deleted. They are not in `snapshots`. */
  readonly halfPruned: SnapshotId[];
}

export const emptyGeneration = (number: number): Generation => ({
  number,
  paths: pathsOf(number),
  files: new Map(),
  writtenAtMs: 0,
  archived: new Set(),
  faults: new Map(),
  indexed: [],
  snapshots: [],
  halfPruned: [],
});

export const bytesOfGeneration = ({ files }: Generation): number =>
  [...files.values()].reduce((sum, bytes) => sum + bytes, 0);

export const bytesOfGenerations = (generations: readonly Generation[]): number =>
  generations.reduce((sum, one) => sum + bytesOfGeneration(one), 0);

/** The generation that gets the next snapshot. A later one is unfinished. */
export const currentOf = (generations: readonly Generation[]): Generation | undefined =>
  generations.findLast(({ snapshots }) => snapshots.length > 0);

const ownStem = /^(key|renewal|(packs|indexes|snapshots|damaged)\/([0-9a-f]{32}|\d+T\d+Z-\w+))$/;
const ownEnding = /((\.\w+)?\.age)?(\.[0-9a-f]{16}\.part)?$/;

/** A linked disk may hold other files, which `prune` must leave. */
const isOwn = (path: string): boolean => ownStem.test(path.replace(ownEnding, ''));

/** A mark alone hides no snapshot, because a key that can't delete can still write one. */
function addSnapshot(generation: Generation, id: SnapshotId): void {
  const { files, paths, snapshots, halfPruned } = generation;
  const parts = (['list', 'manifest'] as const).filter((part) =>
    files.has(paths.snapshot(id, part)),
  );
  if (files.has(paths.pruned(id)) && parts.length < 2) halfPruned.push(id);
  else snapshots.push(id);
}

/** Oldest first. */
export async function listGenerations(target: Target): Promise<Generation[]> {
  const generations = new Map<number, Generation>();
  const idsByGeneration = new Map<Generation, Set<SnapshotId>>();
  for await (const { path, bytes, isArchived, writtenAtMs = 0 } of target.list()) {
    const [, digits, below = ''] = /^g([1-9]\d{0,8})\/(.+)$/.exec(path) ?? [];
    if (digits === undefined || !isOwn(below)) continue;
    const generation = generations.get(Number(digits)) ?? emptyGeneration(Number(digits));
    generations.set(generation.number, generation);
    generation.files.set(path, bytes);
    generation.writtenAtMs = Math.max(generation.writtenAtMs, writtenAtMs);
    if (isArchived) generation.archived.add(path);
    const [, pack] = /^indexes\/([0-9a-f]{32})\.json\.age$/.exec(below) ?? [];
    const [, snapshot] = /^snapshots\/([\w-]+)\.(?:json|list|pruned)\.age$/.exec(below) ?? [];
    if (pack !== undefined) generation.indexed.push(pack);
    if (snapshot !== undefined)
      idsByGeneration.set(generation, (idsByGeneration.get(generation) ?? new Set()).add(snapshot));
  }
  for (const [generation, ids] of idsByGeneration)
    for (const id of [...ids].sort()) addSnapshot(generation, id);
  return [...generations.values()].sort((a, b) => a.number - b.number);
}
