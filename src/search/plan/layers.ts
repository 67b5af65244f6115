/**
 * The rules of layers. A layer has the results of the paths in which a version of a name differs
 * from its base. All other results are those of the base, which may be a layer itself.
 */
import type { CidText } from '../../base/brand.ts';
import type { PackedRow } from './packs.ts';
import { cidIn, type Values } from './rows.ts';

export type Layer = Values['layer'];

/** The paths of a layer are one row, which must fit into a log entry. */
export const layerCharactersMax = 200_000;
export const layerDepthMax = 32;
/** A version with fewer files is indexed whole in a moment. */
export const baseFilesMin = 100;

export const fitsInLayer = (paths: readonly string[]): boolean =>
  paths.reduce((sum, path) => sum + path.length + 3, 0) <= layerCharactersMax;

export interface Below {
  /** The indexed version that the new one was compared with. */
  readonly cid: CidText;
  /** Its own layer, then that of its base, and so on. */
  readonly layers: readonly Layer[];
  /** The files of the version at the bottom, which is indexed whole. */
  readonly files: number;
}

/**
 * The layer for these changed paths, or null if the version should be indexed whole. It takes over
 * the layers below it that are no larger. So of n changes, each is indexed about log n times, and
 * about log n layers lie on each other.
 */
export function planLayer(changed: readonly string[], below: Below): Layer | null {
  let layer: Layer = { base: below.cid, paths: [...new Set(changed)] };
  let merged = 0;
  for (const { base, paths } of below.layers) {
    const both = [...new Set([...layer.paths, ...paths])];
    if (paths.length > layer.paths.length || !fitsInLayer(both)) break;
    layer = { base, paths: both };
    merged += 1;
  }
  const stack = [layer, ...below.layers.slice(merged)];
  const replaced = stack.reduce((sum, { paths }) => sum + paths.length, 0);
  const isSmall = 2 * replaced <= below.files && fitsInLayer(layer.paths);
  return isSmall && stack.length <= layerDepthMax ? layer : null;
}

/** The path of the entry that a derived row was made from. */
export function pathOf({ key, value }: PackedRow): string {
  if (typeof value.path === 'string') return value.path;
  const node = value.type === 'contains' ? value.to : value.from;
  return String(node).slice(cidIn(key).length + 1);
}
