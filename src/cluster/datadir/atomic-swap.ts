/**
 * Replaces parts of a data folder atomically. New files are prepared as `NAME.new`, the old ones
 * move to a dated folder below `archive/`, and `change.json` records the change until it is
 * complete. Opening the folder finishes an interrupted change.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { syncPathSync, writeDurablySync } from '#base/system/durable-file.ts';
import { readStoredJson } from '#base/system/stored-file.ts';

const changeName = 'change.json';
const newSuffix = '.new';
const preparedNames = ['log', 'catalog', 'repair'] as const;

const changeSchema = z.strictObject({
  version: z.literal(1),
  /** A short label for operators. */
  what: z.string().min(1).max(64),
  archive: z.string().regex(/^[0-9TZ-]+-[a-z-]+$/),
  /** Files and folders to archive. `NAME.new` replaces each one, if it exists. */
  moves: z.array(z.string().regex(/^[a-z0-9.-]+$/)).max(16),
  /** The next `node.json`; null: the folder belongs to no node afterwards. */
  node: z.record(z.string(), z.unknown()).nullable(),
});
export type FolderChange = z.infer<typeof changeSchema>;

/** The name of a change's archive folder: its time and its label. */
export function archiveName(what: string, wallMs: number): string {
  return `${new Date(wallMs).toISOString().replaceAll(':', '-').replace(/\..*$/, 'Z')}-${what}`;
}

/** Returns the path at which to prepare `name`, and removes what an earlier attempt left there. */
export function prepared(dir: string, name: (typeof preparedNames)[number]): string {
  const path = join(dir, `${name}${newSuffix}`);
  rmSync(path, { recursive: true, force: true });
  return path;
}

/** Commits to the change: it completes now, or when the folder is next opened. */
export function beginChange(dir: string, change: FolderChange): string {
  const archive = join(dir, 'archive', change.archive);
  if (existsSync(archive)) throw new AgentError('conflict', `${archive} exists already`);
  mkdirSync(archive, { recursive: true, mode: 0o700 });
  writeDurablySync(join(dir, changeName), `${JSON.stringify(change)}\n`);
  finishChange(dir);
  return archive;
}

/** Finishes a begun change, if there is one. Every step is idempotent. */
export function finishChange(dir: string): void {
  const file = join(dir, changeName);
  const change = readStoredJson(file, changeSchema);
  if (change === null) {
    // Remove leftovers of a change that never began, or a later change would install them.
    for (const name of preparedNames) prepared(dir, name);
    return;
  }
  const archive = join(dir, 'archive', change.archive);
  mkdirSync(archive, { recursive: true, mode: 0o700 });
  const nodeFile = join(dir, 'node.json');
  if (existsSync(nodeFile) && !existsSync(join(archive, 'node.json')))
    writeDurablySync(join(archive, 'node.json'), readFileSync(nodeFile, 'utf8'));
  for (const name of change.moves) {
    const [from, to, next] = [join(dir, name), join(archive, name), join(dir, name + newSuffix)];
    if (existsSync(from) && !existsSync(to)) renameSync(from, to);
    if (existsSync(next) && !existsSync(from)) renameSync(next, from);
  }
  for (const path of [archive, dir]) syncPathSync(path);
  if (change.node === null) rmSync(nodeFile, { force: true });
  else writeDurablySync(nodeFile, `${JSON.stringify(change.node, null, 1)}\n`);
  syncPathSync(dir);
  rmSync(file);
  syncPathSync(dir);
}
