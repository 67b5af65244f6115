/**
 * Why this node can't do a leader's duty now although its store can still be written: the disk is
 * nearly full, its content engine is gone, or the node itself keeps coming and going. A word, or
 * null; the step machine decides what follows. One look that shows trouble is enough, since a lead
 * is only given up when it lasts.
 */
import { diskFreeBytesMin, freeBytesOf } from '../store/disk.ts';

export interface ImpairmentDeps {
  readonly folder: string;
  /** Bytes that may still be written to the folder; for tests. */
  readonly freeBytes?: (folder: string) => Promise<number>;
  readonly contentGone: () => boolean;
  /** The leader says that this node keeps coming and going. */
  readonly flaps: () => boolean;
}

export function createImpairment(deps: ImpairmentDeps): () => Promise<string | null> {
  const freeBytes = deps.freeBytes ?? freeBytesOf;
  return async () => {
    if ((await freeBytes(deps.folder)) < diskFreeBytesMin) return 'disk-full';
    if (deps.contentGone()) return 'content-gone';
    return deps.flaps() ? 'flapping' : null;
  };
}
