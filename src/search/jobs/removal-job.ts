/**
 * The job of a removed pin. It deletes the pin's derived rows, apart from those that the layers of
 * other versions still show.
 */
import { hash } from 'node:crypto';
import type { CidText } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import { above } from '#base/wire/reserved-keys.ts';
import { decodePack } from '../packs/format.ts';
import type { ReadPack } from '../packs/pack-store.ts';
import { layerDepthMax, pathOf } from '../plan/layers.ts';
import { packIn } from '../plan/packs.ts';
import { begunMarker, idOf, keyOf, putRow, removeRow } from '../plan/rows.ts';
import type { JobLog } from './job-log.ts';
import { layerOf, layersOn, pinsShowing, setLayer } from './layer-rows.ts';
import type { WritePack } from './packing-log.ts';
import { packsOf, removePacks } from './pin-packs.ts';
import type { RowReader } from './row-reader.ts';

export interface RemovalDeps {
  readonly reader: RowReader;
  readonly readPack: ReadPack;
  /** null while no pack can be written. */
  readonly writePack: WritePack | null;
  readonly embeds: boolean;
}

const derivedKinds = ['file', 'text', 'failed', 'textless', 'partial', 'vector', 'edge'] as const;

/** Deletes the rows in the log of the entries from this number on. */
export async function deleteRows(reader: RowReader, log: JobLog, from: number): Promise<void> {
  for (const kind of derivedKinds) {
    const start = from === 0 ? null : above(keyOf(kind, idOf(log.cid, from - 1)));
    const read = (after: string | null) =>
      reader.keys(kind, { below: `${log.cid}/`, after: after ?? start, limit: 1000 });
    for await (const { keys } of pagesOf(read))
      for (const key of keys) await log.add(removeRow(kind, key));
  }
}

/** The paths of a removed version that every version above it has replaced. */
async function hiddenPaths(reader: RowReader, base: CidText, depth = 0): Promise<Set<string>> {
  let hidden: Set<string> | null = null;
  for (const cid of depth > layerDepthMax ? [] : await layersOn(reader, base)) {
    const [marker] = await reader.rows('pin', [cid]);
    const own = (await layerOf(reader, cid))?.paths ?? [];
    const isKept = marker?.value.kept !== undefined;
    const all = [...own, ...(isKept ? await hiddenPaths(reader, cid, depth + 1) : [])];
    hidden = new Set(all.filter((path): boolean => hidden?.has(path) ?? true));
  }
  return hidden ?? new Set();
}

/** Removes the rows of these paths, and returns false if a pack could not be read. */
async function removePaths(
  { reader, readPack }: RemovalDeps,
  log: JobLog,
  paths: ReadonlySet<string>,
  writePack: WritePack,
): Promise<boolean> {
  for (const kind of derivedKinds) {
    const read = (after: string | null) =>
      reader.list(kind, { below: `${log.cid}/`, after, limit: 1000 });
    for await (const { entries } of pagesOf(read))
      for (const row of entries)
        if (paths.has(pathOf(row))) await log.add(removeRow(kind, row.key));
  }
  let isDone = true;
  for (const { key } of await packsOf(reader, log.cid)) {
    const rows = await readPack(packIn(key))
      .then(decodePack)
      .catch(() => null);
    isDone &&= rows !== null;
    const rest = rows?.filter((row) => !paths.has(pathOf(row))) ?? [];
    if (rows === null || rest.length === rows.length) continue;
    await log.commit([
      ...(rest.length === 0 ? [] : [await writePack(rest)]),
      removeRow('pack', key),
    ]);
  }
  await removePacks(reader, log, () => false);
  return isDone;
}

export async function runRemovalJob(deps: RemovalDeps, log: JobLog): Promise<void> {
  const { reader, writePack } = deps;
  const { cid } = log;
  // In this order: a new layer writes the marker of its base, so the commits below would fail.
  const [marker] = await reader.rows('pin', [cid]);
  const isBase = (await layersOn(reader, cid)).length > 0;
  if (!marker || !isBase) {
    const mayBecomeBase = (await packsOf(reader, cid)).length > 0 || (await layerOf(reader, cid));
    if (marker?.value.hasText && mayBecomeBase)
      await log.commit([putRow('pin', cid, begunMarker, marker.version)]);
    await deleteRows(reader, log, 0);
    await removePacks(reader, log, () => true);
    return log.finish(removeRow('pin', keyOf('pin', cid)), ...(await setLayer(reader, cid, null)));
  }
  if (!marker.value.hasText) {
    // The pin was being indexed again, so its rows are incomplete. They go with its last layer.
    const pins = await pinsShowing(reader, cid);
    return log.finish(...pins.map((pin) => putRow('queue', pin.cid, { rebuild: true })));
  }
  const paths = await hiddenPaths(reader, cid);
  const wanted = hash('sha256', JSON.stringify([...paths].sort()), 'base64url');
  let { kept = '' } = marker.value;
  if (kept !== wanted) {
    await log.commit([putRow('pin', cid, { ...marker.value, kept }, marker.version)]);
    if (writePack !== null && (await removePaths(deps, log, paths, writePack))) kept = wanted;
  }
  await log.finish(
    putRow('pin', cid, { ...marker.value, kept }),
    ...(deps.embeds && marker.value.model === null ? [putRow('embed', cid, {})] : []),
  );
}
