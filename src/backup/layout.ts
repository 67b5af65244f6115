/**
 * The paths of a target's files, and what a listing says about them. The paths show no name, path
 * or CID of the cluster: packs are named at random, and snapshots by their time.
 */
import { randomBytes } from 'node:crypto';
import type { Target } from './targets/api.ts';

/** 32 hex digits. A pack and its index have the same. */
export type PackId = string;
/** Such as `20300131T032000Z-0425f3a`: the time, its milliseconds and four random digits. */
export type SnapshotId = string;

export const keyPath = 'key.age';

/** The files of a snapshot, in the order in which they are written. */
const snapshotParts = { catalog: 'backup', list: 'list', manifest: 'json' } as const;
export type SnapshotPart = keyof typeof snapshotParts;

export const pathsOf = (generation: number) => ({
  keyCopy: `g${generation}/${keyPath}`,
  pack: (id: PackId): string => `g${generation}/packs/${id}.car.age`,
  index: (id: PackId): string => `g${generation}/indexes/${id}.json.age`,
  /** Says that the pack was found damaged. */
  mark: (id: PackId): string => `g${generation}/damaged/${id}`,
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
  /** The packs that have an index. */
  readonly indexed: PackId[];
  /** The snapshots that have a manifest, oldest first. */
  readonly snapshots: SnapshotId[];
}

export const emptyGeneration = (number: number): Generation => ({
  number,
  paths: pathsOf(number),
  files: new Map(),
  indexed: [],
  snapshots: [],
});

export const bytesOfGeneration = ({ files }: Generation): number =>
  [...files.values()].reduce((sum, bytes) => sum + bytes, 0);

/** Oldest first. */
export async function listGenerations(target: Target): Promise<Generation[]> {
  const generations = new Map<number, Generation>();
  for await (const { path, bytes } of target.list()) {
    const [, digits, below = ''] = /^g([1-9]\d{0,8})\/(.+)$/.exec(path) ?? [];
    if (digits === undefined) continue;
    const generation = generations.get(Number(digits)) ?? emptyGeneration(Number(digits));
    generations.set(generation.number, generation);
    generation.files.set(path, bytes);
    const [, pack] = /^indexes\/([0-9a-f]{32})\.json\.age$/.exec(below) ?? [];
    const [, snapshot] = /^snapshots\/([\w-]+)\.json\.age$/.exec(below) ?? [];
    if (pack !== undefined) generation.indexed.push(pack);
    if (snapshot !== undefined) generation.snapshots.push(snapshot);
  }
  for (const { snapshots } of generations.values()) snapshots.sort();
  return [...generations.values()].sort((a, b) => a.number - b.number);
}
