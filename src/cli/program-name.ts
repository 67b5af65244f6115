/** The program's name as it appears in suggested commands. */
import { relative } from 'node:path';

/** `node PATH` if it was started by its file, as from a checkout; otherwise `bellwether`. */
export function programText(script = process.argv[1] ?? '', folder = process.cwd()): string {
  const path = relative(folder, script);
  return path.endsWith('.mjs') || path.endsWith('.ts') ? `node ${path}` : 'bellwether';
}
