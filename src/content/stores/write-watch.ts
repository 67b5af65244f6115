/**
 * Notices a store that fails every write, as on a disk that has become read-only. Small blocks,
 * large blocks and syncs take different ways to the disk, so a success of one kind does not excuse
 * the failures of another.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError, type ErrorCode } from '#base/error.ts';
import type { BlockFiles } from './embedded/block-files.ts';
import { rowBytesMax } from './embedded/block-rows.ts';
import { storeError } from './store-error.ts';

const failuresMin = 3;
/** A copy that fails is tried again within this time. Without a new failure, nothing is known. */
const lastsMs: Ms = 360_000;
/** With less, a full disk is an incident of its own. With more, it lacks inodes or quota. */
const roomBytesMin = 64 * 1024 * 1024;
/** These errors come from load or from a stop. */
const passing: readonly ErrorCode[] = ['timeout', 'overloaded', 'stopped'];

/** The failure of one block's write for a reason that other writes do not share. */
export class PostponedWrite extends AgentError {}

type Kind = 'small' | 'large' | 'sync';

export interface WriteWatch {
  /** The same files, with their writes watched. */
  readonly files: BlockFiles;
  /** The last error, while all writes of one kind fail; otherwise null. */
  failure(): string | null;
  /** Forgets the failures, because their cause is known or gone. */
  reset(): void;
}

export function watchWrites(
  files: BlockFiles,
  { monoMs, diskFree }: { readonly monoMs: () => Ms; readonly diskFree: () => number },
): WriteWatch {
  const failing = new Map<Kind, { count: number; atMs: Ms; message: string; isFull: boolean }>();

  async function watched(kind: Kind, work: Promise<void>): Promise<void> {
    const before = failing.get(kind);
    try {
      await work;
      failing.delete(kind);
    } catch (thrown) {
      if (thrown instanceof PostponedWrite) throw thrown;
      const { code, message } = storeError(thrown);
      // Writes that were under way together count as one attempt.
      const last = failing.get(kind);
      const count = last === undefined ? 1 : last.count + Number(last === before);
      const isFull = code === 'disk-full';
      if (!passing.includes(code)) failing.set(kind, { count, atMs: monoMs(), message, isFull });
      throw thrown;
    }
  }

  const writing: Pick<BlockFiles, 'write' | 'sync'> = {
    write: (key, bytes) =>
      watched(bytes.length > rowBytesMax ? 'large' : 'small', files.write(key, bytes)),
    sync: () => watched('sync', files.sync()),
  };

  return {
    files: Object.assign(Object.create(files) as BlockFiles, writing),
    failure: () => {
      for (const [kind, { count, atMs, message, isFull }] of failing) {
        if (monoMs() - atMs > lastsMs || (isFull && diskFree() < roomBytesMin))
          failing.delete(kind);
        else if (count >= failuresMin) return message;
      }
      return null;
    },
    reset: () => failing.clear(),
  };
}
