/** Matches the entries of a folder against the globs of `add --exclude`. */
import { posix } from 'node:path';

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
