/**
 * Answers the wants of one connection. Blocks are read as the socket takes them, so a slow or
 * stalled peer keeps only a few of them in memory.
 */
import type { CID } from 'multiformats/cid';
import { type BlockKey, blockKey } from '../../ipld/cid-text.ts';
import type { ServedBlocks } from '../transport.ts';
import { type FrameWriter, limitedBacklogBytes } from './frame-writer.ts';
import { encodeEntries, type FramedBlock, frameTypes, protocolError, wantKinds } from './frames.ts';

/** Limits on what is read and not yet written to the socket. */
const readingBytesMax = 2 * 1024 * 1024;
const readingMax = 64;
/** No further block is read while this much waits to be sent. */
const backlogBytesMax = 1024 * 1024;
/** Limit on the blocks that one peer waits for. Our own nodes request far fewer at once. */
const owedMax = 4096;

export interface BlockFeed {
  /** Throws if the peer asks for too much. */
  take(wants: Iterable<FramedBlock>): void;
  /** The socket can take more. */
  resume(): void;
  /** Whether the peer waits for no block. */
  isIdle(): boolean;
}

export function createBlockFeed(store: ServedBlocks, writer: FrameWriter): BlockFeed {
  const owed = new Map<BlockKey, { readonly cid: CID; readonly bytes: number }>();
  let reading = 0;
  let readingBytes = 0;

  async function send(key: BlockKey, cid: CID, bytes: number): Promise<void> {
    reading += 1;
    readingBytes += bytes;
    // If the block was collected or is damaged, the peer tries another provider.
    const data = await store.get(key).catch(() => null);
    reading -= 1;
    readingBytes -= bytes;
    const entry = encodeEntries([{ code: 0, cid }]);
    if (data === null) writer.write(frameTypes.presences, [entry]);
    else writer.write(frameTypes.block, [entry, data]);
    resume();
  }

  function isFull(): boolean {
    if (writer.isLimited()) return readingBytes + writer.backlog() >= limitedBacklogBytes;
    return readingBytes >= readingBytesMax || writer.backlog() >= backlogBytesMax;
  }

  function resume(): void {
    for (const [key, { cid, bytes }] of owed) {
      if (isFull() || reading >= readingMax) return;
      owed.delete(key);
      void send(key, cid, bytes);
    }
  }

  function take(wants: Iterable<FramedBlock>): void {
    const presences: FramedBlock[] = [];
    for (const { code, cid } of wants) {
      const kind = wantKinds[code];
      const key = blockKey(cid);
      if (kind === 'cancel') owed.delete(key);
      if (kind !== 'have' && kind !== 'block') continue;
      const bytes = store.bytesOf(key);
      if (kind === 'block' && bytes !== null) owed.set(key, { cid, bytes });
      else presences.push({ code: Number(bytes !== null), cid });
      if (owed.size > owedMax) throw protocolError(`it waits for more than ${owedMax} blocks`);
    }
    if (presences.length > 0) writer.write(frameTypes.presences, [encodeEntries(presences)]);
    resume();
  }

  return { take, resume, isIdle: () => owed.size + reading === 0 };
}
