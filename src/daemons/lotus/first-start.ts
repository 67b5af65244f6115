/**
 * Keeps imports out of later starts. Both programs repeat an import at every start that has its
 * flag, and set their head back to it. A note in the node's folder lists the finished imports, so
 * an interrupted one is repeated and a finished one is not.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { writeDurably } from '#base/system/durable-file.ts';
import { expandHome } from '#base/system/home.ts';
import { readStoredJson } from '#base/system/stored-file.ts';
import { CauseError } from '../cause.ts';
import type { Flags } from './settings.ts';

const noteSchema = z.object({
  /** The folder held no node when the agent first used it. */
  made: z.boolean(),
  /** The sources of the latest finished imports. */
  done: z.array(z.string()),
  /** The sources that the last start was given, by flag, until they are imported. */
  pending: z.record(z.string(), z.string()),
  /** Its head was the genesis when it last answered, so an import can set nothing back. */
  isAtGenesis: z.boolean().optional(),
});
export type StartNote = z.infer<typeof noteSchema>;

const sources = ['import-snapshot', 'import-chain', 'restore'];
const doneMax = 32;
const notePath = (folder: string): string => join(folder, 'bellwether-start.json');

export const readStartNote = (folder: string): StartNote | null =>
  readStoredJson(notePath(folder), noteSchema);

const writeNote = (folder: string, note: StartNote): Promise<void> =>
  writeDurably(notePath(folder), JSON.stringify(note));

/** Checked before the start, because Lotus removes its chain before it opens the source. */
export function checkedSource(source: string): string {
  if (/^https?:\/\//.test(source)) return source;
  const path = expandHome(source, process.env);
  if (existsSync(path)) return path;
  throw new CauseError('bad-config', `daemons.lotus: the file to import is missing: ${source}`);
}

/** Returns the flags of this start, and notes which imports are among them. */
export async function flagsOfStart(folder: string, note: StartNote, given: Flags): Promise<Flags> {
  // A supervised node must keep running after its import.
  const { 'halt-after-import': _, 'remove-existing-chain': remove, ...rest } = given;
  const flags: Record<string, unknown> = rest;
  const pending: Record<string, string> = {};
  for (const name of sources) {
    const source = String(flags[name] || '');
    delete flags[name];
    if (source === '' || note.done.includes(source)) continue;
    pending[name] = source;
    flags[name] = checkedSource(source);
  }
  // Without an import this flag would leave the node with no chain.
  if (remove !== undefined && ('import-snapshot' in pending || 'import-chain' in pending))
    flags['remove-existing-chain'] = remove;
  await writeNote(folder, { ...note, pending });
  return flags;
}

export const isImporting = (folder: string): boolean =>
  Object.keys(readStartNote(folder)?.pending ?? {}).length > 0;

export async function noteHeight(folder: string, height: number): Promise<void> {
  const note = readStartNote(folder);
  const isAtGenesis = height === 0;
  if (note !== null && isAtGenesis !== (note.isAtGenesis ?? false))
    await writeNote(folder, { ...note, isAtGenesis });
}

export async function finishImports(folder: string): Promise<void> {
  const note = readStartNote(folder);
  if (note === null) return;
  const done = [...note.done, ...Object.values(note.pending)].slice(-doneMax);
  await writeNote(folder, { ...note, done, pending: {} });
}
