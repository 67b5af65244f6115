/**
 * The blocks of all generations. A block that is lost in one place is read from another,
 * and its pack no longer counts as intact.
 */
import { present } from '../base/assert.ts';
import { blockKey, matchesKey } from '../content/formats/cid-text.ts';
import { cidOfWalkKey, type WalkKey } from '../content/formats/dag-walk.ts';
import { type BlockIndex, type Place, withBlockIndex } from './block-index.ts';
import { notePackFaults } from './damage.ts';
import type { History } from './history.ts';
import type { Generation, PackId } from './layout.ts';
import { blockKinds } from './pack-index.ts';
import { createBackupPackReader, type PackReader } from './pack-reader.ts';
import type { Workspace } from './workspace.ts';

/** A block from the place that had it, or null with the place that was asked for. */
type Read = [Place, Uint8Array | null];

export interface StoredBlocks {
  /** Those of the newest generation first, and within one those in intact packs. */
  placesOf(key: WalkKey): Place[];
  isIntact(pack: PackId): boolean;
  generationOf(pack: PackId): Generation;
  /** Whether the indexes vouch for the block and all below it. */
  isVouched(key: WalkKey): boolean;
  /** Whether a run has ever written all of it. */
  wasWhole(key: WalkKey): boolean;
  /** `places` are in one pack, in the order of their offsets. */
  read(places: readonly Place[]): AsyncGenerator<Read>;
  /** Counts the packs that passed for intact until they were read. */
  surprises(): number;
  blockBytesIn(generation: Generation): number;
}

interface Home {
  readonly index: BlockIndex;
  readonly reader: PackReader;
}

function createStoredBlocks(
  indexes: readonly BlockIndex[],
  homes: ReadonlyMap<PackId, Home>,
): StoredBlocks {
  const homeOf = (pack: PackId): Home => present(homes.get(pack), 'the generation of a pack');
  let surprises = 0;

  const placesOf = (key: WalkKey): Place[] =>
    indexes.flatMap((index) => index.placesOf(key)).filter(({ pack }) => homes.has(pack));

  function noteDamage(index: BlockIndex, id: PackId): void {
    const { faults, paths } = index.generation;
    if (!faults.has(id)) faults.set(id, `${paths.pack(id)} is damaged`);
    if (!index.isIntact(id)) return;
    surprises += 1;
    index.judge();
  }

  async function* readPack(places: readonly Place[]): AsyncGenerator<Read> {
    const id = places[0]?.pack;
    if (id === undefined) return;
    const { index, reader } = homeOf(id);
    const file = { id, bytes: index.factsOf(id)?.bytes ?? 0 };
    for await (const [place, bytes] of reader.read(file, places)) {
      // A pack may be marked for a block that was wrong before it was encrypted.
      const isRight =
        bytes !== null &&
        (index.isIntact(id) || (await matchesKey(blockKey(cidOfWalkKey(place.key)), bytes)));
      if (!isRight) noteDamage(index, id);
      yield [place, isRight ? bytes : null];
    }
  }

  async function readElsewhere(lost: Place): Promise<Read> {
    for (const place of placesOf(lost.key).filter(({ pack }) => pack !== lost.pack)) {
      const [found] = await Array.fromAsync(readPack([place]));
      if (found?.[1]) return found;
    }
    return [lost, null];
  }

  return {
    placesOf,
    isIntact: (pack) => homeOf(pack).index.isIntact(pack),
    generationOf: (pack) => homeOf(pack).index.generation,
    isVouched: (key) => indexes.some((index) => index.wholePlacesOf(key).length > 0),
    wasWhole: (key) =>
      indexes.some((index) => index.placesOf(key).some(({ kind }) => kind !== blockKinds.partial)),
    async *read(places) {
      for await (const found of readPack(places))
        yield found[1] === null ? await readElsewhere(found[0]) : found;
    },
    surprises: () => surprises,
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
  const homes = new Map<PackId, Home>();

  function openNext(): Promise<T> {
    const generation = left.pop();
    if (generation === undefined) return work(createStoredBlocks(indexes, homes));
    return withBlockIndex(repository, generation, workspace, async (index) => {
      const reader = createBackupPackReader(repository, generation);
      notePackFaults(history, index);
      for (const id of history.packsOf(generation)) {
        const bytes = generation.files.get(generation.paths.pack(id));
        if (bytes === undefined) continue;
        homes.set(id, { index, reader });
        // A pack whose index is lost still has its blocks.
        if (index.factsOf(id) === undefined) index.add(id, await reader.scan({ id, bytes }));
      }
      indexes.push(index);
      return openNext();
    });
  }
  return openNext();
}
