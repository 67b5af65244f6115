/**
 * Validates the paths that callers add or read. A bad path is refused before any of its bytes are
 * stored, and the error names the path and the rule.
 */
import { AgentError } from '#base/error.ts';
import { PathError } from '#base/path-error.ts';
import type { AddEntry } from '../api.ts';

export const pathCharsMax = 4096;
/** The most entries that a listing has. */
export const listedEntriesMax = 1_000_000;
const addedEntriesMax = 2_000_000;
const nameBytesMax = 255;

function refuse(path: string, why: string): AgentError {
  const shown = path.length > 120 ? `${path.slice(0, 120)}...` : path;
  return new PathError({ path: shown, why });
}

/** The names of a path to add; at least one. */
export function entryNames(path: string): string[] {
  if (typeof path !== 'string') throw refuse(String(path), 'is not text');
  if (path.length > pathCharsMax) throw refuse(path, `is longer than ${pathCharsMax}`);
  if (path.startsWith('/')) throw refuse(path, 'is absolute; give a relative path');
  if (path.includes('\0')) throw refuse(path, 'holds a NUL character');
  if (!path.isWellFormed()) throw refuse(path, 'is not well-formed Unicode');
  const names = path.split('/');
  for (const name of names) {
    if (name === '') throw refuse(path, 'holds an empty name');
    if (name === '.' || name === '..') throw refuse(path, `holds the name ${name}`);
    if (Buffer.byteLength(name) > nameBytesMax)
      throw refuse(path, `holds a name longer than ${nameBytesMax} bytes`);
  }
  return names;
}

/** The names of a path below a CID; none for the CID itself. */
export function readNames(path: string): string[] {
  return path === '' ? [] : entryNames(path);
}

/** Passes on the entries of an add. Refuses a path twice, and one name as a file and a folder. */
export async function* checkPaths(entries: AsyncIterable<AddEntry>): AsyncGenerator<AddEntry> {
  const kinds = new Map<string, 'file' | 'directory'>();

  function note(path: string, kind: 'file' | 'directory'): void {
    const known = kinds.get(path);
    if (known !== undefined && (known !== kind || kind === 'file')) {
      const as = known === kind ? '' : `, as ${known} and ${kind}`;
      throw new PathError({ path, why: `appears twice${as}` });
    }
    if (known === undefined && kinds.size >= addedEntriesMax)
      throw new AgentError('too-large', `more than ${addedEntriesMax} entries`);
    kinds.set(path, kind);
  }

  for await (const entry of entries) {
    const { path, content, link } = entry;
    if (link?.type === 'hard' && kinds.get(link.target) !== 'file')
      throw new PathError({ path, why: 'is a hard link to no earlier file' });
    const names = entryNames(path);
    for (let i = 1; i < names.length; i++) note(names.slice(0, i).join('/'), 'directory');
    note(path, content !== null || link !== undefined ? 'file' : 'directory');
    yield entry;
  }
}
