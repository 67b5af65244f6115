/** The program's name and its arguments as they appear in suggested commands. */
import { relative } from 'node:path';

/** `node PATH` if it is not on the user's PATH, as in a checkout or under npx; else its name. */
export function programText(script = process.argv[1] ?? '', folder = process.cwd()): string {
  const near = relative(folder, script);
  const path = near.length <= script.length ? near : script;
  return /\.(mjs|ts)$|\/node_modules\/\.bin\//.test(script) ? `node ${path}` : 'bellwether';
}

export const shellArgument = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
