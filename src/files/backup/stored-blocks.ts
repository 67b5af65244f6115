/**
 * The blocks of all generations. A block that is lost in one place is read from another,
 * and its pack no longer counts as intact.
 */
import { present } from '#base/assert.ts';
import { blockKey, matchesKey } from '#content/ipld/cid-text.ts';
import { cidOfWalkKey, type WalkKey } from '#content/ipld/dag-walk.ts';
import { type BlockIndex, type BlockLocation, withBlockIndex } from './block-index.ts';
import { notePackFaults } from './damage.ts';
import type { History } from './history.ts';
import type { Generation, PackId } from './layout.ts';
import { blockKinds } from './pack-index.ts';
import { createBackupPackReader, type PackReader } from './pack-reader.ts';
import type { Workspace } from './workspace.ts';

/** A block with the location that it was read from, or null with the requested location. */
type Read = [BlockLocation, Uint8Array | null];

export interface StoredBlocks {
  /** The newest generation comes first. Within a generation, intact packs come first. */
  locationsOf(key: WalkKey): BlockLocation[];
  isIntact(pack: PackId): boolean;
  generationOf(pack: PackId): Generation;
  /** Whether the indexes list the block and its entire subtree in intact packs. */
  isIndexedWhole(key: WalkKey): boolean;
  /** Whether a run has ever written all of it. */
  wasWhole(key: WalkKey): boolean;
  /** `locations` are in one pack, in the order of their offsets. */
  read(locations: readonly BlockLocation[]): AsyncGenerator<Read>;
  /** Counts the packs that seemed intact, but turned out to be damaged when read. */
  damageCount(): number;
  blockBytesIn(generation: Generation): number;
}

interface PackSource {
  readonly index: BlockIndex;
  readonly reader: PackReader;
}

function createStoredBlocks(
  indexes: readonly BlockIndex[],
  sources: ReadonlyMap<PackId, PackSource>,
): StoredBlocks {
  const sourceOf = (pack: PackId): PackSource =>
    present(sources.get(pack), 'the generation of a pack');
  let damageCount = 0;

  const locationsOf = (key: WalkKey): BlockLocation[] =>
    indexes.flatMap((index) => index.locationsOf(key)).filter(({ pack }) => sources.has(pack));

  function noteDamage(index: BlockIndex, id: PackId): void {
    const { faults, paths } = index.generation;
    if (!faults.has(id)) faults.set(id, `${paths.pack(id)} is damaged`);
    if (!index.isIntact(id)) return;
    damageCount += 1;
    index.refresh();
  }

  async function* readPack(locations: readonly BlockLocation[]): AsyncGenerator<Read> {
    const id = locations[0]?.pack;
    if (id === undefined) return;
    const { index, reader } = sourceOf(id);
    const file = { id, bytes: index.factsOf(id)?.bytes ?? 0 };
    for await (const [location, bytes] of reader.read(file, locations)) {
      // A pack may be marked for a block that was wrong before it was encrypted.
      const isRight =
        bytes !== null &&
        (index.isIntact(id) || (await matchesKey(blockKey(cidOfWalkKey(location.key)), bytes)));
      if (!isRight) noteDamage(index, id);
      yield [location, isRight ? bytes : null];
    }
  }

  async function readElsewhere(lost: BlockLocation): Promise<Read> {
    for (const location of locationsOf(lost.key).filter(({ pack }) => pack !== lost.pack)) {
      const [found] = await Array.fromAsync(readPack([location]));
      if (found?.[1]) return found;
    }
    return [lost, null];
  }

  return {
    locationsOf,
    isIntact: (pack) => sourceOf(pack).index.isIntact(pack),
    generationOf: (pack) => sourceOf(pack).index.generation,
    isIndexedWhole: (key) => indexes.some((index) => index.wholeLocationsOf(key).length > 0),
    wasWhole: (key) =>
      indexes.some((index) =>
        index.locationsOf(key).some(({ kind }) => kind !== blockKinds.partial),
      ),
    async *read(locations) {
      for await (const found of readPack(locations))
        yield found[1] === null ? await readElsewhere(found[0]) : found;
    },
    damageCount: () => damageCount,
    blockBytesIn: (generation) =>
      indexes.find((one) => one.generation === generation)?.blockBytes() ?? 0,
  };
}

export function withStoredBlocks<T>(
  history: History,
  workspace: Workspace,
  work: (blocks: StoredBlocks) => Promise<T>,
): Promise<T> {
  const { repository } = history;
  // Nothing may come to rely on a generation without snapshots, since it may be given up.
  const left = repository.generations.filter(({ snapshots }) => snapshots.length > 0);
  const indexes: BlockIndex[] = [];
  const sources = new Map<PackId, PackSource>();

  function openNext(): Promise<T> {
    const generation = left.pop();
    if (generation === undefined) return work(createStoredBlocks(indexes, sources));
    return withBlockIndex(repository, generation, workspace, async (index) => {
      const reader = createBackupPackReader(repository, generation);
      notePackFaults(history, index);
      for (const id of history.packsOf(generation)) {
        const bytes = generation.files.get(generation.paths.pack(id));
        if (bytes === undefined) continue;
        sources.set(id, { index, reader });
        // A pack whose index is lost still has its blocks.
        if (index.factsOf(id) === undefined) index.add(id, await reader.scan({ id, bytes }));
      }
      indexes.push(index);
      return openNext();
    });
  }
  return openNext();
}
