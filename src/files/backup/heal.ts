/**
 * Repairs a target before a run sends new blocks. It writes lost keys and files of snapshots again,
 * and marks lost packs, whose blocks then count as unsent.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { AgentError } from '#base/error.ts';
import { plural } from '#base/words.ts';
import type { BlockIndex } from './block-index.ts';
import {
  lostKeysOf,
  lostKeyText,
  lostPartsOf,
  markFaults,
  notePackFaults,
  noteSnapshotFaults,
} from './damage.ts';
import type { History } from './history.ts';
import type { SnapshotPart } from './layout.ts';
import { checkPack } from './pack-check.ts';
import { isLoss, type Repository, writeJson } from './repository.ts';
import { fetchCatalog, markNameOf, pathOf, remakeList, sendFile } from './snapshot-files.ts';
import type { Snapshot } from './snapshots.ts';
import { ArchivedError } from './targets/api.ts';

/** A run verifies a random range of one in this many existing packs. */
const packsPerSample = 50;
/** Half of the packs may have only spares. */
const samplesMin = 2;
const sampleBytes = 4 * 1024 * 1024;

/** Notes what it finds in the generation, and resolves with warnings. */
export async function checkSample(repository: Repository, index: BlockIndex): Promise<string[]> {
  const { generation } = index;
  const intact = index.intact();
  const packs = intact.filter((id) => !generation.archived.has(generation.paths.pack(id)));
  const samples = Math.max(samplesMin, Math.ceil(packs.length / packsPerSample));
  let archived = intact.length - packs.length;
  for (let left = Math.min(samples, packs.length); left > 0; left--) {
    const [id = ''] = packs.splice(randomInt(packs.length), 1);
    try {
      const problem = await checkPack(repository, generation, id, { sampleBytes });
      if (problem !== null) generation.faults.set(id, problem);
    } catch (thrown) {
      if (!(thrown instanceof ArchivedError)) throw thrown;
      archived += 1;
    }
  }
  if (archived === 0) return [];
  return [
    `the bucket has archived at least ${plural(archived, 'pack')}; ` +
      'those are not checked, and must be thawed before a restore',
  ];
}

async function rewrite(history: History, snapshot: Snapshot, part: SnapshotPart): Promise<unknown> {
  const { repository, folder } = history;
  const { generation, manifest } = snapshot;
  const path = pathOf(snapshot, part);
  const send = (file: string): Promise<number> => sendFile(repository, generation, file, [path]);
  if (part === 'manifest') return writeJson(repository, path, manifest);
  if (part === 'list') return send((await remakeList(history, snapshot, manifest.only)).file);
  const file = join(folder, 'healed.backup');
  await fetchCatalog(repository, snapshot, file);
  return send(file);
}

export interface Healed {
  /**
   * A sentence for each damaged file. Marked packs are left out: an earlier command reported them.
   */
  readonly problems: readonly string[];
  /** The faults of the files that the target did not let it replace. */
  readonly unhealed: readonly string[];
}

export async function heal(history: History, index: BlockIndex): Promise<Healed> {
  const { repository } = history;
  const { faults, files, paths } = index.generation;
  notePackFaults(history, index);
  index.refresh();
  const problems = history
    .packsOf(index.generation)
    .filter((id) => faults.has(id) && !files.has(paths.mark(id)))
    .map((id) => `${faults.get(id)}; what is still pinned of it was sent again`);
  const unhealed: string[] = [];

  /** A file that can't be replaced must not prevent the new snapshot. */
  async function replace(fault: string, writing: Promise<unknown>): Promise<void> {
    try {
      await writing;
      problems.push(`${fault}; it was written again`);
    } catch (thrown) {
      if (!(thrown instanceof AgentError)) throw thrown;
      problems.push(`${fault}; it could not be written again: ${thrown.message}`);
      // A snapshot that has lost its catalog is not unhealed, because the new one replaces it.
      if (!isLoss(thrown)) unhealed.push(fault);
    }
  }

  for (const path of await lostKeysOf(repository))
    await replace(
      lostKeyText(path),
      repository.target.put(path, () => [repository.sealedKey]),
    );
  for (const snapshot of history.snapshots) {
    await noteSnapshotFaults(repository, snapshot, 'suspect');
    for (const part of lostPartsOf(snapshot)) {
      const fault = String(snapshot.generation.faults.get(markNameOf(snapshot, part)));
      await replace(fault, rewrite(history, snapshot, part));
    }
  }
  await markFaults(repository);
  return { problems, unhealed };
}
