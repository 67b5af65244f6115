/** The file that records how far the process of this node's service has listed the shared pins. */
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { checkedJson, readStoredJson } from '#base/system/stored-file.ts';
import type { ListedMark } from '#replication/adoption/removal-rules.ts';

const markSchema = z.object({
  process: z.string(),
  epoch: z.string(),
  index: z.int().min(0),
  exceptions: z.array(z.string()),
  /** Required, because a changed byte could turn a forgotten pin into an unpinned one. */
  crc32: z.number(),
});

export interface MarkFile {
  /** A damaged mark counts as none. Without evidence, no pin is removed. */
  read(): ListedMark | null;
  write(mark: ListedMark): Promise<void>;
}

export function openMarkFile(dataFolder: string): MarkFile {
  const path = join(dataFolder, 'daemons', 'listed-pins.json');
  return {
    read: () => {
      try {
        const stored = readStoredJson(path, markSchema);
        if (stored === null) return null;
        const { process, epoch, index, exceptions } = stored;
        return { process, epoch, index, exceptions: new Set(exceptions) };
      } catch (thrown) {
        if (thrown instanceof AgentError && thrown.code === 'damaged') return null;
        throw thrown;
      }
    },
    write: async (mark) => {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await writeDurably(path, checkedJson({ ...mark, exceptions: [...mark.exceptions] }));
    },
  };
}
