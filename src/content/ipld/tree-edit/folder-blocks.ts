/** Reads and writes the single blocks of UnixFS folders, flat or sharded. */
import { UnixFS } from 'ipfs-unixfs';
import { LRUCache } from 'lru-cache';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { firstNotBefore } from '#base/binary-search.ts';
import { AgentError } from '#base/error.ts';
import type { ObjectInfo } from '#base/wire/files/object-info.ts';
import { type Attributes, attributeFields, attributesOfEntry } from '../attributes.ts';
import type { BlockLoader } from '../car-file.ts';
import { dagPbCode, rawCode } from '../cid-text.ts';
import { cidOfWalkKey, type WalkKey, walkKey } from '../dag-walk.ts';
import { childrenOf, isSharded, linksIn, sourceOf } from '../folder-entries.ts';
import { exactName, isAscii } from '../link-names.ts';
import { encodeInfo, folderInfoOf } from '../objects/info-field.ts';
import { createPace } from '../pace.ts';
import { loadEntry, readError } from '../resolve-path.ts';
import {
  encodeSorted,
  fieldBytes,
  sortedByName,
  usualShardLinks,
  type WrittenLink,
} from '../usual-links.ts';

/** A file or folder as its parent links to it. `size` is that of all its blocks. */
export interface Linked {
  readonly cid: CID;
  readonly size: number;
}

/** A folder keeps its links without CID objects, which take most of the time and memory. */
export const linkTo = (name: string, { cid, size }: Linked): WrittenLink => ({
  name,
  cid: Buffer.from(cid.bytes).toString('latin1'),
  bytes: size,
});

export const targetOfLink = ({ cid, bytes }: WrittenLink): Linked => ({
  cid: cidOfWalkKey(cid),
  size: bytes,
});

export interface FolderBlock {
  readonly isShard: boolean;
  readonly links: readonly WrittenLink[];
  readonly attributes: Attributes;
  /** The metadata that S3 gave the folder. Of its shards, only the top one has it. */
  readonly info?: ObjectInfo | null;
}

const fanout = 256;
const murmurCode = 0x22n;
/** The memory that a decoded link takes. */
const bytesPerLink = 200;

/** Decoded blocks, which the next edit of a large folder will want again. About 15 MB. */
const decoded = new LRUCache<WalkKey, FolderBlock>({
  maxSize: 75_000,
  sizeCalculation: ({ links, info }) =>
    links.length + 1 + (info ? Math.ceil(JSON.stringify(info).length / bytesPerLink) : 0),
});
const idleMs = 10_000;
let idle: NodeJS.Timeout | undefined;

/** The links that were written here. An imported block may have them in any order. */
const sorted = new WeakSet<readonly WrittenLink[]>();

export function linkNamed({ links }: FolderBlock, name: string): WrittenLink | undefined {
  // Only an ASCII name compares alike with all others in JavaScript and by its bytes.
  if (!sorted.has(links) || !isAscii(name)) return links.find((link) => link.name === name);
  const link = links[firstNotBefore(links, (one) => one.name < name)];
  return link?.name === name ? link : undefined;
}

export interface FolderBlocks {
  /** null for a file. A folder that is sharded in another way is read whole, as a flat one. */
  read(cid: CID): Promise<FolderBlock | null>;
  write(block: FolderBlock): Promise<Linked>;
  readonly load: BlockLoader;
  /** The encoded blocks that `write` has made. */
  readonly written: ReadonlyMap<WalkKey, Uint8Array>;
}

/** One bit for each bucket in use, as a big-endian number. */
function bucketBits(links: readonly WrittenLink[]): Uint8Array {
  const bits = new Uint8Array(fanout / 8);
  for (const { name } of links) {
    const bucket = Number.parseInt(name.slice(0, 2), 16);
    const at = bits.length - 1 - (bucket >> 3);
    bits[at] = (bits[at] ?? 0) | (1 << (bucket & 7));
  }
  return bits.subarray(bits.findIndex((byte) => byte !== 0));
}

