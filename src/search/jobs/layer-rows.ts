/** Reads and changes the rows that tie layers to their bases. */
import type { CidText } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { type Layer, layerDepthMax } from '../plan/layers.ts';
import { keyOf, putRow, removeRow } from '../plan/rows.ts';
import { rowsBelow } from './file-rows.ts';
import { packRequest } from './pin-packs.ts';
import type { RowReader } from './row-reader.ts';

export const layerOf = async (reader: RowReader, cid: CidText): Promise<Layer | null> =>
  (await reader.rows('layer', [cid]))[0]?.value ?? null;

/** The layer of a version, then that of its base, and so on. */
export async function layersFrom(reader: RowReader, cid: CidText): Promise<Layer[]> {
  const layers: Layer[] = [];
  while (layers.length <= layerDepthMax) {
    const layer = await layerOf(reader, layers.at(-1)?.base ?? cid);
    if (layer === null) break;
    layers.push(layer);
  }
  return layers;
}

/** The versions that have this one as their base. */
export const layersOn = async (reader: RowReader, base: CidText): Promise<CidText[]> =>
  (await rowsBelow(reader, 'base', `${base}/`)).map(({ key }) => key.split('/')[3] ?? '');

/** The version whose rows hold this path of a pin. */
export async function layerSourceOf(
  reader: RowReader,
  cid: CidText,
  path: string,
): Promise<CidText> {
  let source = cid;
  for (const { base, paths } of await layersFrom(reader, cid)) {
    if (paths.includes(path)) break;
    source = base;
  }
  return source;
}

/**
 * The pin of this CID, or else the nearest pins that show its rows. With `path`, only those that
 * show its rows of that path. The pins in `passed` count as removed.
 */
export async function pinsShowing(
  reader: RowReader,
  cid: CidText,
  path?: string,
  passed?: ReadonlySet<CidText>,
): Promise<PinRecord[]> {
  const found: PinRecord[] = [];
  const sources = new Set([cid]);
  // The loop also visits the sources that it adds.
  for (const source of sources) {
    const [pin] = passed?.has(source) ? [] : await reader.pins([source]);
    if (pin) found.push(pin);
    else
      for (const above of await layersOn(reader, source))
        if (path === undefined || !(await layerOf(reader, above))?.paths.includes(path))
          sources.add(above);
  }
  return found;
}

/** Replaces the layer of a version. Its former base is queued, since it may be needed no more. */
export async function setLayer(
  reader: RowReader,
  cid: CidText,
  layer: Layer | null,
): Promise<SimpleCommand[]> {
  const old = await layerOf(reader, cid);
  const commands: SimpleCommand[] = [];
  if (old !== null && old.base !== layer?.base)
    commands.push(
      removeRow('layer', keyOf('layer', cid)),
      removeRow('base', keyOf('base', `${old.base}/${cid}`)),
      ...(await packRequest(reader, old.base)),
    );
  if (layer !== null)
    commands.push(putRow('layer', cid, layer), putRow('base', `${layer.base}/${cid}`, {}));
  return commands;
}
