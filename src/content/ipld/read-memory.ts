/**
 * The memory that all reads of one thread share for what they can do without: blocks that are read
 * ahead, and the bookkeeping of very large DAGs. A read that gets none goes on block by block.
 */
import { AgentError } from '#base/error.ts';

const sharedBytesMax = 32 * 1024 * 1024;
/** The size assumed for a block that is read ahead, since its parent's claim may be wrong. */
export const aheadBlockBytes = 1024 * 1024;
/** This many reads may each keep a whole block for a client. An agent has up to three crowds. */
const uncrowdedMax = 64;

export interface ReadShare {
  /** Sets this read's use. Returns false, and changes nothing, if the others leave too little. */
  resize(bytes: number): boolean;
  /** Counts this read among those of large blocks, and returns whether there are too many. */
  joinCrowd(): boolean;
  /** Gives everything back. The share then stays empty. */
  close(): void;
}

export interface ReadMemory {
  share(): ReadShare;
}

export function createReadMemory(bytesMax = sharedBytesMax): ReadMemory {
  let usedBytes = 0;
  let crowd = 0;
  return {
    share: () => {
      let ownBytes = 0;
      let isClosed = false;
      let isInCrowd = false;
      const resize = (bytes: number): boolean => {
        if (bytes > ownBytes && (isClosed || usedBytes + bytes - ownBytes > bytesMax)) return false;
        usedBytes += bytes - ownBytes;
        ownBytes = bytes;
        return true;
      };
      return {
        resize,
        joinCrowd: () => {
          if (!isInCrowd && !isClosed) crowd += 1;
          isInCrowd = true;
          return crowd > uncrowdedMax;
        },
        close: () => {
          if (isInCrowd && !isClosed) crowd -= 1;
          isClosed = true;
          resize(0);
        },
      };
    },
  };
}

/** Sets a use that the read cannot do without. Throws `too-large` or `overloaded`. */
export function mustResize(share: ReadShare, bytes: number): void {
  if (share.resize(bytes)) return;
  if (bytes > sharedBytesMax)
    throw new AgentError('too-large', 'the blocks on one path of the DAG have too many links');
  throw new AgentError('overloaded', 'other reads use the memory that this DAG needs; try later');
}