function dataOf({ isShard, links, attributes, info }: FolderBlock): Uint8Array {
  const shard = {
    type: 'hamt-sharded-directory',
    fanout: BigInt(fanout),
    hashType: murmurCode,
  } as const;
  const node = new UnixFS(isShard ? { ...shard, data: bucketBits(links) } : { type: 'directory' });
  return Buffer.concat([
    node.marshal(),
    attributeFields(attributes),
    ...(info ? encodeInfo(info) : []),
  ]);
}

/** The size of a flat folder without entries. */
export const emptyBytes = (folder: FolderBlock): number =>
  fieldBytes(dataOf({ ...folder, isShard: false }).length);

async function decode(cid: CID, load: BlockLoader): Promise<FolderBlock | null> {
  const block = await load(cid);
  const usual = usualShardLinks(block, exactName);
  if (usual !== null) return { isShard: true, links: usual, attributes: {} };
  const entry = await loadEntry(cid, async (one) => (one.equals(cid) ? block : load(one)));
  if (entry.type !== 'directory') return null;
  const { unixfs } = entry;
  const attributes = attributesOfEntry(entry) ?? {};
  const isShard = unixfs.fanout === BigInt(fanout) && isSharded(entry);
  const isOneBlock = isShard || unixfs.type === 'directory';
  const children = isOneBlock
    ? linksIn(Buffer.from(block.buffer, block.byteOffset, block.length), entry, exactName)
    : await Array.fromAsync(childrenOf(entry, sourceOf(load)));
  if (!isOneBlock && children.some(({ name }) => name.includes('\ufffd'))) {
    const why = 'is sharded in an unusual way, and has a name that is not UTF-8';
    throw new AgentError('bad-request', `the folder ${cid} can't be edited: it ${why}`);
  }
  const links = children.map(({ name, cid, bytes = 0 }) => linkTo(name, { cid, size: bytes }));
  return { isShard, links, attributes, info: folderInfoOf(entry.node.Data) };
}

export function createFolderBlocks(loadStored: BlockLoader): FolderBlocks {
  const written = new Map<WalkKey, Uint8Array>();
  const reads = new Map<WalkKey, Promise<FolderBlock | null>>();
  const load: BlockLoader = async (cid) => written.get(walkKey(cid)) ?? loadStored(cid);
  const pace = createPace();
  idle = idle?.refresh() ?? setTimeout(() => decoded.clear(), idleMs).unref();

  async function readOnce(cid: CID, key: WalkKey): Promise<FolderBlock | null> {
    await pace();
    const block = decoded.get(key) ?? (await decode(cid, load));
    if (block !== null) decoded.set(key, block);
    return block;
  }

  return {
    written,
    load,
    read: async (cid) => {
      if (cid.code !== dagPbCode) return null;
      const key = walkKey(cid);
      const reading = reads.get(key) ?? readOnce(cid, key);
      reads.set(key, reading);
      return reading;
    },
    write: async (block) => {
      await pace();
      const links = sortedByName(block.links);
      const bytes = encodeSorted(links, dataOf(block));
      const cid = CID.createV1(dagPbCode, await sha256.digest(bytes));
      written.set(walkKey(cid), bytes);
      decoded.set(walkKey(cid), { ...block, links });
      sorted.add(links);
      return { cid, size: block.links.reduce((sum, link) => sum + link.bytes, bytes.length) };
    },
  };
}

/** Reads the root block of stored content for its size. Throws unless it is UnixFS. */
export async function linkedOf(cid: CID, load: BlockLoader): Promise<Linked> {
  const block = await load(cid);
  if (cid.code === rawCode) return { cid, size: block.length };
  const entry = await loadEntry(cid, load).catch((thrown: unknown) => {
    throw readError(thrown, `${cid}`);
  });
  if (entry.type !== 'file' && entry.type !== 'directory')
    throw new AgentError('bad-request', `${cid} is neither a file nor a folder`);
  return { cid, size: entry.node.Links.reduce((sum, { Tsize = 0 }) => sum + Tsize, block.length) };
}
