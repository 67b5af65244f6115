/**
 * Gathers blocks into packs, and writes each pack and then its index. One pack fills while two are
 * sent, and their buffers are used again. A pack is a CARv1 in an age file. Its nodes follow all of
 * its leaves, so that a restore can follow the links without reading the leaves. A second pack
 * has a spare of each node, so that a lost file cuts off no leaves in other files.
 */

import { CID } from 'multiformats/cid';
import { createEncryptor, type Encryptor } from '#base/system/age.ts';
import { carHeader, sectionHead } from '#content/ipld/car-file.ts';
import { dagPbCode } from '#content/ipld/cid-text.ts';
import { cidOfWalkKey, type WalkKey } from '#content/ipld/dag-walk.ts';
import { blockBytesMax } from '#content/stores/block-source.ts';
import { type BlockIndex, type BlockLocation, blobOf } from './block-index.ts';
import { type Generation, newPackId, type PackId } from './layout.ts';
import { type BlockKind, blockKinds, type IndexEntry, writeIndex } from './pack-index.ts';
import type { Repository } from './repository.ts';

export const packBytesDefault = 64 * 1024 * 1024;
const packBlocksMax = 50_000;
const sendingMax = 2;
const emptyNodeBytesMax = 32;

/** Some readers refuse a CAR without roots, so it names the empty identity CID. */
export const packHeader = carHeader([CID.parse('bafkqaaa')]);

/** The location of a block whose entire subtree is stored. */
export type SubtreeLocation = Pick<BlockLocation, 'pack' | 'kind'>;

export interface NewBlock {
  readonly key: WalkKey;
  readonly bytes: Uint8Array;
  readonly kind: BlockKind;
  /** Where its children are. */
  readonly below: Iterable<SubtreeLocation>;
}

export interface PackWriter {
  /** Also knows the blocks that are not sent yet. */
  wholeAt(key: WalkKey): SubtreeLocation | null;
  /** Calls must not overlap. Throws the failure of an earlier pack. */
  add(block: NewBlock): Promise<SubtreeLocation>;
  /** Resolves when all blocks are in the target. */
  flush(): Promise<void>;
  /** Resolves when nothing is being sent any more. */
  settled(): Promise<unknown>;
  readonly sent: { readonly blocks: number; readonly bytes: number };
}

interface OpenPack {
  readonly id: PackId;
  readonly buffer: Buffer;
  readonly encryptor: Encryptor;
  readonly sealedBytes: () => number;
  readonly entries: IndexEntry[];
  readonly leavesIn: Set<PackId>;
  readonly nodesIn: Set<PackId>;
  /** The nodes wait for the end of the pack. */
  readonly nodes: Block[];
  writtenBytes: number;
  /** Includes the nodes that are not written yet. */
  plainBytes: number;
}

type Block = Omit<NewBlock, 'below'>;

const bufferFor = (plainBytes: number): Buffer => Buffer.allocUnsafeSlow(plainBytes + 64 * 1024);

/** An empty folder or file has no links, but is treated as a node so that it gets a spare. */
const isStructure = ({ key, bytes, kind }: Block): boolean =>
  kind !== blockKinds.leaf ||
  bytes.length === 0 ||
  (bytes.length <= emptyNodeBytesMax && cidOfWalkKey(key).code === dagPbCode);

function write(pack: OpenPack, { key, bytes, kind }: Block): void {
  const head = sectionHead(blobOf(key), bytes.length);
  pack.encryptor.write(head);
  pack.encryptor.write(bytes);
  pack.entries.push({ key, offset: pack.writtenBytes + head.length, length: bytes.length, kind });
  pack.writtenBytes += head.length + bytes.length;
}

