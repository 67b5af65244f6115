/**
 * All snapshots of a target, in the order of the cluster's log. Their ids and dates come from a
 * clock, and only break ties between snapshots at the same log position. Those of an abandoned
 * history come last.
 */

import { isPackPin } from '#base/wire/files/pin-kind.ts';
import { type BackupHeader, headerOf } from '#cluster/log/backup-file.ts';
import type { Generation, PackId, SnapshotId } from './layout.ts';
import { comparePositions, isWrittenAfter, type Placed, rivalOf, type Written } from './lineage.ts';
import type { ListFacts } from './list-catalog.ts';
import { forEachParallel } from './parallel.ts';
import { nullIfLost, type Repository, readEncryptedJson } from './repository.ts';
import {
  type FileDeps,
  noteLoss,
  pathOf,
  readPart,
  remakeList,
  type SnapshotRef,
  storedList,
} from './snapshot-files.ts';
import {
  type Manifest,
  manifestSchema,
  type PlacedSnapshot,
  type Position,
  type Snapshot,
} from './snapshots.ts';
import { ArchivedError } from './targets/api.ts';

const readsAtOnce = 8;

export interface History extends FileDeps {
  /** Newest first, and then the abandoned ones. Their manifests list no packs. */
  readonly snapshots: readonly PlacedSnapshot[];
  /** The snapshots that are archived, or have lost both the manifest and the catalog. */
  readonly unread: readonly SnapshotRef[];
  /** The packs that an index or a manifest refers to. */
  packsOf(generation: Generation): PackId[];
}

export const positionOf = ({ epochNumber, meta }: BackupHeader): Position => ({
  epochNumber,
  index: meta.index,
});

/** A manifest with the fields that follow from the catalog. The others are empty. */
export function manifestOf(
  id: SnapshotId,
  facts: ListFacts,
  only: readonly string[] | null,
): Manifest {
  const { header, names, pins, s3KeysLeftOut } = facts;
  return {
    id,
    createdAt: header.createdAt,
    node: header.node.name,
    position: positionOf(header),
    only: only && [...only],
    names,
    pins,
    sentBytes: 0,
    linearizable: header.linearizable,
    ...(header.pinsetLack !== undefined && { pinsetLack: header.pinsetLack }),
    pinsMissing: [],
    pinsExcused: [],
    keysLeftOut: [...facts.keysLeftOut],
    s3KeysLeftOut,
    packs: [],
  };
}

/** A list that is shorter than the catalog shows that the snapshot was limited. */
async function remakeManifest(deps: FileDeps, ref: SnapshotRef): Promise<Manifest> {
  const { id } = ref.manifest;
  const whole = await remakeList(deps, ref, null);
  const names: string[] = [];
  let pins = 0;
  try {
    for await (const entry of storedList(deps.repository, ref))
      if (entry.type === 'name') names.push(entry.name);
      else pins += Number(!isPackPin(entry));
  } catch (thrown) {
    noteLoss(ref, 'list', thrown);
    return manifestOf(id, whole, null);
  }
  if (names.length === whole.names && pins === whole.pins) return manifestOf(id, whole, null);
  return manifestOf(id, await remakeList(deps, ref, names), names);
}

function nullIfArchived(thrown: unknown): null {
  if (thrown instanceof ArchivedError) return null;
  throw thrown;
}

export async function readManifest(deps: FileDeps, ref: SnapshotRef): Promise<Manifest | null> {
  const schema = manifestSchema.refine(({ id }) => id === ref.manifest.id, 'It has another id');
  try {
    return await readEncryptedJson(deps.repository, pathOf(ref, 'manifest'), schema);
  } catch (thrown) {
    noteLoss(ref, 'manifest', thrown);
    return remakeManifest(deps, ref).catch(nullIfLost);
  }
}

