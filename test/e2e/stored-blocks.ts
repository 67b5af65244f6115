/**
 * Reads and damages what a node really stores: the rows and block files of its own store, or the
 * files of its managed kubo. It shares no code with the agent, so that it can judge it.
 */
import { hash } from 'node:crypto';
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { DatabaseSync, type SQLInputValue } from 'node:sqlite';
import { code as dagPbCode, decode } from '@ipld/dag-pb';
import { base32upper } from 'multiformats/bases/base32';
import { CID } from 'multiformats/cid';
import { testedEngine } from './engine.ts';

/** A CID, or the key under which the embedded store keeps its block. */
type Name = CID | string;

export interface StoredBlocks {
  /** The stored bytes, whole or not; null if there are none. */
  read(block: Name): Buffer | null;
  /** Whether the block is there and has the right hash. */
  has(cid: CID): boolean;
  /** Replaces the bytes of a stored block, in its row or its file. */
  overwrite(block: Name, bytes: Uint8Array | string): void;
  /** Throws if the block is not stored, unless `force` is set. */
  remove(block: Name, options?: { force: boolean }): void;
}

export const keyOf = (block: Name): string =>
  typeof block === 'string' ? block : base32upper.encode(block.multihash.bytes);

export const rowFileIn = (dir: string): string => join(dir, 'blocks/rows/blocks.sqlite');

/** The files that a walk keeps open. Opening one for each block would take most of its time. */
let walked: Map<string, DatabaseSync> | null = null;

/** Runs one statement on the rows. A file that is missing or still being created has none. */
function query(path: string | null, text: string, ...values: SQLInputValue[]) {
  if (path === null || !existsSync(path)) return [];
  try {
    const readOnly = text.startsWith('SELECT');
    const db = walked?.get(path) ?? new DatabaseSync(path, { readOnly, timeout: 10_000 });
    walked?.set(path, db);
    using _single = walked === null ? db : null;
    return db.prepare(text).all(...values);
  } catch (thrown) {
    if (!existsSync(path) || `${thrown}`.includes('no such table')) return [];
    throw thrown;
  }
}

function unlessMissing<T>(read: () => T): T | null {
  try {
    return read();
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw thrown;
  }
}

function blocksIn(rowFile: string | null, pathOf: (key: string) => string): StoredBlocks {
  /** Files that were found whole, by their identity and time of change. */
  const whole = new Set<string>();

  function rowOf(block: Name): Buffer | null {
    const [row] = query(rowFile, 'SELECT data FROM blocks WHERE key = ?', keyOf(block));
    return row === undefined ? null : Buffer.from(row.data as Uint8Array);
  }

  function has(cid: CID): boolean {
    const isWhole = (bytes: Buffer) => hash('sha256', bytes, 'buffer').equals(cid.multihash.digest);
    const row = rowOf(cid);
    if (row !== null) return isWhole(row);
    const path = pathOf(keyOf(cid));
    const found = unlessMissing(() => {
      const { ino, ctimeMs } = statSync(path);
      const version = `${path} ${ino} ${ctimeMs}`;
      if (!whole.has(version) && isWhole(readFileSync(path))) whole.add(version);
      return whole.has(version);
    });
    return found === true;
  }

  return {
    read: (block) => rowOf(block) ?? unlessMissing(() => readFileSync(pathOf(keyOf(block)))),
    has,
    overwrite: (block, bytes) => {
      const update = 'UPDATE blocks SET data = ? WHERE key = ? RETURNING id';
      if (query(rowFile, update, Buffer.from(bytes), keyOf(block)).length === 0)
        writeFileSync(pathOf(keyOf(block)), bytes);
    },
    remove: (block, options) => {
      const rows = query(rowFile, 'DELETE FROM blocks WHERE key = ? RETURNING id', keyOf(block));
      rmSync(pathOf(keyOf(block)), { force: rows.length > 0 || options?.force === true });
    },
  };
}

/** The embedded store in the folder `dir`. */
export function embeddedBlocks(dir: string) {
  const rowKeys = (): string[] =>
    query(rowFileIn(dir), 'SELECT key FROM blocks').map(({ key }) => String(key));
  const fileKeys = (): string[] =>
    globSync(join(dir, 'blocks/*/*.data')).map((path) => basename(path, '.data'));
  const pathOf = (key: string): string => join(dir, 'blocks', key.slice(-2), `${key}.data`);
  const keys = (): string[] => [...new Set([...rowKeys(), ...fileKeys()])].sort();
  const keyOfBytes = (bytes: Uint8Array): string =>
    base32upper.encode(Uint8Array.of(0x12, 32, ...hash('sha256', bytes, 'buffer')));
  /** The keys whose bytes have the right SHA-256. */
  function wholeKeys(): Set<string> {
    const rows = query(rowFileIn(dir), 'SELECT key, data FROM blocks');
    const files = fileKeys().map((key) => ({ key, data: readFileSync(pathOf(key)) }));
    const whole = [...rows, ...files].filter((one) => one.key === keyOfBytes(one.data as Buffer));
    return new Set(whole.map(({ key }) => String(key)));
  }
  return { ...blocksIn(rowFileIn(dir), pathOf), rowKeys, fileKeys, keys, wholeKeys, pathOf };
}

/** The store of the node with the data folder `data`. */
export function storedBlocks(
  data: string,
  engine: typeof testedEngine = testedEngine,
): StoredBlocks {
  if (engine === 'embedded') return embeddedBlocks(join(data, 'content'));
  const folder = join(data, 'daemons/ipfs/home/blocks');
  return blocksIn(null, (key) => join(folder, key.slice(-3, -1), `${key.slice(1)}.data`));
}

/** All blocks below a root, read from any of these stores; null if one of them is in none. */
export function blocksOf(root: string, stores: readonly StoredBlocks[]): CID[] | null {
  walked = new Map();
  try {
    return walk(root, stores);
  } finally {
    for (const db of walked.values()) db.close();
    walked = null;
  }
}

function walk(root: string, stores: readonly StoredBlocks[]): CID[] | null {
  const found = new Map([[root, CID.parse(root)]]);
  for (const cid of found.values()) {
    const store = stores.find((one) => one.has(cid));
    if (store === undefined) return null;
    if (cid.code !== dagPbCode) continue;
    const bytes = store.read(cid);
    if (bytes === null) return null;
    for (const { Hash } of decode(bytes).Links)
      found.set(Hash.toString(), CID.parse(Hash.toString()));
  }
  return [...found.values()];
}
