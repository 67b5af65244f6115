/** Tells from a series of listings whether a folder is at rest, and which files never are. */
import type { Ms } from '#base/brand.ts';
import type { TreeItem } from '../local-tree.ts';
import { stampOf } from './file-table.ts';

/** Many files that keep changing are builds in a row, and not a log. */
const busyFilesMax = 16;

/** The changes of one path that follow each other closely. */
interface Run {
  readonly firstMs: Ms;
  readonly lastMs: Ms;
}

export interface Rest {
  /** Whether all entries but the busy files have rested. */
  readonly isAtRest: boolean;
  readonly busy: readonly string[];
  /** The latest change of another entry. */
  readonly last: { readonly path: string; readonly ageMs: Ms };
}

export interface Activity {
  /** With `isStrict`, a busy file counts as busy in its pauses too. */
  see(items: readonly TreeItem[], nowMs: Ms, isStrict: boolean): Rest;
  /** Notes that all but these files are synced as they were last seen. */
  synced(busy: readonly string[]): void;
}

/** A file is busy once it has kept changing for `busyMs`. */
export function createActivity(restMs: Ms, busyMs: Ms): Activity {
  const runs = new Map<string, Run>();
  let stamps = new Map<string, string>();
  let last: { path: string; atMs: Ms } | null = null;

  function note(path: string, nowMs: Ms): void {
    runs.set(path, { firstMs: runs.get(path)?.firstMs ?? nowMs, lastMs: nowMs });
  }

  return {
    see: (items, nowMs, isStrict) => {
      const before = stamps;
      stamps = new Map(items.map((item) => [item.path, stampOf(item)]));
      for (const [path, stamp] of stamps) if (before.get(path) !== stamp) note(path, nowMs);
      for (const path of before.keys()) if (!stamps.has(path)) note(path, nowMs);
      for (const [path, { lastMs }] of runs) if (nowMs - lastMs > busyMs) runs.delete(path);
      // A file that is missing just now may be a page that a build is about to write.
      const restless = items.flatMap(({ path, type }) => {
        const run = runs.get(path);
        if (type !== 'file' || run === undefined || run.lastMs - run.firstMs < busyMs) return [];
        return isStrict || nowMs - run.lastMs < restMs ? path : [];
      });
      const busy = restless.length > busyFilesMax ? [] : restless;
      last ??= { path: '', atMs: nowMs };
      // The other changes of the last `busyMs` are still among the runs.
      if (busy.includes(last.path)) last = { path: '', atMs: nowMs - busyMs };
      for (const [path, { lastMs }] of runs)
        if (!busy.includes(path) && lastMs >= last.atMs) last = { path, atMs: lastMs };
      const ageMs = nowMs - last.atMs;
      return { isAtRest: ageMs >= restMs, busy, last: { path: last.path, ageMs } };
    },
    synced: (busy) => {
      for (const path of runs.keys()) if (!busy.includes(path)) runs.delete(path);
    },
  };
}
