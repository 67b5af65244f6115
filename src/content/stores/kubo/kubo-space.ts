/**
 * The two limits on what kubo may store: the free space of its disk, and `Datastore.StorageMax`.
 * Both are measured now and then, and what was written since is subtracted.
 */

import { join } from 'node:path';
import { AgentError } from '#base/error.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import type { KuboApi } from './kubo-api.ts';

/** Space is short when less than this share of StorageMax is free. */
const tightShare = 0.15;

export type KuboSpace = ReturnType<typeof createKuboSpace>;

export function createKuboSpace(kubo: KuboApi) {
  let measured: Awaited<ReturnType<KuboApi['space']>> | null = null;

  /** kubo describes the disk of its repository's top folder, but `blocks` may be another mount. */
  async function freeForBlocks(): Promise<number | null> {
    const link = kubo.link();
    if (link.state !== 'up' || link.folder === undefined) return null;
    // Only the flatfs datastore has this folder.
    return freeBytesOf(join(link.folder, 'blocks')).catch(() => null);
  }

  const belowLimit = (): number =>
    measured === null ? 0 : Math.max(0, measured.storageMax - measured.repoBytes);

  return {
    measure: async (): Promise<void> => {
      const space = await kubo.space();
      measured = { ...space, diskFree: (await freeForBlocks()) ?? space.diskFree };
    },
    isMeasured: (): boolean => measured !== null,
    diskFree: (): number => measured?.diskFree ?? 0,
    belowLimit,
    isTight: (): boolean =>
      measured !== null &&
      Math.min(belowLimit(), measured.diskFree) < tightShare * measured.storageMax,
    wrote: (bytes: number): void => {
      if (measured === null) return;
      measured.diskFree -= bytes;
      measured.repoBytes += bytes;
    },
    /** Throws `disk-full` if these bytes would exceed StorageMax. */
    assertBelowLimit: (bytes: number): void => {
      if (measured === null || bytes <= belowLimit()) return;
      const size = `kubo's repository has ${measured.repoBytes} bytes`;
      const why = `${size}, and its Datastore.StorageMax is ${measured.storageMax}`;
      throw new AgentError('disk-full', `${bytes} bytes do not fit: ${why}`);
    },
  };
}
