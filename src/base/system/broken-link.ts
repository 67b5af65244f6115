/** Explains a missing path by the symbolic link that leads nowhere, as to an unmounted disk. */
import { existsSync, readlinkSync } from 'node:fs';
import { dirname } from 'node:path';

function targetOf(path: string): string | null {
  try {
    return readlinkSync(path);
  } catch {
    // The path is missing too, or no link.
    return null;
  }
}

/** A phrase about the path or the nearest of its parents that is such a link; otherwise null. */
export function brokenLinkIn(path: string): string | null {
  for (let at = path; !existsSync(at) && at !== dirname(at); at = dirname(at)) {
    const target = targetOf(at);
    if (target !== null)
      return `${at === path ? 'it' : at} is a link to ${target}, which is missing; mount its disk`;
  }
  return null;
}
