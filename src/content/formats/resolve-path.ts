/** Follows a path through UnixFS folders and through the links of dag-cbor and dag-json blocks. */
import { exporter, type UnixFSEntry } from 'ipfs-unixfs-exporter';
import { CID } from 'multiformats/cid';
import { AgentError, asAgentError } from '../../base/error.ts';
import type { BlockLoader } from './car-file.ts';
import { childOf, sourceOf } from './folder-entries.ts';

/** A decoded block: a file, a folder, raw bytes or an object. */
export type Entry = UnixFSEntry;

export const loadEntry = (cid: CID, load: BlockLoader): Promise<Entry> =>
  exporter(cid, sourceOf(load));

/** Maps the exporter's errors to error codes by name. */
export function readError(thrown: unknown, shown: string): AgentError {
  const name = thrown instanceof Error ? thrown.name : '';
  if (name === 'NotFoundError' || name === 'BadPathError' || name === 'NoPropError')
    return new AgentError('not-found', `${shown} does not exist`, { cause: thrown });
  if (name === 'NotUnixFSError' || name === 'NotAFileError')
    return new AgentError('bad-request', `${shown} is not UnixFS`, { cause: thrown });
  return asAgentError(thrown);
}

const fieldOf = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, name)
    ? (value as Record<string, unknown>)[name]
    : undefined;

/** Returns the CID at the path, without loading its block. Throws `not-found`. */
export async function resolvePath(
  root: CID,
  names: readonly string[],
  load: BlockLoader,
): Promise<CID> {
  const shown = [root, ...names].join('/');
  const source = sourceOf(load);
  let at: unknown = root;
  try {
    for (const name of names) {
      const entry = at instanceof CID ? await exporter(at, source) : null;
      if (entry === null) at = fieldOf(at, name);
      else if (entry.type === 'object') at = fieldOf(entry.object, name);
      else at = entry.type === 'directory' ? await childOf(entry, name, source) : undefined;
      if (at === undefined) throw new AgentError('not-found', `${shown} does not exist`);
    }
  } catch (thrown) {
    throw readError(thrown, shown);
  }
  if (at instanceof CID) return at;
  throw new AgentError('bad-request', `${shown} is a value inside a block; a path ends at a link`);
}