const positionInCatalog = (repository: Repository, ref: SnapshotRef): Promise<Position | null> =>
  headerOf(readPart(repository, ref, 'catalog'), pathOf(ref, 'catalog'))
    .then(positionOf, (thrown: unknown) => noteLoss(ref, 'catalog', thrown))
    .catch(nullIfArchived);

interface Found extends Placed {
  readonly snapshot: Snapshot;
}

export const isMarkedAbandoned = ({
  generation: { files, paths },
  manifest,
}: SnapshotRef): boolean => files.has(paths.abandoned(manifest.id));

async function writtenOf(deps: FileDeps, snapshot: Snapshot): Promise<Written> {
  const { number, files, paths } = snapshot.generation;
  const listed = (await readManifest(deps, snapshot).catch(nullIfArchived))?.packs ?? [];
  const packs = listed.filter((id) => files.has(paths.pack(id)) && !files.has(paths.mark(id)));
  return { generation: number, packs };
}

/** Releases up to 0.6 leave no mark. Then both the dates and the target's growth must show it. */
async function abandonedAmong(deps: FileDeps, found: readonly Found[]): Promise<Set<Found>> {
  const abandoned = new Set(found.filter(({ snapshot }) => isMarkedAbandoned(snapshot)));
  const rest = found.filter((one) => !abandoned.has(one)).sort((a, b) => (a.id < b.id ? -1 : 1));
  await forEachParallel(rest, readsAtOnce, async (one) => {
    const rival = rivalOf(one, rest);
    if (rival === undefined) return;
    const later = await writtenOf(deps, rival.snapshot);
    if (isWrittenAfter(later, await writtenOf(deps, one.snapshot))) abandoned.add(one);
  });
  return abandoned;
}

/** `found` is in the order of the ids. One whose position is lost stays behind its neighbour. */
function newestFirst(found: readonly Found[], isAbandoned: boolean): PlacedSnapshot[] {
  let last: Position = { epochNumber: 0, index: 0 };
  const placed = found.map(({ snapshot, position }) => {
    last = position ?? last;
    return { snapshot: { ...snapshot, position, isAbandoned }, ...last };
  });
  placed.sort(comparePositions);
  return placed.map(({ snapshot }) => snapshot).reverse();
}

export async function readHistory(repository: Repository, folder: string): Promise<History> {
  const { generations } = repository;
  const refs = generations.flatMap((generation) =>
    generation.snapshots.map((id): SnapshotRef => ({ generation, manifest: { id } })),
  );
  const packs = new Map(generations.map((one) => [one, new Set(one.indexed)]));
  const found = new Map<SnapshotRef, Found>();
  await forEachParallel(refs, readsAtOnce, async (ref) => {
    const { generation } = ref;
    const manifest = await readManifest({ repository, folder }, ref).catch(nullIfArchived);
    if (manifest === null) return;
    for (const pack of manifest.packs.splice(0)) packs.get(generation)?.add(pack);
    const position = manifest.position ?? (await positionInCatalog(repository, ref));
    const { id, linearizable } = manifest;
    found.set(ref, { snapshot: { generation, manifest }, id, position, linearizable });
  });
  const all = refs.flatMap((ref) => found.get(ref) ?? []);
  const abandoned = await abandonedAmong({ repository, folder }, all);
  const placed = (isAbandoned: boolean): PlacedSnapshot[] =>
    newestFirst(
      all.filter((one) => abandoned.has(one) === isAbandoned),
      isAbandoned,
    );
  return {
    repository,
    folder,
    snapshots: [...placed(false), ...placed(true)],
    unread: refs.filter((ref) => !found.has(ref)),
    packsOf: (generation) => [...(packs.get(generation) ?? [])],
  };
}

/** The unread snapshots that may be newer than all others. Only their ids can tell. */
export const unreadNewer = ({ snapshots, unread }: History): SnapshotId[] =>
  unread
    .filter((ref) => !isMarkedAbandoned(ref))
    .map(({ manifest }) => manifest.id)
    .filter((id) => id > (snapshots[0]?.manifest.id ?? ''));
