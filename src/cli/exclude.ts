/** Matches the entries of a folder against the globs of `--exclude`. */
import { isAbsolute, posix, relative, resolve } from 'node:path';

/** Node's wildcards skip names that start with a dot, so dots become a private-use character. */
const undotted = (text: string): string => text.replaceAll('.', '\u{10fffd}');

/**
 * As in .gitignore, a glob with a slash matches the path from the top folder, any other matches a
 * name at any depth, and a final slash restricts it to folders.
 */
export function isExcluded(globs: readonly string[], path: string, isFolder: boolean): boolean {
  return globs.some((glob) => {
    if (glob.endsWith('/') && !isFolder) return false;
    const pattern = glob.replace(/\/+$/, '');
    const subject = pattern.includes('/') ? path : posix.basename(path);
    return posix.matchesGlob(undotted(subject), undotted(pattern.replace(/^\.?\//, '')));
  });
}

/**
 * The glob, and what it means from inside the folder if it is a path into that from the working
 * folder, as a shell completes it.
 */
export function spellingsOf(glob: string, folder: string): string[] {
  if (!glob.replace(/\/+$/, '').includes('/')) return [glob];
  const inside = relative(resolve(folder), resolve(glob));
  if (inside === '' || /^\.\.(\/|$)/.test(inside) || isAbsolute(inside)) return [glob];
  return [glob, `/${inside}${glob.endsWith('/') ? '/' : ''}`];
}

/** Whether it looks like several globs with commas, which match nothing together. */
export const isList = (glob: string): boolean => /,/.test(glob.replace(/\{.*\}/, ''));

export const unmatchedText = (glob: string): string =>
  `--exclude '${glob}' matches nothing${isList(glob) ? '; repeat the option for each glob' : ''}`;
