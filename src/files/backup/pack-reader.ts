/**
 * Reads blocks from packs. Each 64 KiB of a pack is authenticated by itself, so a reader fetches
 * only the ranges that it needs, and damage costs only the blocks that it touches.
 */
import { buffer } from 'node:stream/consumers';
import { AgentError } from '#base/error.ts';
import {
  chunkBytes,
  headBytesMax,
  openChunk,
  openHead,
  type Payload,
  sealedChunkBytes,
  sealedChunks,
} from '#base/system/age.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import { sectionHead } from '#content/ipld/car-file.ts';
import { carSections } from '#content/ipld/car-sections.ts';
import { linksOf } from '#content/ipld/dag.ts';
import { walkKey } from '#content/ipld/dag-walk.ts';
import { blockBytesMax } from '#content/stores/block-source.ts';
import type { Generation, PackId } from './layout.ts';
import { blockKinds, type IndexEntry, type PackIndex } from './pack-index.ts';
import { packHeader } from './pack-writer.ts';
import { isLoss, nullIfLost, type Repository, readEncryptedFile } from './repository.ts';

/** Reading over a gap of this size costs less than another request. */
const gapBytesMax = 512 * 1024;

export interface PackFile {
  readonly id: PackId;
  /** The size that it was written with. */
  readonly bytes: number;
}

export interface PackReader {
  /** `entries` are in the order of their offsets. Each is yielded, with null if it is lost. */
  read<Entry extends IndexEntry>(
    pack: PackFile,
    entries: readonly Entry[],
  ): AsyncGenerator<[Entry, Uint8Array | null]>;
  /** Makes an index from the pack itself, as far as that is intact. It marks no node as whole. */
  scan(pack: PackFile): Promise<PackIndex>;
}

const chunkAt = (offset: number): number => Math.floor(offset / chunkBytes);
const endOf = ({ offset, length }: IndexEntry): number => offset + length;

const joined = (parts: Buffer[]): Buffer =>
  (parts.length === 1 && parts[0]) || Buffer.concat(parts);

function* groupsOf<Entry extends IndexEntry>(entries: readonly Entry[]): Generator<Entry[]> {
  let group: Entry[] = [];
  for (const entry of entries) {
    const last = group.at(-1);
    if (last !== undefined && entry.offset - endOf(last) > gapBytesMax) {
      yield group;
      group = [];
    }
    group.push(entry);
  }
  if (group.length > 0) yield group;
}

export function createBackupPackReader(repository: Repository, { paths }: Generation): PackReader {
  const { target, identity } = repository;
  const payloads = new Map<PackId, Promise<Payload | null>>();

  function payloadOf(id: PackId): Promise<Payload | null> {
    const payload =
      payloads.get(id) ??
      buffer(target.get(paths.pack(id), { offset: 0, length: headBytesMax })).then(
        (head) => openHead(identity, head),
        nullIfLost,
      );
    payloads.set(id, payload);
    return payload;
  }

  /** Yields null for a damaged chunk, and ends early if the file does. */
  async function* chunksOf(
    pack: PackFile,
    first: number,
    last: number,
  ): AsyncGenerator<Buffer | null, void> {
    const payload = await payloadOf(pack.id);
    if (payload === null) return;
    const final = Math.ceil((pack.bytes - payload.offset) / sealedChunkBytes) - 1;
    const offset = payload.offset + first * sealedChunkBytes;
    const length = Math.min((last - first + 1) * sealedChunkBytes, pack.bytes - offset);
    let number = first;
    try {
      for await (const sealed of sealedChunks(
        swept(target.get(paths.pack(pack.id), { offset, length })),
      )) {
        yield openChunk(payload.key, { number, isLast: number === final }, sealed);
        number += 1;
      }
    } catch (thrown) {
      if (!isLoss(thrown)) throw thrown;
    }
  }

  async function* readGroup<Entry extends IndexEntry>(
    pack: PackFile,
    group: readonly Entry[],
  ): AsyncGenerator<[Entry, Uint8Array | null]> {
    // An empty block lies in the chunk of its CID, which ends one byte before it.
    const firstOf = ({ offset, length }: IndexEntry): number =>
      chunkAt(length === 0 ? offset - 1 : offset);
    const lastOf = (entry: IndexEntry): number => chunkAt(endOf(entry) - 1);
    const [first] = group;
    if (first === undefined) return;
    const chunks = chunksOf(pack, firstOf(first), lastOf(group.at(-1) ?? first));
    let number = firstOf(first) - 1;
    let chunk: Buffer | null = null;
    try {
      for (const entry of group) {
        const parts: (Buffer | null)[] = [];
        for (let wanted = firstOf(entry); wanted <= lastOf(entry); wanted++) {
          for (; number < wanted; number++) chunk = (await chunks.next()).value ?? null;
          const start = wanted * chunkBytes;
          parts.push(
            chunk?.subarray(Math.max(0, entry.offset - start), endOf(entry) - start) ?? null,
          );
        }
        yield [entry, parts.every((part) => part !== null) ? joined(parts) : null];
      }
      // A response that is read to its end leaves its connection for the next request.
      await chunks.next();
    } finally {
      await chunks.return();
    }
  }

  async function scan({ id, bytes }: PackFile): Promise<PackIndex> {
    const entries: IndexEntry[] = [];
    const tooLarge = (): AgentError => new AgentError('damaged', `${paths.pack(id)} is no pack`);
    let end = packHeader.length;
    try {
      for await (const section of carSections(
        swept(readEncryptedFile(repository, paths.pack(id))),
        blockBytesMax,
        tooLarge,
      )) {
        if ('roots' in section) continue;
        const { length } = section.bytes;
        const offset = end + sectionHead(section.cid.bytes, length).length;
        const isLeaf = linksOf(section.cid, section.bytes).length === 0;
        entries.push({
          key: walkKey(section.cid),
          offset,
          length,
          kind: blockKinds[isLeaf ? 'leaf' : 'partial'],
        });
        end = offset + length;
      }
    } catch (thrown) {
      if (!isLoss(thrown)) throw thrown;
    }
    return { bytes, leavesIn: [], nodesIn: [], isScanned: true, entries };
  }

  return {
    async *read(pack, entries) {
      for (const group of groupsOf(entries)) yield* readGroup(pack, group);
    },
    scan,
  };
}
