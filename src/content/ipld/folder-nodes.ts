/**
 * Reads all entries of a folder in a compact form, and keeps its decoded blocks for a while. An
 * edit changes a few of a large folder's blocks, so only those are read for the next listing.
 */
import { LRUCache } from 'lru-cache';
import { AgentError } from '#base/error.ts';
import { type Keyed, nameKeyOf } from '#base/name-order.ts';
import type { BlockLoader } from './car-file.ts';
import { dagPbCode, rawCode } from './cid-text.ts';
import { cidOfWalkKey, type WalkKey, walkKey } from './dag-walk.ts';
import { sizeOf } from './file-bytes.ts';
import { badShard, bucketDigitsOf, childrenOf, isSharded, sourceOf } from './folder-entries.ts';
import type { Pace } from './pace.ts';
import { loadEntry } from './resolve-path.ts';
import {
  usualFolderLinks,
  usualShardLinks,
  type WrittenLink,
  walkKeyOfWritten,
} from './usual-links.ts';

/** An entry takes about 200 bytes. */
export const folderEntriesMax = 250_000;
const charactersMax = 64 * folderEntriesMax;
/** A folder has fewer shards than entries. */
const keptLinksMax = 2 * folderEntriesMax;
/** A long name counts as one more link for every so many characters. */
const charactersPerLink = 64;
/** A folder of a million entries has about 70,000. */
const shardsMax = 500_000;
const loadsAtOnce = 32;
const peeksAtOnce = 256;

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

export interface NodeSource {
  readonly load: BlockLoader;
  /** Returns the blocks that are at hand, verified. That costs far less than loading them. */
  peek?(keys: readonly WalkKey[]): (Uint8Array | null)[];
}

export interface NodeReader {
  /** Yields the nodes in order, and loads several at a time. */
  nodesOf(keys: readonly WalkKey[]): AsyncGenerator<FolderNode[]>;
  /** The same, and faster, for the inner shards of a folder. */
  shardsOf(keys: readonly WalkKey[]): AsyncGenerator<FolderNode[]>;
  /** Forgets a node that an edit has replaced, and returns it if it was kept. */
  takeKept(key: WalkKey): FolderNode | undefined;
  /** The entries of a folder of any size, shard by shard. */
  pagesOf(folder: FolderNode): AsyncGenerator<readonly CompactEntry[]>;
  /** In no fixed order. Throws `too-large`. */
  entriesOf(folder: FolderNode): Promise<CompactEntry[]>;
}

const none: readonly never[] = [];

type Link = Omit<WrittenLink, 'bytes'> & { readonly bytes: number | undefined };

const rawHead = String.fromCharCode(1, rawCode);

const compact = ({ name, cid, bytes }: Link): CompactEntry => ({
  name,
  key: nameKeyOf(name),
  cid: walkKeyOfWritten(cid),
  linkBytes: bytes,
  isSized: cid.startsWith(rawHead) && Boolean(bytes),
});

function folderOf(children: Link[], shards: WalkKey[] | null): FolderNode {
  return {
    fileBytes: null,
    entries: children.map(compact),
    shards: shards?.length ? shards : none,
    isShard: shards !== null,
    characters: children.reduce((sum, { name }) => sum + name.length, 0),
  };
}

function shardOf(links: readonly Link[], bucketDigits: number): FolderNode {
  const children: Link[] = [];
  const shards: WalkKey[] = [];
  // A link to an inner shard is named by its bucket alone.
  for (const { name, cid, bytes } of links) {
    if (name.length > bucketDigits) children.push({ name: name.slice(bucketDigits), cid, bytes });
    else shards.push(walkKeyOfWritten(cid));
  }
  return folderOf(children, shards);
}

function decodeUsualShard(block: Uint8Array | null | undefined): FolderNode | null {
  const links = block && usualShardLinks(block);
  return links ? shardOf(links, 2) : null;
}

export function createNodeReader(kept: KeptNodes, source: NodeSource, pace: Pace): NodeReader {
  const { load, peek } = source;

  async function readAny(key: WalkKey): Promise<FolderNode> {
    const cid = cidOfWalkKey(key);
    const block = cid.code === dagPbCode ? await load(cid) : null;
    const usual = block && usualFolderLinks(block);
    if (usual !== null) return folderOf(usual, null);
    const entry = await loadEntry(cid, async (one) => (one.equals(cid) && block) || load(one));
    if (entry.type !== 'directory') return { ...folderOf([], null), fileBytes: sizeOf(entry) };
    if (!isSharded(entry)) {
      const children = await Array.fromAsync(childrenOf(entry, sourceOf(load)));
      return folderOf(
        children.map((child) => ({ ...child, cid: walkKey(child.cid) })),
        null,
      );
    }
    const { fanout } = entry.unixfs;
    if (fanout === undefined) throw badShard(cid, 'no fanout');
    const links = entry.node.Links.map(({ Name: name = '', Hash, Tsize: bytes }) => {
      return { name, cid: walkKey(Hash), bytes };
    });
    return shardOf(links, bucketDigitsOf(fanout));
  }

  const readShard = async (key: WalkKey): Promise<FolderNode> =>
    decodeUsualShard(await load(cidOfWalkKey(key))) ?? readAny(key);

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

  async function* shardsOf(keys: readonly WalkKey[]): AsyncGenerator<FolderNode[]> {
    for (let at = 0; at < keys.length; at += peeksAtOnce) {
      const group = keys.slice(at, at + peeksAtOnce);
      const missing = group.filter((key) => !kept.has(key));
      const blocks = peek?.(missing) ?? [];
      missing.forEach((key, i) => {
        const shard = decodeUsualShard(blocks[i]);
        if (shard !== null) kept.set(key, shard);
      });
      const nodes = group.map((key) => kept.get(key));
      if (nodes.every((node) => node !== undefined)) yield nodes;
      else yield* nodesOf(group, readShard);
      await pace();
    }
  }

  async function* pagesOf(folder: FolderNode): AsyncGenerator<readonly CompactEntry[]> {
    yield folder.entries;
    const seen = new Set<WalkKey>();
    for (let level = folder.shards; level.length > 0;) {
      const below: WalkKey[] = [];
      let at = 0;
      for await (const nodes of shardsOf(level)) {
        for (const node of nodes) {
          const key = level[at] as WalkKey;
          at += 1;
          if (!node.isShard) throw badShard(cidOfWalkKey(key), 'no fanout');
          if (seen.has(key)) throw badShard(cidOfWalkKey(key), 'it occurs twice');
          seen.add(key);
          for (const shard of node.shards) below.push(shard);
          if (seen.size + below.length > shardsMax)
            throw new AgentError('too-large', `a folder has more than ${shardsMax} shards`);
        }
        yield nodes.flatMap(({ entries }) => entries);
      }
      level = below;
    }
  }

  async function entriesOf(folder: FolderNode): Promise<CompactEntry[]> {
    const entries: CompactEntry[] = [];
    let characters = 0;
    for await (const page of pagesOf(folder)) {
      for (const entry of page) {
        entries.push(entry);
        characters += entry.name.length;
      }
      if (entries.length > folderEntriesMax || characters > charactersMax)
        throw new AgentError(
          'too-large',
          `a folder is sorted up to ${folderEntriesMax} entries and ${charactersMax} ` +
            'characters of names; list this one without `sort`',
        );
    }
    return entries;
  }

  function takeKept(key: WalkKey): FolderNode | undefined {
    const node = kept.get(key);
    kept.delete(key);
    return node;
  }

  return { nodesOf, shardsOf, takeKept, pagesOf, entriesOf };
}
