/**
 * Reads the entries of a UnixFS directory with their exact names. The exporter takes a backslash
 * before a slash for an escape, and the dag-pb decoder drops U+FEFF from the start of a name.
 */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { exporter, type UnixFSEntry, walkPath } from 'ipfs-unixfs-exporter';
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { type WalkKey, walkKey } from './dag-walk.ts';
import { mendSizes } from './malformed/malformed-sizes.ts';

export type Source = Parameters<typeof exporter>[1];
export type Directory = Extract<UnixFSEntry, { type: 'directory' }>;

export interface Child {
  readonly name: string;
  readonly cid: CID;
  /** Bytes of its DAG, as the folder claims. */
  readonly bytes: number | undefined;
}

/**
 * Lets the exporter read blocks from `load`. It may bring CIDs of its own library version. Every
 * UnixFS node is decoded through here, so this is where malformed sizes are mended.
 */
export function sourceOf(load: (cid: CID) => Promise<Uint8Array>): Source {
  const source = {
    async *get(given: CID): AsyncGenerator<Uint8Array> {
      const cid = CID.decode(given.bytes);
      yield await mendSizes(cid, await load(cid), load);
    },
  };
  return source as unknown as Source;
}

/** In a sharded directory each name follows a prefix, so none starts with U+FEFF. */
export const isSharded = ({ unixfs }: Directory): boolean =>
  unixfs.type === 'hamt-sharded-directory';

/** The length of a link's bucket prefix, which is the whole name of a link to an inner shard. */
export const bucketDigitsOf = (fanout: bigint): number => (fanout - 1n).toString(16).length;

export function badShard(cid: CID, why?: string): AgentError {
  const text = `block ${cid} is not a valid shard of a folder`;
  return new AgentError('bad-request', why === undefined ? text : `${text}: ${why}`);
}

const nameTag = 0x12;

/** The links of a block, with names that `nameOf` makes of the bytes after each link's CID. */
export function linksIn(
  block: Buffer,
  { node }: Directory,
  nameOf: (bytes: Buffer) => string,
): Child[] {
  const hasMark = block.includes('\ufeff');
  const isExact = !hasMark && !node.Links.some(({ Name }) => Name?.includes('\ufffd'));
  let at = 0;
  return node.Links.map(({ Hash: cid, Name: name = '', Tsize: bytes }) => {
    if (isExact) return { name, cid, bytes };
    at = block.indexOf(cid.bytes, at) + cid.bytes.length;
    if (block[at] !== nameTag) return { name, cid, bytes };
    const [length, lengthBytes] = varint.decode(block, at + 1);
    at += 1 + lengthBytes + length;
    return { name: nameOf(block.subarray(at - length, at)), cid, bytes };
  });
}

async function flatChildren(directory: Directory, source: Source): Promise<Child[]> {
  const block = await buffer(Readable.from(source.get(directory.cid)));
  return linksIn(block, directory, (name) => name.toString('utf8'));
}

/** A hash of 64 bits, with at least one bit for each level. */
const shardDepthMax = 64;
const shardsMax = 1_000_000;
const shardsAhead = 8;

/**
 * The entries of a sharded directory. No valid one has the same shard twice, and the exporter would
 * read such a shard again for every path to it.
 */
async function* shardedChildren(
  shard: UnixFSEntry,
  source: Source,
  seen: Set<WalkKey>,
  depth: number,
  onLink?: () => void,
): AsyncGenerator<Child> {
  const refuse = (why: string): AgentError => badShard(shard.cid, why);
  if (shard.type !== 'directory' || shard.unixfs.fanout === undefined) throw refuse('no fanout');
  if (seen.has(walkKey(shard.cid))) throw refuse('it occurs twice');
  if (depth > shardDepthMax) throw refuse(`it is more than ${shardDepthMax} levels deep`);
  if (seen.add(walkKey(shard.cid)).size > shardsMax)
    throw new AgentError('too-large', `a folder has more than ${shardsMax} shards`);
  const length = bucketDigitsOf(shard.unixfs.fanout);
  const inner = shard.node.Links.filter(({ Name = '' }) => Name.length <= length).reverse();
  const loading: Promise<UnixFSEntry>[] = [];
  for (const { Hash: cid, Name = '', Tsize: bytes } of shard.node.Links) {
    onLink?.();
    if (Name.length > length) {
      yield { name: Name.slice(length), cid, bytes };
      continue;
    }
    for (const { Hash } of inner.splice(loading.length - shardsAhead).reverse()) {
      const next = exporter(Hash, source);
      next.catch(() => undefined); // thrown at its turn
      loading.push(next);
    }
    yield* shardedChildren(await present(loading.shift(), 'a shard'), source, seen, depth + 1);
  }
}

