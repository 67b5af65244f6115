/** Notices that a file or folder was deleted, or replaced by another one of the same name. */
import { closeSync, openSync, statSync } from 'node:fs';

export interface PathWatch {
  /** Describes the first path that has changed, or returns null. */
  findReplaced(): string | null;
  close(): void;
}

function identityOf(path: string): string | null {
  const stat = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stat === undefined ? null : `${stat.dev}:${stat.ino}`;
}

/** While a file or folder is open, a new one cannot get its inode. The caller holds the files. */
export function watchPaths(folders: readonly string[], files: readonly string[]): PathWatch {
  const held = folders.map((folder) => openSync(folder, 'r'));
  const opened = [...folders, ...files].map((path) => ({ path, id: identityOf(path) }));
  return {
    findReplaced: () => {
      for (const { path, id } of opened) {
        const now = identityOf(path);
        if (now === id) continue;
        const kind = folders.includes(path) ? 'folder' : 'file';
        return `${path} was ${now === null ? 'deleted' : `replaced by another ${kind}`}`;
      }
      return null;
    },
    close: () => {
      for (const fd of held.splice(0)) closeSync(fd);
    },
  };
}
