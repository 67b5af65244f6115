/** Where automatic updates keep their releases, and which of them this process runs. */
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';

/** The commit of a git source, or the SHA-256 of a release file. */
export const releaseIdPattern = /^([0-9a-f]{40}|[0-9a-f]{64})$/;

export const shortId = (id: string): string => id.slice(0, 12);

export const updateFolder = (data: string): string => join(data, 'update');
export const updateStateFile = (data: string): string => join(updateFolder(data), 'state.json');
export const releasesFolder = (data: string): string => join(updateFolder(data), 'releases');

export const releaseEntry = 'dist/bellwether.mjs';
export const releaseNode = 'node_modules/node/bin/node';

const entry = process.argv[1] ?? '';

/** The file that this process was started with. */
export const ownProgram: string = existsSync(entry) ? realpathSync(entry) : entry;

/** The id of the release that this process runs; null for a program that was installed by hand. */
export const ownRelease: string | null =
  /\/update\/releases\/([0-9a-f]{40,64})\/dist\/bellwether\.mjs$/.exec(ownProgram)?.[1] ?? null;