export async function* childrenOf(directory: Directory, source: Source): AsyncIterable<Child> {
  yield* isSharded(directory)
    ? shardedChildren(directory, source, new Set(), 0)
    : await flatChildren(directory, source);
}

type Link = Directory['node']['Links'][number];

const withLinks = (folder: Directory, Links: Link[]): Directory => ({
  ...folder,
  node: { ...folder.node, Links },
});

/**
 * The entries after the first `offset`. `starts` holds how many entries precede each link of a
 * sharded folder's root, as far as earlier calls got. Earlier shards are not read again.
 */
export async function* childrenAfter(
  directory: Directory,
  source: Source,
  offset: number,
  starts: number[],
): AsyncIterable<Child> {
  if (!isSharded(directory)) {
    yield* (await flatChildren(directory, source)).slice(offset);
    return;
  }
  let link = Math.max(
    0,
    starts.findLastIndex((start) => start <= offset),
  );
  let passed = starts[link] ?? 0;
  const rest = withLinks(directory, directory.node.Links.slice(link));
  const onLink = (): void => {
    starts[link] = passed;
    link += 1;
  };
  for await (const child of shardedChildren(rest, source, new Set(), 0, onLink)) {
    passed += 1;
    if (passed > offset) yield child;
  }
}

/** One version of a folder or shard, in a comparison of two. */
export interface Side {
  readonly folder: Directory;
  readonly source: Source;
  /** Takes each entry that the other version may lack. */
  readonly onChild: (child: Child) => void;
}

const isAlike = (a: Directory, b: Directory): boolean =>
  isSharded(a) && isSharded(b) && a.unixfs.fanout === b.unixfs.fanout;

/** Reads the entries of two versions of a folder, apart from the shards that both have. */
export async function readApart(first: Side, second: Side): Promise<void> {
  const seenFirst = new Set<WalkKey>();
  const seenSecond = new Set<WalkKey>();

  async function readLinks(side: Side, links: Link[], seen: Set<WalkKey>, depth: number) {
    const shard = withLinks(side.folder, links);
    for await (const child of shardedChildren(shard, side.source, seen, depth)) side.onChild(child);
  }

  async function below(side: Side, { Hash }: Link): Promise<Side> {
    const folder = await exporter(Hash, side.source);
    if (folder.type === 'directory' && isAlike(folder, side.folder)) return { ...side, folder };
    throw badShard(Hash);
  }

  async function readShards(a: Side, b: Side, depth: number): Promise<void> {
    const length = bucketDigitsOf(a.folder.unixfs.fanout ?? 1n);
    const unpaired = new Map(b.folder.node.Links.map((link) => [link.Name, link]));
    const own: Link[] = [];
    const pairs: [Link, Link][] = [];
    for (const link of a.folder.node.Links) {
      const other = unpaired.get(link.Name);
      const isSame = other?.Hash.equals(link.Hash) === true;
      const isPair = other !== undefined && (link.Name ?? '').length <= length;
      if (isSame || isPair) unpaired.delete(link.Name);
      else own.push(link);
      if (isPair && !isSame) pairs.push([link, other]);
    }
    await readLinks(a, own, seenFirst, depth);
    await readLinks(b, [...unpaired.values()], seenSecond, depth);
    for (let at = 0; at < pairs.length; at += shardsAhead) {
      const group = pairs.slice(at, at + shardsAhead);
      const loading = group.map(([x, y]) => Promise.all([below(a, x), below(b, y)]));
      for (const [x, y] of await Promise.all(loading)) await readShards(x, y, depth + 1);
    }
  }

  if (isAlike(first.folder, second.folder)) return readShards(first, second, 0);
  for (const { folder, source, onChild } of [first, second])
    for await (const child of childrenOf(folder, source)) onChild(child);
}

/** Returns undefined if no entry has exactly this name. */
export async function childOf(
  directory: Directory,
  name: string,
  source: Source,
): Promise<CID | undefined> {
  if (!isSharded(directory))
    return (await flatChildren(directory, source)).find((each) => each.name === name)?.cid;
  let found: CID | undefined;
  try {
    for await (const step of walkPath(`${directory.cid}/${name}`, source))
      found = CID.decode(step.cid.bytes);
  } catch (thrown) {
    if (thrown instanceof Error && thrown.name === 'NotFoundError') return undefined;
    throw thrown;
  }
  return found;
}
