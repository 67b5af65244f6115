/** Reads a pack and its index back. A damaged one gets a mark, so that the next run replaces it. */
import { plural } from '../../base/words.ts';
import type { Generation, PackId } from './layout.ts';
import { type IndexEntry, readIndex } from './pack-index.ts';
import { createPackReader } from './pack-reader.ts';
import { isLoss, type Repository } from './repository.ts';

/** Says what is wrong with the pack, or returns null. `accepts` gets each authentic block. */
export async function checkPack(
  repository: Repository,
  generation: Generation,
  id: PackId,
  accepts: (entry: IndexEntry, bytes: Uint8Array) => Promise<boolean> | boolean = () => true,
): Promise<string | null> {
  const path = generation.paths.pack(id);
  const listedBytes = generation.files.get(path);
  if (listedBytes === undefined) return `${path} is missing`;
  const reader = createPackReader(repository, generation);
  const problems: string[] = [];
  const { bytes, entries } = await readIndex(repository, generation, id).catch(
    (thrown: unknown) => {
      if (!isLoss(thrown)) throw thrown;
      problems.push(thrown.message);
      return reader.scan({ id, bytes: listedBytes });
    },
  );
  if (listedBytes !== bytes) problems.push(`${path} has ${listedBytes} bytes instead of ${bytes}`);
  let lost = 0;
  for await (const [entry, block] of reader.read({ id, bytes }, entries))
    if (block === null || !(await accepts(entry, block))) lost += 1;
  if (lost > 0)
    problems.push(`${path} is damaged in ${lost} of ${plural(entries.length, 'block')}`);
  return problems.join('; ') || null;
}

export async function markDamaged(
  { target }: Repository,
  { files, paths }: Generation,
  id: PackId,
): Promise<void> {
  if (files.has(paths.mark(id))) return;
  const text = Buffer.from('damaged\n');
  await target.put(paths.mark(id), () => [text]);
  files.set(paths.mark(id), text.length);
}
