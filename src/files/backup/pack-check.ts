/** Reads a pack and its index back. */
import { randomInt } from 'node:crypto';
import { plural } from '#base/words.ts';
import type { Generation, PackId } from './layout.ts';
import { type IndexEntry, readIndex } from './pack-index.ts';
import { createBackupPackReader } from './pack-reader.ts';
import { isLoss, type Repository } from './repository.ts';

export interface PackCheck {
  /** Called with each block that decrypts. Return false to count it as damaged. */
  readonly accepts?: (entry: IndexEntry, bytes: Uint8Array) => Promise<boolean>;
  /** Limits the check to the blocks that begin in a random range of this size. */
  readonly sampleBytes?: number;
}

/** The range wraps around at the pack's end, so every block is equally likely. */
function sampleOf(entries: readonly IndexEntry[], bytes: number): IndexEntry[] {
  const end = (entries.at(-1)?.offset ?? 0) + 1;
  const start = randomInt(end);
  return entries.filter(({ offset }) => (offset - start + end) % end < bytes);
}

/** Says what is wrong with the pack, or returns null. */
export async function checkPack(
  repository: Repository,
  generation: Generation,
  id: PackId,
  { accepts = async () => true, sampleBytes = Infinity }: PackCheck,
): Promise<string | null> {
  const path = generation.paths.pack(id);
  const listedBytes = generation.files.get(path);
  if (listedBytes === undefined) return `${path} is missing`;
  const reader = createBackupPackReader(repository, generation);
  const problems: string[] = [];
  const { bytes, entries } = await readIndex(repository, generation, id).catch(
    (thrown: unknown) => {
      if (!isLoss(thrown)) throw thrown;
      problems.push(thrown.message);
      return reader.scan({ id, bytes: listedBytes });
    },
  );
  if (listedBytes !== bytes) problems.push(`${path} has ${listedBytes} bytes instead of ${bytes}`);
  const sample = sampleOf(entries, sampleBytes);
  let lost = 0;
  for await (const [entry, block] of reader.read({ id, bytes }, sample))
    if (block === null || !(await accepts(entry, block))) lost += 1;
  if (lost > 0) problems.push(`${path} is damaged in ${lost} of ${plural(sample.length, 'block')}`);
  return problems.join('; ') || null;
}