export function createPackWriter(
  repository: Repository,
  generation: Generation,
  index: BlockIndex,
  packBytes = packBytesDefault,
): PackWriter {
  const { paths, files } = generation;
  const unsent = new Map<WalkKey, SubtreeLocation>();
  const freeBuffers: Buffer[] = [];
  const sending: Promise<void>[] = [];
  const sent = { blocks: 0, bytes: 0 };
  let open: OpenPack | null = null;

  async function begin(buffer: Buffer): Promise<OpenPack> {
    let filled = 0;
    const encryptor = await createEncryptor(repository.recipient, (sealed) => {
      buffer.set(sealed, filled);
      filled += sealed.length;
    });
    encryptor.write(packHeader);
    return {
      id: newPackId(),
      buffer,
      encryptor,
      sealedBytes: () => filled,
      entries: [],
      leavesIn: new Set(),
      nodesIn: new Set(),
      nodes: [],
      writtenBytes: packHeader.length,
      plainBytes: packHeader.length,
    };
  }

  async function put(pack: OpenPack): Promise<void> {
    const { id, buffer, entries } = pack;
    pack.encryptor.end();
    const bytes = pack.sealedBytes();
    await repository.target.put(paths.pack(id), () => [buffer.subarray(0, bytes)]);
    const relied = { leavesIn: [...pack.leavesIn], nodesIn: [...pack.nodesIn] };
    const listed = { bytes, ...relied, hasSpares: true, entries };
    const indexBytes = await writeIndex(repository, generation, id, listed);
    files.set(paths.pack(id), bytes).set(paths.index(id), indexBytes);
    index.add(id, listed);
    sent.bytes += bytes + indexBytes;
  }

  /** The pack relies on its spares, so the next run writes both again if they are lost. */
  async function putSpares(pack: OpenPack): Promise<void> {
    const spares = await begin(bufferFor(pack.plainBytes - pack.writtenBytes));
    for (const node of pack.nodes) write(spares, { ...node, kind: blockKinds.partial });
    await put(spares);
    pack.leavesIn.add(spares.id);
  }

  async function send(pack: OpenPack): Promise<void> {
    if (pack.nodes.length > 0) await putSpares(pack);
    for (const node of pack.nodes.splice(0)) write(pack, node);
    await put(pack);
    freeBuffers.push(pack.buffer);
    for (const { key } of pack.entries) unsent.delete(key);
  }

  const needsNoSpare = ({ pack, kind }: BlockLocation): boolean =>
    kind === blockKinds.leaf || index.factsOf(pack)?.hasSpares === true;

  /** Sends the open pack, and waits until at most `leftMax` are being sent. */
  async function close(leftMax: number): Promise<void> {
    while (sending.length >= sendingMax) await sending.shift();
    if (open !== null) {
      const done = send(open);
      done.catch(() => undefined); // thrown at its turn
      sending.push(done);
      open = null;
    }
    while (sending.length > leftMax) await sending.shift();
  }

  async function add({ key, bytes, kind, below }: NewBlock): Promise<SubtreeLocation> {
    open ??= await begin(freeBuffers.pop() ?? bufferFor(packBytes + blockBytesMax));
    const pack = open;
    if (!isStructure({ key, bytes, kind })) write(pack, { key, bytes, kind });
    // A view would keep the whole buffer of the response.
    else pack.nodes.push({ key, bytes: new Uint8Array(bytes), kind });
    pack.plainBytes += sectionHead(blobOf(key), bytes.length).length + bytes.length;
    for (const child of below)
      if (child.pack !== pack.id)
        (child.kind === blockKinds.leaf ? pack.leavesIn : pack.nodesIn).add(child.pack);
    // A node that is written only for its spare is not new.
    if (kind === blockKinds.leaf || index.wholeLocationsOf(key).length === 0) sent.blocks += 1;
    const location = { pack: pack.id, kind };
    if (kind !== blockKinds.partial) unsent.set(key, location);
    if (pack.plainBytes >= packBytes || pack.entries.length + pack.nodes.length >= packBlocksMax)
      await close(sendingMax);
    return location;
  }

  return {
    wholeAt: (key) => unsent.get(key) ?? index.wholeLocationsOf(key).find(needsNoSpare) ?? null,
    add,
    flush: () => close(0),
    settled: () => Promise.allSettled(sending),
    sent,
  };
}
