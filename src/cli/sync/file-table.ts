/**
 * Tells whether a listed file is one that was hashed before. The hashes are rows of a fixed size,
 * because parsing an object for each file would take longer than listing the folder.
 */
import { assert } from '#base/assert.ts';
import type { WalkKey } from '#content/ipld/dag-walk.ts';
import type { TreeItem } from '../local-tree.ts';

/** File times advance in ticks of up to 2 s, and a second write in one tick may not change them. */
const tickMsMax = 2000;

/** A row has the five numbers of a stamp, the size, and a CIDv1 with SHA-256. */
const numberBytes = 8;
const sizeAt = 5 * numberBytes;
const keyAt = sizeAt + numberBytes;
const rowBytes = keyAt + 36;

/** A file or folder as its parent links to it. `size` is that of all its blocks. */
export interface HashedNode {
  readonly key: WalkKey;
  readonly size: number;
}

export interface HashedFile extends HashedNode {
  /** What `secretIn` says of its content. */
  readonly secret: string | null;
}

export interface FileTable {
  /** The path of each row after a NUL, which also protects a byte order mark in the first. */
  readonly paths: string;
  readonly rows: Uint8Array;
  readonly secrets: readonly (readonly [row: number, secret: string])[];
}

const stampNumbersOf = ({ bytes, version, attributes }: TreeItem): number[] => [
  bytes,
  version?.inode ?? -1,
  version?.mtimeMs ?? -1,
  version?.ctimeMs ?? -1,
  attributes === undefined ? -1 : (attributes.mode ?? -2),
];

/**
 * Changes whenever a file's CID does. It lacks the time of a folder, which also changes with files
 * that are left out or never rest.
 */
export const stampOf = (item: TreeItem): string => `${stampNumbersOf(item).join(' ')} ${item.path}`;

/** Whether a write after `listedMs` is certain to change the stamp. */
export const isSettled = ({ version }: TreeItem, listedMs: number): boolean =>
  version !== undefined && version.ctimeMs < listedMs - tickMsMax;

const viewOf = ({ buffer, byteOffset, length }: Uint8Array): DataView =>
  new DataView(buffer, byteOffset, length);

export function fileTableOf(files: readonly (readonly [TreeItem, HashedFile])[]): FileTable {
  const rows = Buffer.alloc(files.length * rowBytes);
  const view = viewOf(rows);
  const paths: string[] = [''];
  const secrets: [number, string][] = [];
  files.forEach(([item, { key, size, secret }], row) => {
    assert(key.length === rowBytes - keyAt, 'a hashed file has a CID with SHA-256');
    const at = row * rowBytes;
    stampNumbersOf(item).forEach((value, i) => {
      view.setFloat64(at + i * numberBytes, value);
    });
    view.setFloat64(at + sizeAt, size);
    rows.write(key, at + keyAt, 'latin1');
    paths.push(item.path);
    if (secret !== null) secrets.push([row, secret]);
  });
  return { paths: paths.join('\0'), rows, secrets };
}

/** Returns a function that finds a file's hash, if its path and its stamp are unchanged. */
export function finderIn(table: FileTable): (item: TreeItem) => HashedFile | undefined {
  const view = viewOf(table.rows);
  const rows = Buffer.from(view.buffer, view.byteOffset, view.byteLength);
  const secrets = new Map(table.secrets);
  const paths = table.paths.split('\0').slice(1);
  let rowByPath: Map<string, number> | undefined;
  let next = 0;

  /** Files are listed in the same order each time, so the map is needed only if some differ. */
  function rowOf(path: string): number | undefined {
    if (paths[next] === path) return next;
    rowByPath ??= new Map(paths.map((one, row) => [one, row]));
    return rowByPath.get(path);
  }

  return (item) => {
    const row = rowOf(item.path);
    if (row === undefined) return undefined;
    next = row + 1;
    const at = row * rowBytes;
    if (stampNumbersOf(item).some((value, i) => view.getFloat64(at + i * numberBytes) !== value))
      return undefined;
    const key = rows.toString('latin1', at + keyAt, at + rowBytes);
    return { key, size: view.getFloat64(at + sizeAt), secret: secrets.get(row) ?? null };
  };
}
