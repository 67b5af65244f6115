/**
 * Reads what a node really stores, from the block files of its own store or of its managed kubo.
 * It shares no code with the agent, so that it can judge it.
 */
import { hash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { code as dagPbCode, decode } from '@ipld/dag-pb';
import { base32upper } from 'multiformats/bases/base32';
import { CID } from 'multiformats/cid';

export interface StoredBlocks {
  /** The file of a block, whether it exists or not. */
  pathOf(cid: CID): string;
  /** Whether the file is there and has the right hash. */
  has(cid: CID): boolean;
}

export function storedBlocks(data: string, engine: 'embedded' | 'kubo' = 'embedded'): StoredBlocks {
  /** Files that were found whole, by their identity and time of change. */
  const whole = new Set<string>();

  function pathOf({ multihash }: CID): string {
    const key = base32upper.encode(multihash.bytes);
    if (engine === 'embedded') return join(data, 'content/blocks', key.slice(-2), `${key}.data`);
    return join(data, 'daemons/ipfs/home/blocks', key.slice(-3, -1), `${key.slice(1)}.data`);
  }

  function has(cid: CID): boolean {
    const path = pathOf(cid);
    try {
      const { ino, ctimeMs } = statSync(path);
      const version = `${path} ${ino} ${ctimeMs}`;
      if (whole.has(version)) return true;
      if (!hash('sha256', readFileSync(path), 'buffer').equals(cid.multihash.digest)) return false;
      whole.add(version);
      return true;
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return false;
      throw thrown;
    }
  }

  return { pathOf, has };
}

/** All blocks below a root, read from any of these stores; null if one of them is in none. */
export function blocksOf(root: string, stores: readonly StoredBlocks[]): CID[] | null {
  const found = new Map([[root, CID.parse(root)]]);
  for (const cid of found.values()) {
    const store = stores.find((one) => one.has(cid));
    if (store === undefined) return null;
    if (cid.code !== dagPbCode) continue;
    for (const { Hash } of decode(readFileSync(store.pathOf(cid))).Links)
      found.set(Hash.toString(), CID.parse(Hash.toString()));
  }
  return [...found.values()];
}
