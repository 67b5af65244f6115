/**
 * Builds the nodes of a UnixFS file in the balanced layout, as kubo does. The importer's own file
 * builder is not used: its protobuf writer (protons-runtime 5 to 8) takes a size of 2^31 to 2^32-1
 * for negative, and leaves four of its five bytes unwritten.
 */
import { encode as encodePb, type PBNode } from '@ipld/dag-pb';
import { fixedSize } from 'ipfs-unixfs-importer/chunker';
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { present } from '#base/assert.ts';
import { type Attributes, attributeFields, withAttributes } from './attributes.ts';
import { checkFileNode, misbuilt } from './built-nodes.ts';
import { dagPbCode, rawCode } from './cid-text.ts';
import type { FileShape } from './import-profile.ts';

/** Stores a block. */
export type PutBlock = (cid: CID, bytes: Uint8Array) => Promise<void>;

/** A stored node. `size` is that of all its blocks, and `bytes` that of its content. */
export interface FileNode {
  readonly cid: CID;
  readonly size: bigint;
  readonly bytes: number;
}

/** The protobuf tags of UnixFS data, and the types that this file writes. */
const tags = { type: 0x08, data: 0x12, fileSize: 0x18, blockSize: 0x20 } as const;
const types = { file: 2, symlink: 4 } as const;

function field(tag: number, value: number): Uint8Array {
  const bytes = new Uint8Array(1 + varint.encodingLength(value));
  bytes[0] = tag;
  return varint.encodeTo(value, bytes, 1);
}

/** The UnixFS data of an inner node whose children hold this many bytes each. */
export function innerData(blockSizes: readonly number[]): Uint8Array {
  const total = blockSizes.reduce((sum, bytes) => sum + bytes, 0);
  const sizes = blockSizes.map((bytes) => field(tags.blockSize, bytes));
  return Buffer.concat([field(tags.type, types.file), field(tags.fileSize, total), ...sizes]);
}

async function storeNode(
  put: PutBlock,
  { cidVersion }: FileShape,
  own: { readonly data: Uint8Array; readonly bytes: number },
  children: readonly FileNode[],
): Promise<FileNode> {
  const node: PBNode = {
    Data: own.data,
    Links: children.map(({ cid, size }) => ({ Hash: cid, Name: '', Tsize: Number(size) })),
  };
  const block = encodePb(node);
  const built: FileNode = {
    cid: CID.create(cidVersion, dagPbCode, await sha256.digest(block)),
    size: children.reduce((sum, { size }) => sum + size, BigInt(block.length)),
    bytes: children.reduce((sum, { bytes }) => sum + bytes, own.bytes),
  };
  await checkFileNode(block, built, children);
  await put(built.cid, block);
  return built;
}

export async function storeLeaf(
  put: PutBlock,
  shape: FileShape,
  chunk: Uint8Array,
): Promise<FileNode> {
  const bytes = chunk.length;
  if (shape.hasRawLeaves) {
    const cid = CID.createV1(rawCode, await sha256.digest(chunk));
    await put(cid, chunk);
    return { cid, size: BigInt(bytes), bytes };
  }
  const content = bytes === 0 ? [] : [field(tags.data, bytes), chunk];
  const fields = [field(tags.type, types.file), ...content, field(tags.fileSize, bytes)];
  return storeNode(put, shape, { data: Buffer.concat(fields), bytes }, []);
}

/**
 * Stores the nodes above a file's leaves, and returns its root. All leaves are at the same depth.
 * It holds at most one node's links for each level.
 */
export async function storeAbove(
  put: PutBlock,
  shape: FileShape,
  leaves: AsyncIterable<FileNode>,
): Promise<FileNode> {
  const levels: FileNode[][] = [];

  async function close(level: number): Promise<void> {
    const children = present(levels[level], 'a level of the file').splice(0);
    const data = innerData(children.map(({ bytes }) => bytes));
    await append(level + 1, await storeNode(put, shape, { data, bytes: 0 }, children));
  }

  async function append(level: number, node: FileNode): Promise<void> {
    const waiting = levels[level] ?? [];
    levels[level] = waiting;
    if (waiting.length === shape.linksMax) await close(level);
    waiting.push(node);
  }

  for await (const leaf of leaves) await append(0, leaf);
  for (let level = 0; ; level++) {
    const waiting = present(levels[level], 'a level of the file');
    if (level === levels.length - 1 && waiting.length === 1) return present(waiting[0], 'the root');
    await close(level);
  }
}

/** Runs `build`, whose last block is its root, and stores that root with the attributes. */
export async function storeWithAttributes<Node extends Pick<FileNode, 'cid' | 'size'>>(
  put: PutBlock,
  attributes: Attributes,
  build: (put: PutBlock) => Promise<Node>,
): Promise<Node> {
  const held: [CID, Uint8Array][] = [];
  const plain = await build(async (cid, bytes) => {
    for (const earlier of held.splice(0, 1, [cid, bytes])) await put(...earlier);
  });
  const [last, bare] = present(held[0], 'the last block');
  if (!last.equals(plain.cid)) throw misbuilt(plain.cid, 'it is not the last block');
  const block = withAttributes(bare, attributes);
  const cid = CID.create(last.version, dagPbCode, await sha256.digest(block));
  await put(cid, block);
  return { ...plain, cid, size: plain.size + BigInt(block.length - bare.length) };
}

/**
 * A block is passed on as soon as it is cut. The store overlaps the writes. As in kubo, a file with
 * attributes has no raw leaves.
 */
export function storeFile(
  put: PutBlock,
  shape: FileShape,
  content: AsyncIterable<Uint8Array>,
  attributes?: Attributes,
): Promise<FileNode> {
  if (attributes !== undefined)
    return storeWithAttributes(put, attributes, (own) =>
      storeFile(own, { ...shape, hasRawLeaves: false }, content),
    );
  async function* leaves(): AsyncGenerator<FileNode> {
    for await (const chunk of fixedSize({ chunkSize: shape.leafBytes })(content))
      yield await storeLeaf(put, shape, chunk);
  }
  return storeAbove(put, shape, leaves());
}

/** The target is not content, so it adds no bytes to an import. A link has no mode. */
export async function storeSymlink(
  put: PutBlock,
  shape: FileShape,
  target: string,
  { mtime }: Attributes = {},
): Promise<FileNode> {
  const text = Buffer.from(target);
  const data = Buffer.concat([
    field(tags.type, types.symlink),
    field(tags.data, text.length),
    text,
    attributeFields({ mtime }),
  ]);
  return { ...(await storeNode(put, shape, { data, bytes: text.length }, [])), bytes: 0 };
}
