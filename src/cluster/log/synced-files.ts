/**
 * Syncs the files of an open database through dedicated handles.
 *
 * The kernel reports a failed write-back once, to the handles that are open at the time. The pages
 * then count as clean, and the next sync succeeds although the bytes are lost. SQLite sometimes
 * syncs by itself and does not report a failure. So these handles stay open as long as the database
 * and see every failure. The first failure is final, and a marker file beside the database records
 * that its contents may not be on disk. (Closing a handle earlier would also drop SQLite's own
 * locks.)
 */
import { closeSync, fsyncSync, openSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { AgentError, errorText } from '#base/error.ts';

export interface SyncedFiles {
  /** Throws once a sync has failed, and ever after. */
  sync(): void;
  /** Only after the database itself is closed. */
  close(): void;
}

/** The marker file of a database whose sync has failed. */
export const unsyncedMark = (path: string): string => `${path}-unsynced`;

/** The marker is not synced: a machine crash discards it together with the unsynced pages. */
function mark(path: string): string {
  try {
    writeFileSync(unsyncedMark(path), '', { mode: 0o600 });
    return '';
  } catch (thrown) {
    return `, nor could that be noted: ${errorText(thrown)}`;
  }
}

/** For a database in WAL mode that is open; `sync` is the system's own except in tests. */
export function openSyncedFiles(path: string, sync = fsyncSync): SyncedFiles {
  const files: number[] = [];
  const close = () => {
    for (const file of files.splice(0)) closeSync(file);
  };
  try {
    for (const name of [`${path}-wal`, path]) files.push(openSync(name, 'r+'));
    files.push(openSync(dirname(path), 'r'));
  } catch (thrown) {
    close();
    throw thrown;
  }
  let failure: AgentError | null = null;
  return {
    sync: () => {
      if (failure !== null) throw failure;
      try {
        for (const file of files) sync(file);
      } catch (cause) {
        const text = `${path} could not be synced: ${errorText(cause)}${mark(path)}`;
        failure = new AgentError('internal', text, { cause });
        throw failure;
      }
    },
    close,
  };
}
