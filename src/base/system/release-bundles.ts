/** Finds the programs that automatic updates know of in a data folder. */
import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { releaseEntry, releasesFolder, updateStateFile } from './release.ts';
import { readStoredJson } from './stored-file.ts';

const stateSchema = z.object({ installed: z.object({ program: z.string() }) });

function installedProgram(data: string): string | null {
  try {
    return readStoredJson(updateStateFile(data), stateSchema)?.installed.program ?? null;
  } catch {
    return null; // the start reports a damaged state
  }
}

/** The `dist` folders of the program that was installed by hand, and of each release. */
export function bundleFolders(data: string): string[] {
  const cwd = releasesFolder(data);
  const releases = globSync(`*/${releaseEntry}`, { cwd }).map((entry) => join(cwd, entry));
  return [installedProgram(data), ...releases].filter((path) => path !== null).map(dirname);
}
