/**
 * Creates a folder with its parents. Node's recursive mkdir loops forever when the nearest existing
 * folder accepts no new entries, as in /proc.
 */
import { existsSync, mkdirSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

/** Throws the system's error; does nothing if the folder exists. */
export function makeFolder(path: string, mode = 0o777): void {
  const missing: string[] = [];
  for (let at = resolve(path); !existsSync(at); at = dirname(at)) missing.unshift(at);
  for (const folder of missing) {
    try {
      mkdirSync(folder, { mode });
    } catch (thrown) {
      // Another process may have created it meanwhile.
      if (!existsSync(folder) || !statSync(folder).isDirectory()) throw thrown;
    }
  }
  if (!statSync(path).isDirectory()) mkdirSync(path); // throws EEXIST: a file is in the way
}
