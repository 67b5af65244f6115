/** Reads a file that may not exist. */
import { readFile } from 'node:fs/promises';
import { namingFile } from './stored-file.ts';

/** The text of the file, or null if there is none. */
export async function readIfThere(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw namingFile(thrown, path);
  }
}
