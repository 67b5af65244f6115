/** Damages the files of a target, and tells from their bytes alone which blocks are left. */
import { existsSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { chunkBytes, sealedChunkBytes } from '#base/system/age.ts';
import { cidOfWalkKey } from '#content/ipld/dag-walk.ts';
import { type IndexEntry, readIndex } from '#files/backup/pack-index.ts';
import { flipByte } from '../../../e2e/shared/backup-target.ts';
import type { Fake } from './fake-cluster.ts';

const headBytes = 184;

/** `at` is from 0 to 1. */
export const harms = {
  deleted: (file: string) => rmSync(file),
  cut: (file: string, at: number) => truncateSync(file, Math.floor(at * (statSync(file).size - 1))),
  flipped: (file: string, at: number) => flipByte(file, Math.floor(at * (statSync(file).size - 1))),
};

export function watchPacks(fake: Fake) {
  const packs = new Map<string, { written: Buffer; entries: readonly IndexEntry[] }>();
  return {
    /** Call it before any harm to a new pack. */
    async note(): Promise<void> {
      const repository = await fake.open();
      for (const generation of repository.generations)
        for (const id of generation.indexed) {
          const file = join(fake.folder, generation.paths.pack(id));
          if (packs.has(file)) continue;
          const { entries } = await readIndex(repository, generation, id);
          packs.set(file, { written: readFileSync(file), entries });
        }
    },
    /** The CIDs of the blocks whose encrypted chunks are as they were written, in some pack. */
    left(): Set<string> {
      const left = new Set<string>();
      for (const [file, { written, entries }] of packs) {
        const now = existsSync(file) ? readFileSync(file) : Buffer.alloc(0);
        const isSame = (from: number, to: number) =>
          now.subarray(from, to).equals(written.subarray(from, to));
        const startOf = (chunk: number) => headBytes + chunk * sealedChunkBytes;
        for (const { key, offset, length } of isSame(0, headBytes) ? entries : [])
          if (
            isSame(
              startOf(Math.floor(offset / chunkBytes)),
              startOf(Math.ceil((offset + length) / chunkBytes)),
            )
          )
            left.add(`${cidOfWalkKey(key)}`);
      }
      return left;
    },
  };
}
