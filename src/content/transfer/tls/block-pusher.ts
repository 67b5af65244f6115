/**
 * Sends the blocks of adds on one connection. An add keeps pace with a peer that is about as fast.
 * A slower one is skipped until it has caught up, and fetches the rest later.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { type FrameWriter, limitedBacklogBytes } from './frame-writer.ts';
import { encodeEntries, encodeNumber, frameTypes } from './frames.ts';

const backlogBytesMax = 4 * 1024 * 1024;
/** An add waits this long for the backlog to fall below its limit. */
const patienceMs: Ms = 50;

export interface BlockPusher {
  /** Resolves when the add may cut its next block, at the latest after `patienceMs`. */
  push(add: number, cid: CID, bytes: Uint8Array): Promise<void>;
  /** The backlog has shrunk. */
  onSent(): void;
}

export function createBlockPusher(writer: FrameWriter): BlockPusher {
  let isBehind = false;
  let room: { readonly made: PromiseWithResolvers<void>; readonly timer: NodeJS.Timeout } | null =
    null;

  function endWait(): void {
    clearTimeout(room?.timer);
    room?.made.resolve();
    room = null;
  }

  function giveUp(): void {
    isBehind = true;
    endWait();
  }

  return {
    push: async (add, cid, bytes) => {
      isBehind &&= writer.backlog() > 0;
      if (isBehind) return;
      // The peer would begin to fetch the block while it still waits here.
      if (writer.isLimited() && writer.backlog() + bytes.length > limitedBacklogBytes) return;
      writer.write(frameTypes.push, [encodeNumber(add), encodeEntries([{ code: 0, cid }]), bytes]);
      if (writer.backlog() < backlogBytesMax) return;
      room ??= { made: Promise.withResolvers(), timer: setTimeout(giveUp, patienceMs) };
      await room.made.promise;
    },
    onSent: () => {
      if (writer.backlog() < backlogBytesMax) endWait();
    },
  };
}
