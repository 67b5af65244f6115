/**
 * Validates the paths that callers add or read. A bad path is refused before any of its bytes are
 * stored, and the error names the path and the rule.
 */
import { AgentError } from '../../base/error.ts';

export const pathCharsMax = 4096;
/** The most entries that a listing has. */
export const listedEntriesMax = 1_000_000;
const nameBytesMax = 255;

function refuse(path: string, why: string): AgentError {
  const shown = path.length > 120 ? `${path.slice(0, 120)}...` : path;
  return new AgentError('bad-request', `path ${JSON.stringify(shown)} ${why}`);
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
