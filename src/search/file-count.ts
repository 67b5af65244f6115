/**
 * The number of indexed files without the earlier versions of names. Only the index can count
 * them, and a status must not wait for it. So this keeps the difference from the catalog's count.
 */
import type { Ms } from '#base/brand.ts';
import type { RowCounts, RowReader } from './jobs/row-reader.ts';

/** Counting a large index takes seconds. The next count waits this many times as long. */
const pauseFactor = 20;
/** A count may also have waited for the index to start or to catch up. */
const pauseMsMax: Ms = 20_000;

export const indexedIn = ({ file, failed }: RowCounts): number => Math.max(0, file - failed);

export interface FileCount {
  refresh(): Promise<void>;
  /** Undefined while it is not known. */
  of(counts: RowCounts): number | undefined;
}

/** `count` gives null if the index can't answer now. */
export function createFileCount(
  reader: Pick<RowReader, 'counts' | 'query'>,
  count: () => Promise<number | null>,
  nowMs: () => Ms,
): FileCount {
  let seen: { counts: RowCounts; state: string; hasVersions: boolean } | null = null;
  let known: { state: string; earlier: number } | null = null;
  let notBeforeMs: Ms = 0;
  return {
    refresh: async () => {
      const begunMs = nowMs();
      if (begunMs < notBeforeMs) return;
      const counts = await reader.counts();
      if (seen?.counts !== counts) {
        const { file, failed, pin, layer } = counts;
        const folded = file === 0 ? [] : (await reader.query('tree.searched', {})).folded;
        const state = [file, failed, pin, layer, folded].join();
        seen = { counts, state, hasVersions: layer + folded.length > 0 };
      }
      const { state, hasVersions } = seen;
      if (known?.state === state) return;
      const files = hasVersions ? await count() : indexedIn(counts);
      known = files === null ? null : { state, earlier: indexedIn(counts) - files };
      notBeforeMs = nowMs() + Math.min(pauseMsMax, (nowMs() - begunMs) * pauseFactor);
    },
    of: (counts) => (known === null ? undefined : Math.max(0, indexedIn(counts) - known.earlier)),
  };
}
