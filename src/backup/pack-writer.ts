/**
 * Gathers blocks into packs, and writes each pack and then its index. One pack fills while two are
 * sent, and their buffers are used again. A pack is a CARv1 in an age file. Its nodes follow all of
 * its leaves, so that a restore can follow the links without reading the leaves.
 */
import { CID } from 'multiformats/cid';
import { carHeader, sectionHead } from '../content/formats/car-file.ts';
import type { WalkKey } from '../content/formats/dag-walk.ts';
import { blockBytesMax } from '../content/stores/block-source.ts';
import { createEncryptor, type Encryptor } from './age.ts';
import { type BlockIndex, blobOf, type Place } from './block-index.ts';
import { type Generation, newPackId, type PackId } from './layout.ts';
import { type BlockKind, blockKinds, type IndexEntry, writeIndex } from './pack-index.ts';
import type { Repository } from './repository.ts';

export const packBytesDefault = 64 * 1024 * 1024;
const packBlocksMax = 50_000;
const sendingMax = 2;

/** Some readers refuse a CAR without roots, so it names the empty identity CID. */
export const packHeader = carHeader([CID.parse('bafkqaaa')]);

/** Where a block is, with all that is below it. */
export type WholePlace = Pick<Place, 'pack' | 'kind'>;

export interface NewBlock {
  readonly key: WalkKey;
  readonly bytes: Uint8Array;
  readonly kind: BlockKind;
  /** Where its children are. */
  readonly below: Iterable<WholePlace>;
}

export interface PackWriter {
  /** Also knows the blocks that are not sent yet. */
  wholeAt(key: WalkKey): WholePlace | null;
  /** Calls must not overlap. Throws the failure of an earlier pack. */
  add(block: NewBlock): Promise<WholePlace>;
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
  /** With the nodes. */
  plainBytes: number;
}

type Block = Omit<NewBlock, 'below'>;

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
  const unsent = new Map<WalkKey, WholePlace>();
  const spares: Buffer[] = [];
  const sending: Promise<void>[] = [];
  const sent = { blocks: 0, bytes: 0 };
  let open: OpenPack | null = null;

  async function begin(): Promise<OpenPack> {
    const buffer = spares.pop() ?? Buffer.allocUnsafeSlow(packBytes + blockBytesMax + 64 * 1024);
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

  async function send(pack: OpenPack): Promise<void> {
    const { id, buffer, entries } = pack;
    for (const node of pack.nodes.splice(0)) write(pack, node);
    pack.encryptor.end();
    const bytes = pack.sealedBytes();
    await repository.target.put(paths.pack(id), () => [buffer.subarray(0, bytes)]);
    spares.push(buffer);
    const listed = { bytes, leavesIn: [...pack.leavesIn], nodesIn: [...pack.nodesIn], entries };
    const indexBytes = await writeIndex(repository, generation, id, listed);
    files.set(paths.pack(id), bytes).set(paths.index(id), indexBytes);
    index.add(id, listed);
    for (const { key } of entries) unsent.delete(key);
    sent.blocks += entries.length;
    sent.bytes += bytes + indexBytes;
  }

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

  async function add({ key, bytes, kind, below }: NewBlock): Promise<WholePlace> {
    open ??= await begin();
    const pack = open;
    if (kind === blockKinds.leaf) write(pack, { key, bytes, kind });
    // A view would keep the whole buffer of the response.
    else pack.nodes.push({ key, bytes: new Uint8Array(bytes), kind });
    pack.plainBytes += sectionHead(blobOf(key), bytes.length).length + bytes.length;
    for (const child of below)
      if (child.pack !== pack.id)
        (child.kind === blockKinds.leaf ? pack.leavesIn : pack.nodesIn).add(child.pack);
    const place = { pack: pack.id, kind };
    if (kind !== blockKinds.partial) unsent.set(key, place);
    if (pack.plainBytes >= packBytes || pack.entries.length + pack.nodes.length >= packBlocksMax)
      await close(sendingMax);
    return place;
  }

  return {
    wholeAt: (key) => unsent.get(key) ?? index.wholeAt(key),
    add,
    flush: () => close(0),
    settled: () => Promise.allSettled(sending),
    sent,
  };
}
