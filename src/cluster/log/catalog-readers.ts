/**
 * The pool of reader threads. A thread starts on demand, another when a query has waited for the
 * busy ones, and each exits after a while without work. This keeps an agent small: a thread costs
 * 25 MB and 0.5 s of CPU time to start, and the writer answers cheap queries itself. If a
 * thread dies, its query is rejected and the next query starts a replacement.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { type CatalogThread, startCatalogThread } from './catalog-thread.ts';

/** Maximum number of queries that wait for a free reader. */
const waitingMax = 1024;
/** Most queries finish sooner than this, so only a longer wait starts another thread. */
const growAfterMs: Ms = 250;
/** Lookups that a reader takes in one message. */
const lookupsMax = 64;

export interface CatalogReaders {
  /**
   * Gives `work` the next free reader. Lookups, which read one row, share a reader with those that
   * wait next to them: otherwise each would take a turn of the main thread's event loop.
   */
  run<T>(work: (reader: CatalogThread) => Promise<T>, how?: { isLookup: boolean }): Promise<T>;
  /** Whether a reader is running; otherwise a query must wait for a thread to start. */
  any(): boolean;
  /** Later queries use the database at `path`. */
  moveTo(path: string): void;
  close(): Promise<void>;
}

export interface ReadersOptions {
  readonly path: string;
  readonly readersMax: number;
  /** A reader ends after this long without work. */
  readonly idleMs: Ms;
}

interface Reader {
  readonly thread: CatalogThread;
  readonly path: string;
  busy: boolean;
  opening: boolean;
  timer: NodeJS.Timeout | null;
}

interface Waiting {
  readonly isLookup: boolean;
  readonly sinceMs: Ms;
  readonly run: (reader: CatalogThread) => Promise<void>;
  readonly reject: (error: unknown) => void;
}

export function createCatalogReaders(options: ReadersOptions): CatalogReaders {
  let path = options.path;
  let readers: Reader[] = [];
  const waiting: Waiting[] = [];
  const ending = new Set<Promise<void>>();
  let closed = false;
  let growTimer: NodeJS.Timeout | null = null;
  let grownMs: Ms = 0;

  const end = (reader: Reader) => {
    if (reader.timer !== null) clearTimeout(reader.timer);
    readers = readers.filter((other) => other !== reader);
    const gone = reader.thread.end();
    ending.add(gone);
    void gone.finally(() => ending.delete(gone));
  };

  /** A steady stream of short queries would keep every reader from idling, though one suffices. */
  const isSurplus = (): boolean =>
    readers.length > 1 &&
    waiting.length === 0 &&
    !readers.some(({ busy }) => busy) &&
    performance.now() - grownMs >= options.idleMs;

  const free = (reader: Reader) => {
    reader.busy = false;
    const isUnusable = reader.path !== path || reader.opening || reader.thread.failure() !== null;
    if (isUnusable || closed || isSurplus()) end(reader);
    else {
      reader.timer = setTimeout(() => end(reader), options.idleMs);
      reader.timer.unref();
    }
    next();
  };

  const start = (): Reader => {
    const thread = startCatalogThread({ role: 'reader' });
    const reader: Reader = { thread, path, busy: false, opening: true, timer: null };
    readers.push(reader);
    grownMs = performance.now();
    return reader;
  };

  const take = ({ sinceMs }: Waiting): Reader | null => {
    for (const dead of readers.filter((one) => !one.busy && one.thread.failure() !== null))
      end(dead);
    const idle = readers.find((reader) => !reader.busy && reader.path === path);
    if (idle !== undefined) return idle;
    if (readers.length === 0) return start();
    if (readers.length >= options.readersMax || readers.some(({ opening }) => opening)) return null;
    const leftMs = sinceMs + growAfterMs - performance.now();
    if (leftMs <= 0) return start();
    growTimer ??= setTimeout(() => {
      growTimer = null;
      next();
    }, leftMs);
    return null;
  };

  const run = async (reader: Reader, batch: readonly Waiting[]) => {
    try {
      if (reader.opening) await reader.thread.call('open', reader.path);
      reader.opening = false;
      next();
      await Promise.all(batch.map((work) => work.run(reader.thread).catch(work.reject)));
    } catch (thrown) {
      for (const work of batch) work.reject(thrown);
    }
    free(reader);
  };

  function next(): void {
    while (waiting[0] !== undefined && !closed) {
      let reader: Reader | null;
      try {
        reader = take(waiting[0]);
      } catch (thrown) {
        // The system refused a new thread; a busy reader will take the query later.
        if (readers.length === 0) for (const work of waiting.splice(0)) work.reject(thrown);
        return;
      }
      if (reader === null) return;
      let lookups = 0;
      while (lookups < lookupsMax && waiting[lookups]?.isLookup) lookups += 1;
      const batch = waiting.splice(0, Math.max(1, lookups));
      if (reader.timer !== null) clearTimeout(reader.timer);
      reader.timer = null;
      reader.busy = true;
      void run(reader, batch);
    }
  }

  return {
    run: (work, { isLookup } = { isLookup: false }) => {
      if (closed) return Promise.reject(new AgentError('stopped', 'the catalog is closed'));
      if (waiting.length >= waitingMax)
        return Promise.reject(
          new AgentError('overloaded', `${waiting.length} queries wait for the catalog`),
        );
      return new Promise((resolve, reject) => {
        const sinceMs = performance.now();
        waiting.push({ isLookup, sinceMs, run: (reader) => work(reader).then(resolve), reject });
        next();
      });
    },
    any: () => readers.length > 0,
    moveTo: (to) => {
      path = to;
      for (const reader of readers.filter((one) => !one.busy)) end(reader);
      next();
    },
    close: async () => {
      closed = true;
      if (growTimer !== null) clearTimeout(growTimer);
      const stopped = new AgentError('stopped', 'the catalog is closed');
      for (const { reject } of waiting.splice(0)) reject(stopped);
      for (const reader of readers.filter((one) => !one.busy)) end(reader);
      const busy = readers.map((reader) => reader.thread.end());
      await Promise.allSettled([...busy, ...ending]);
    },
  };
}
