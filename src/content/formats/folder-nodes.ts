/**
 * Reads all entries of a folder in a compact form, and keeps its decoded blocks for a while. An
 * edit changes a few of a large folder's blocks, so only those are read for the next listing.
 */
import { UnixFS } from 'ipfs-unixfs';
import { LRUCache } from 'lru-cache';
import { AgentError } from '../../base/error.ts';
import { type Keyed, nameKeyOf } from '../../base/name-order.ts';
import type { BlockLoader } from './car-file.ts';
import { rawCode } from './cid-text.ts';
import { pbNodeOf } from './dag.ts';
import { cidOfWalkKey, type WalkKey, walkKey } from './dag-walk.ts';
import { sizeOf } from './file-bytes.ts';
import { type Child, childrenOf, sourceOf } from './folder-entries.ts';
import type { Pace } from './pace.ts';
import { loadEntry } from './resolve-path.ts';

/** An entry takes about 200 bytes. */
export const folderEntriesMax = 250_000;
const charactersMax = 64 * folderEntriesMax;
/** A folder has fewer shards than entries. */
const keptLinksMax = 2 * folderEntriesMax;
/** A long name counts as one more link for every so many characters. */
const charactersPerLink = 64;
const loadsAtOnce = 32;

export interface CompactEntry extends Keyed {
  readonly cid: WalkKey;
  /** Bytes of its DAG, as the folder claims. */
  readonly linkBytes: number | undefined;
  /** Whether it is a raw block, so that `linkBytes` is the size of the file. */
  readonly isSized: boolean;
}

/** A file, a flat folder, or one shard of a sharded one. */
export interface FolderNode {
  /** null for a folder. */
  readonly fileBytes: number | null;
  readonly entries: readonly CompactEntry[];
  readonly shards: readonly WalkKey[];
  readonly isShard: boolean;
  readonly characters: number;
}

export type KeptNodes = LRUCache<WalkKey, FolderNode>;

export const createKeptNodes = (): KeptNodes =>
  new LRUCache({
    maxSize: keptLinksMax,
    sizeCalculation: ({ entries, shards, characters }) =>
      1 + entries.length + shards.length + Math.floor(characters / charactersPerLink),
  });

export interface NodeReader {
  /** Yields the nodes in order, and loads several at a time. */
  nodesOf(keys: readonly WalkKey[]): AsyncGenerator<FolderNode[]>;
  /** In no fixed order. Throws `too-large`. */
  entriesOf(folder: FolderNode): Promise<CompactEntry[]>;
}

const none: readonly never[] = [];

const compact = ({ name, cid, bytes }: Child): CompactEntry => ({
  name,
  key: nameKeyOf(name),
  cid: walkKey(cid),
  linkBytes: bytes,
  isSized: cid.code === rawCode && Boolean(bytes),
});

function folderOf(children: Child[], shards: WalkKey[] | null): FolderNode {
  return {
    fileBytes: null,
    entries: children.map(compact),
    shards: shards?.length ? shards : none,
    isShard: shards !== null,
    characters: children.reduce((sum, { name }) => sum + name.length, 0),
  };
}

const badShard = (key: WalkKey, why: string): AgentError =>
  new AgentError(
    'bad-request',
    `block ${cidOfWalkKey(key)} is not a valid shard of a folder: ${why}`,
  );

function shardOf(links: ReturnType<typeof pbNodeOf>['Links'], fanout: bigint): FolderNode {
  // A link to an inner shard is named by its bucket alone.
  const { length } = (fanout - 1n).toString(16);
  const children: Child[] = [];
  const shards: WalkKey[] = [];
  for (const { Name = '', Hash: cid, Tsize: bytes } of links)
    if (Name.length > length) children.push({ name: Name.slice(length), cid, bytes });
    else shards.push(walkKey(cid));
  return folderOf(children, shards);
}

export function createNodeReader(kept: KeptNodes, load: BlockLoader, pace: Pace): NodeReader {
  async function readAny(key: WalkKey): Promise<FolderNode> {
    const entry = await loadEntry(cidOfWalkKey(key), load);
    if (entry.type !== 'directory') return { ...folderOf([], null), fileBytes: sizeOf(entry) };
    const { type, fanout } = entry.unixfs;
    if (type !== 'hamt-sharded-directory')
      return folderOf(await Array.fromAsync(childrenOf(entry, sourceOf(load))), null);
    if (fanout === undefined) throw badShard(key, 'no fanout');
    return shardOf(entry.node.Links, fanout);
  }

  /** There is one for every three entries, and the exporter would take several times as long. */
  async function readShard(key: WalkKey): Promise<FolderNode> {
    const cid = cidOfWalkKey(key);
    const block = await load(cid);
    try {
      const { Data = new Uint8Array(), Links } = pbNodeOf(block);
      const { type, fanout } = UnixFS.unmarshal(Data);
      if (type === 'hamt-sharded-directory' && fanout !== undefined) return shardOf(Links, fanout);
    } catch {
      throw badShard(key, 'it is not UnixFS');
    }
    throw badShard(key, 'no fanout');
  }

  async function* nodesOf(keys: readonly WalkKey[], read = readAny): AsyncGenerator<FolderNode[]> {
    async function readAndKeep(key: WalkKey): Promise<FolderNode> {
      const node = await read(key);
      kept.set(key, node);
      return node;
    }
    for (let at = 0; at < keys.length; at += loadsAtOnce) {
      await pace();
      const group = keys.slice(at, at + loadsAtOnce);
      yield await Promise.all(group.map((key) => kept.get(key) ?? readAndKeep(key)));
    }
  }

  async function entriesOf(folder: FolderNode): Promise<CompactEntry[]> {
    const entries = [...folder.entries];
    const seen = new Set<WalkKey>();
    let { characters, shards: level } = folder;
    while (level.length > 0) {
      const below: WalkKey[] = [];
      let at = 0;
      for await (const nodes of nodesOf(level, readShard))
        for (const node of nodes) {
          const key = level[at] as WalkKey;
          at += 1;
          if (!node.isShard) throw badShard(key, 'no fanout');
          if (seen.has(key)) throw badShard(key, 'it occurs twice');
          seen.add(key);
          for (const entry of node.entries) entries.push(entry);
          for (const shard of node.shards) below.push(shard);
          characters += node.characters;
          const most = Math.max(entries.length, seen.size + below.length);
          if (most > folderEntriesMax || characters > charactersMax)
            throw new AgentError(
              'too-large',
              `a folder is sorted up to ${folderEntriesMax} entries and ${charactersMax} ` +
                'characters of names; list this one without `sort`',
            );
        }
      level = below;
    }
    return entries;
  }

  return { nodesOf, entriesOf };
}
