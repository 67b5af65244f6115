/**
 * The formats of a snapshot's files. Its *catalog* is a backup file without blocks, and is stored
 * twice. Its *list* has the names and pins as lines of JSON, for readers without a catalog. Its
 * *manifest* is written last. The list and the manifest can be made again from the catalog.
 */
import { z } from 'zod';
import { parseStoredJson } from '#base/system/stored-file.ts';
import type { Generation } from './layout.ts';

const texts = z.array(z.string());

export const manifestSchema = z.object({
  id: z.string(),
  createdAt: z.string(),
  node: z.string(),
  /** Where the cluster's log was. Release 0.5 has that only in the catalog, and no spare. */
  position: z.object({ epochNumber: z.int(), index: z.int() }).optional(),
  /** The names that it is limited to, or null. */
  only: texts.nullable(),
  names: z.int(),
  pins: z.int(),
  sentBytes: z.int(),
  /** Whether a leader has confirmed that it has the latest writes. */
  linearizable: z.boolean(),
  /** Why it may lack the latest pins that were added through ipfs-cluster. */
  pinsetLack: z.string().optional(),
  /** The pins of which no node had every block. */
  pinsMissing: texts,
  /** The missing pins that do not make the snapshot incomplete; see `rootsOf`. */
  pinsExcused: texts.default([]),
  /** The names whose IPNS keys it lacks. */
  keysLeftOut: texts,
  /** Whether it lacks the seed that the cluster's S3 keys need. */
  s3KeysLeftOut: z.boolean().default(false),
  /** The packs of its generation that were intact. */
  packs: texts,
});
export type Manifest = z.infer<typeof manifestSchema>;
export type Position = NonNullable<Manifest['position']>;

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
  policy: z.object({ madePublic: z.boolean() }).optional(),
  public: z.boolean(),
  /** Release 0.5 has these only in the catalog. */
  site: z
    .object({
      listing: z.boolean(),
      domains: texts,
      previousFilesMs: z.int(),
      follows: z.string().nullable(),
    })
    .optional(),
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

export interface PlacedSnapshot extends Snapshot {
  /** null if it is lost. */
  readonly position: Position | null;
  /** The cluster has not continued its history, so only `--snapshot` takes it. */
  readonly isAbandoned: boolean;
}

export const liveAmong = (snapshots: readonly PlacedSnapshot[]): PlacedSnapshot[] =>
  snapshots.filter(({ isAbandoned }) => !isAbandoned);

export function pinsLacking({ pinsMissing, pinsExcused }: Manifest): string[] {
  const excused = new Set(pinsExcused);
  return pinsMissing.filter((cid) => !excused.has(cid));
}

export function isComplete(manifest: Manifest): boolean {
  const { keysLeftOut, s3KeysLeftOut, linearizable, pinsetLack } = manifest;
  const hasKeys = keysLeftOut.length === 0 && !s3KeysLeftOut;
  const isLatest = linearizable && pinsetLack === undefined;
  return isLatest && hasKeys && pinsLacking(manifest).length === 0;
}

/** Whether it was complete when it was made, and covers the whole cluster. */
export const isFull = ({ manifest }: Snapshot): boolean =>
  isComplete(manifest) && manifest.only === null;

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

export interface ListedRoot extends ListedPin {
  /** The names whose current version it is. */
  readonly currentOf: readonly string[];
  /** A name that keeps it as a version. */
  readonly versionOf: string | undefined;
  /**
   * The cluster may lack it for good: it never had a whole copy, or it is an earlier version, which
   * `pin rm` can't remove. Such a pin must not hide a real failure by failing every night.
   */
  readonly isExcusable: boolean;
}

export type RootSource = ListedPin | Pick<ListedName, 'type' | 'name' | 'cid' | 'versions'>;

/** The pins of a list, each with the names that have it as a version. */
export async function* rootsOf(list: AsyncIterable<RootSource>): AsyncGenerator<ListedRoot> {
  const current = new Map<string, string[]>();
  const versions = new Map<string, string>();
  for await (const entry of list) {
    const currentOf = current.get(entry.cid) ?? [];
    if (entry.type === 'name') {
      current.set(entry.cid, [...currentOf, entry.name]);
      for (const cid of entry.versions) versions.set(cid, entry.name);
      continue;
    }
    const versionOf = versions.get(entry.cid);
    const isExcusable = entry.bytes === null || (versionOf !== undefined && currentOf.length === 0);
    yield { ...entry, currentOf, versionOf, isExcusable };
  }
}
