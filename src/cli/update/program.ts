/** Finds the programs of a data folder, and replaces this process with one of them. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ownProgram, releaseEntry, releaseNode, releasesFolder } from '#base/system/release.ts';

/** A Node binary and the file that it runs. */
export type Program = readonly [node: string, entry: string];

export const thisProgram: Program = [process.execPath, ownProgram];

export function releaseProgram(data: string, id: string): Program {
  const folder = join(releasesFolder(data), id);
  const node = join(folder, releaseNode);
  return [existsSync(node) ? node : process.execPath, join(folder, releaseEntry)];
}

/** The environment without what main.ts set for this program. The next one sets its own. */
export function passedEnv(): NodeJS.ProcessEnv {
  const { env } = process;
  const { MALLOC_ARENA_MAX, MALLOC_MMAP_THRESHOLD_, ...others } = env;
  return {
    ...others,
    ...(MALLOC_ARENA_MAX !== '2' && { MALLOC_ARENA_MAX }),
    ...(MALLOC_MMAP_THRESHOLD_ !== '131072' && { MALLOC_MMAP_THRESHOLD_ }),
  };
}

/** Keeps the pid, so that a supervisor or a terminal sees one process throughout. */
export function become(
  [node, entry]: Program,
  words: readonly string[],
  more: Readonly<Record<string, string>> = {},
): void {
  const env = Object.entries({ ...passedEnv(), ...more }).filter(([, set]) => set !== undefined);
  process.execve?.(node, [node, ...process.execArgv, entry, ...words], Object.fromEntries(env));
}
