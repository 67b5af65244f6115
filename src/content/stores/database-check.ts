/**
 * Decides whether an SQLite file may be believed for a deletion. One flipped bit in an index makes
 * a needed block look unneeded, or leads to another block's row, without any error. So a deletion
 * waits for a check of the whole file that is recent, and that began after the last sign of damage.
 */
import type { Ms } from '#base/brand.ts';
import { type ChildService, createChildService } from '#base/system/child-service.ts';
import { type CheckedFile, findDefect, isSmallDatabase } from '#base/system/sqlite-defect.ts';
import { workerFile } from '#base/worker-file.ts';
import { storeError } from './store-error.ts';

/** A check lasts this multiple of its duration, so checking takes at most 5% of the time. */
const lastsTimes = 20;
const checkMsMax: Ms = 86_400_000;

type CheckProcess = ChildService<{ findDefect: typeof findDefect }>;

export interface DatabaseCheck {
  /** Resolves once the file has passed. Rejects if it is damaged, or could not be checked. */
  passed(): Promise<void>;
  /** Discards the earlier checks, and begins another. */
  doubt(): void;
  close(): void;
}

/** `onDefect` takes the file out of use, and returns the error for those who waited. */
export function createDatabaseCheck(
  file: CheckedFile,
  onDefect: (defect: string) => Error,
): DatabaseCheck {
  let running: Promise<void> | null = null;
  let child: CheckProcess | null = null;
  let validUntilMs: Ms = -Infinity;
  let doubts = 0;
  let isClosed = false;

  async function findInChild(): Promise<string | null> {
    const started: CheckProcess = createChildService({
      name: `the check of ${file.path}`,
      file: workerFile('check-process', import.meta.url),
      idleMs: 0,
      callMsMax: checkMsMax,
    });
    child = started;
    return started.call('findDefect', file).finally(started.stop);
  }

  async function check(): Promise<void> {
    const begunMs = performance.now();
    const defect = isSmallDatabase(file.path) ? findDefect(file) : await findInChild();
    if (defect !== null) throw onDefect(defect);
    const endedMs = performance.now();
    validUntilMs = endedMs + lastsTimes * (endedMs - begunMs);
  }

  async function checkUntilUndoubted(): Promise<void> {
    // The caller may be inside a transaction, or about to report more damage.
    await new Promise(setImmediate);
    for (let seen = -1; seen !== doubts;) {
      if (isClosed) throw onDefect('it is closed');
      seen = doubts;
      validUntilMs = -Infinity;
      await check();
    }
  }

  async function passed(): Promise<void> {
    if (running === null && performance.now() < validUntilMs) return;
    running ??= checkUntilUndoubted().finally(() => {
      running = null;
    });
    await running.catch((thrown: unknown) => {
      throw storeError(thrown, file.path);
    });
  }

  return {
    passed,
    doubt: () => {
      doubts += 1;
      validUntilMs = -Infinity;
      // A defect goes to `onDefect`. After any other failure, the next deletion tries again.
      passed().catch(() => undefined);
    },
    close: () => {
      isClosed = true;
      child?.kill();
    },
  };
}
