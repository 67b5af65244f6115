/** Makes a folder with very many new files durable. */
import { release } from 'node:os';
import { fileSystemTypeOf } from './disk-space.ts';
import { syncTree } from './durable-file.ts';

/** ext4, XFS and Btrfs. Others, such as FUSE, may ignore syncfs. */
const trustedTypes = [0xef53, 0x58465342, 0x9123683e];

async function isSyncfsTrusted(folder: string): Promise<boolean> {
  // An earlier Linux does not report the files that it has failed to write.
  const reportsErrors = release().localeCompare('5.8', 'en', { numeric: true }) >= 0;
  if (process.platform !== 'linux' || !reportsErrors) return false;
  return trustedTypes.includes(await fileSystemTypeOf(folder));
}

/**
 * One syncfs flushes the disk once, and not once for each file. If it fails, the files are synced
 * singly, which tells whether the error was theirs.
 */
export async function syncMany(folder: string): Promise<void> {
  if (await isSyncfsTrusted(folder)) {
    const { execa } = await import('execa');
    const { failed } = await execa('sync', ['-f', '.'], { cwd: folder, reject: false });
    if (!failed) return;
  }
  await syncTree(folder);
}
