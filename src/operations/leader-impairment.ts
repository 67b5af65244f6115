/**
 * Finds out why this node is unfit to lead although its store is still writable: the disk is nearly
 * full, the content engine is down, or the node is flapping. It returns a reason code or null, and
 * the consensus core decides what follows. One bad check is enough, because a leader resigns only
 * if the condition lasts.
 */

import { diskFreeBytesMin } from '../store/disk.ts';
import { freeBytesOf } from '../system/disk-space.ts';

export interface ImpairmentDeps {
  readonly folder: string;
  /** Bytes that may still be written to the folder; for tests. */
  readonly freeBytes?: (folder: string) => Promise<number>;
  readonly contentGone: () => boolean;
  /** Whether the leader reports this node as flapping. */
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
