/**
 * The rules of layers. A layer has the results of the paths in which a version of a name differs
 * from its base. All other results are those of the base, which may be a layer itself.
 *
 * Stored rows therefore name the version in which a file was read, and the links of an unchanged
 * file are not resolved again when their target is added or removed.
 */
import type { CidText } from '#base/brand.ts';
import type { PackedRow } from './packs.ts';
import { cidIn, type Values } from './rows.ts';

export type Layer = Values['layer'];

/** The paths of a layer are one row, which must fit into a log entry. */
export const layerBytesMax = 600_000;
export const layerDepthMax = 32;
/** Up to this many layers lie on each other before one reads the files of those below it again. */
const unmergedMax = 8;

/** What a path adds to its layer's row. */
export const pathBytes = (path: string): number => Buffer.byteLength(JSON.stringify(path)) + 1;

const fitsInLayer = (paths: readonly string[]): boolean =>
  paths.reduce((sum, path) => sum + pathBytes(path), 0) <= layerBytesMax;

export interface Below {
  /** The indexed version that the new one was compared with. */
  readonly cid: CidText;
  /** The version's own layer, then that of its base, and so on. */
  readonly layers: readonly Layer[];
}

/**
 * The layer for these changed paths, or null if the version must be indexed whole. It takes the
 * place of the layers below it whose paths it has all replaced. On a deep stack it also takes over
 * those that are no larger, so of n changes each is indexed fewer than log n times.
 */
export function planLayer(changed: readonly string[], below: Below): Layer | null {
  const isDeep = below.layers.length >= unmergedMax;
  let layer: Layer = { base: below.cid, paths: [...new Set(changed)] };
  let depth = below.layers.length + 1;
  for (const { base, paths } of below.layers) {
    const both = [...new Set([...layer.paths, ...paths])];
    const isReplaced = both.length === layer.paths.length;
    if (!isReplaced && !(isDeep && paths.length <= layer.paths.length && fitsInLayer(both))) break;
    layer = { base, paths: both };
    depth -= 1;
  }
  return fitsInLayer(layer.paths) && depth <= layerDepthMax ? layer : null;
}

/** The path of the entry that a derived row was made from. */
export function pathOf({ key, value }: PackedRow): string {
  if (typeof value.path === 'string') return value.path;
  const node = value.type === 'contains' ? value.to : value.from;
  return String(node).slice(cidIn(key).length + 1);
}
