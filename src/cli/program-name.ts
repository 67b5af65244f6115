/** How this program is called, for the commands that it tells a person to type. */
import { relative } from 'node:path';

/**
 * By its file where it was started so, as from a checkout, seen from where the person is; where a
 * link to it is on the PATH by its name.
 */
export function programText(script = process.argv[1] ?? '', folder = process.cwd()): string {
  const path = relative(folder, script);
  return path.endsWith('.mjs') || path.endsWith('.ts') ? `node ${path}` : 'bellwether';
}
