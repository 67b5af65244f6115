/**
 * Reads DAGs from a generation. It first follows the links level by level, to learn which blocks
 * are needed, and then reads each pack once from its start to its end.
 */
import type { CID } from 'multiformats/cid';
import { AgentError } from '../base/error.ts';
import type { Block, BlockLoader } from '../content/formats/car-file.ts';
import { inlineBytes } from '../content/formats/cid-text.ts';
import { linksOf } from '../content/formats/dag.ts';
import { cidOfWalkKey, keyOfLink, type WalkKey, walkKey } from '../content/formats/dag-walk.ts';
import { type BlockIndex, blobOf, keyOfBlob, type Place, withBlockIndex } from './block-index.ts';
import type { PackId } from './layout.ts';
import type { BlockKind } from './pack-index.ts';
import { createBackupPackReader } from './pack-reader.ts';
import type { Repository } from './repository.ts';
import type { Snapshot } from './snapshots.ts';
import type { Workspace } from './workspace.ts';

const packsAtOnce = 8;

const schema = `
  CREATE TEMP TABLE wanted (
    key BLOB PRIMARY KEY, pack TEXT, offset INTEGER, length INTEGER, kind INTEGER, level INTEGER
  ) WITHOUT ROWID;
  CREATE INDEX temp.wanted_by_pack ON wanted (pack, offset);
  CREATE INDEX temp.wanted_nodes ON wanted (level, pack, offset) WHERE kind > 0`;

/** The blocks of some roots. It lasts until the next selection is made. */
export interface Selection {
  readonly bytes: number;
  /** False once a block has turned out to be lost. */
  isWhole(): boolean;
  /** Each block once, without those that are lost. */
  blocks(onProgress: (bytes: number) => void): AsyncGenerator<Block>;
}

export interface StoredDags {
  has(cid: CID): boolean;
  /** Throws `damaged`. */
  readonly load: BlockLoader;
  select(roots: readonly CID[]): Promise<Selection>;
  /** The snapshot's packs that are missing, or were found damaged so far. */
  problems(): string[];
}

function createStoredDags(
  repository: Repository,
  { generation, manifest }: Snapshot,
  index: BlockIndex,
): StoredDags {
  const { db } = index;
  db.exec(schema);
  const insert = db.prepare('INSERT OR IGNORE INTO wanted VALUES (?, ?, ?, ?, ?, ?)');
  const allPacks = db.prepare('SELECT DISTINCT pack FROM wanted');
  const allOfPack = db.prepare('SELECT * FROM wanted WHERE pack = ? ORDER BY offset');
  const nodePacks = db.prepare('SELECT DISTINCT pack FROM wanted WHERE kind > 0 AND level = ?');
  const nodesOfPack = db.prepare(
    'SELECT * FROM wanted WHERE kind > 0 AND level = ? AND pack = ? ORDER BY offset',
  );
  const reader = createBackupPackReader(repository, generation);
  const { files, paths } = generation;
  const damaged = new Set(manifest.packs.filter((pack) => !files.has(paths.pack(pack))));

  const placeOf = (row: Record<string, unknown>): Place => ({
    key: keyOfBlob(row.key),
    pack: String(row.pack),
    offset: Number(row.offset),
    length: Number(row.length),
    kind: Number(row.kind) as BlockKind,
  });

  const placesOf = (key: WalkKey): Place[] =>
    index.placesOf(key).filter(({ pack }) => files.has(paths.pack(pack)));

  async function* readPack(
    id: PackId,
    places: readonly Place[],
  ): AsyncGenerator<[Place, Uint8Array | null]> {
    for await (const found of reader.read({ id, bytes: index.factsOf(id)?.bytes ?? 0 }, places)) {
      if (found[1] === null) damaged.add(id);
      yield found;
    }
  }

  async function readAny(places: readonly Place[]): Promise<Uint8Array | null> {
    for (const place of places) {
      const [[, bytes] = []] = await Array.fromAsync(readPack(place.pack, [place]));
      if (bytes) return bytes;
    }
    return null;
  }

  const readElsewhere = ({ key, pack }: Place): Promise<Uint8Array | null> =>
    readAny(placesOf(key).filter((other) => other.pack !== pack));

  async function select(roots: readonly CID[]): Promise<Selection> {
    db.exec('DELETE FROM wanted');
    let isWhole = true;
    let bytes = 0;

    function want(key: WalkKey, level: number): void {
      const [place] = placesOf(key);
      if (place === undefined) isWhole = false;
      else if (
        insert.run(blobOf(key), place.pack, place.offset, place.length, place.kind, level).changes
      )
        bytes += place.length;
    }

    async function* blocksOf(
      pack: PackId,
      rows: Record<string, unknown>[],
    ): AsyncGenerator<[WalkKey, Uint8Array]> {
      for await (const [place, found] of readPack(pack, rows.map(placeOf))) {
        const block = found ?? (await readElsewhere(place));
        if (block === null) isWhole = false;
        else yield [place.key, block];
      }
    }

    /** Returns false if the level has no nodes. */
    async function follow(level: number): Promise<boolean> {
      const packs = nodePacks.all(level).map(({ pack }) => String(pack));
      const left = packs.values();
      const lanes = Array.from({ length: packsAtOnce }, async () => {
        for (const pack of left)
          for await (const [key, block] of blocksOf(pack, nodesOfPack.all(level, pack)))
            for (const link of linksOf(cidOfWalkKey(key), block)) want(keyOfLink(link), level + 1);
      });
      await Promise.allSettled(lanes);
      await Promise.all(lanes);
      return packs.length > 0;
    }

    async function* blocks(onProgress: (bytes: number) => void): AsyncGenerator<Block> {
      for (const { pack } of allPacks.all())
        for await (const [key, block] of blocksOf(String(pack), allOfPack.all(String(pack)))) {
          onProgress(block.length);
          yield { cid: cidOfWalkKey(key), bytes: block };
        }
    }

    db.exec('BEGIN');
    try {
      for (const root of roots) want(walkKey(root), 0);
      for (let level = 0; await follow(level); ) level += 1;
    } finally {
      if (db.isTransaction) db.exec('COMMIT');
    }
    return { bytes, isWhole: () => isWhole, blocks };
  }

  return {
    has: (cid) => index.placesOf(walkKey(cid)).length > 0,
    async load(cid) {
      const bytes = inlineBytes(cid) ?? (await readAny(placesOf(walkKey(cid))));
      if (bytes !== null) return bytes;
      throw new AgentError('damaged', `block ${cid} is lost in ${repository.target.shown}`);
    },
    select,
    problems: () =>
      [...damaged]
        .map(paths.pack)
        .map((path) => `${path} is ${files.has(path) ? 'damaged' : 'missing'}`),
  };
}

export function withStoredDags<T>(
  repository: Repository,
  snapshot: Snapshot,
  workspace: Workspace,
  work: (dags: StoredDags) => Promise<T>,
): Promise<T> {
  const { generation, manifest } = snapshot;
  return withBlockIndex(
    repository,
    generation,
    workspace.cacheOf(repository, generation),
    async (index) => {
      const reader = createBackupPackReader(repository, generation);
      // A pack whose index is lost still has its blocks.
      for (const id of manifest.packs) {
        const bytes = generation.files.get(generation.paths.pack(id));
        if (bytes !== undefined && index.factsOf(id) === undefined)
          index.add(id, await reader.scan({ id, bytes }));
      }
      return work(createStoredDags(repository, snapshot, index));
    },
  );
}
