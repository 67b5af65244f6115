/** Follows a path through UnixFS folders and through the links of dag-cbor and dag-json blocks. */
import { exporter, type UnixFSEntry } from 'ipfs-unixfs-exporter';
import { CID } from 'multiformats/cid';
import { AgentError, asAgentError } from '#base/error.ts';
import type { BlockLoader } from './car-file.ts';
import { asBytes, dagPbCode, inlineBytes, rawCode } from './cid-text.ts';
import { cidOfWalkKey, walkKey } from './dag-walk.ts';
import { childOf, sourceOf } from './folder-entries.ts';
import { otherSpellings } from './link-names.ts';
import { usualEntryOf } from './usual-links.ts';

/** A decoded block: a file, a folder, raw bytes or an object. */
export type Entry = UnixFSEntry;

export async function loadEntry(given: CID, load: BlockLoader): Promise<Entry> {
  const cid = asBytes(given);
  if (cid.code !== rawCode || inlineBytes(cid) !== null) return exporter(cid, sourceOf(load));
  // The exporter would copy the block.
  const node = await load(given);
  async function* content(): AsyncGenerator<Uint8Array> {
    yield node;
  }
  const name = `${cid}`;
  return { type: 'raw', cid, name, path: name, size: BigInt(node.length), node, content };
}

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

export interface PathRules {
  /** Whether a name must match byte by byte. Otherwise its other Unicode form is tried next. */
  readonly isExact?: boolean;
}

/** What a name leads to in a block: a link, a value, or undefined. */
async function entryIn(
  cid: CID,
  name: string,
  loadAny: BlockLoader,
  { isExact }: PathRules,
): Promise<unknown> {
  const spellings = [name, ...(isExact ? [] : otherSpellings(name))];
  // Decoding every link of a wide folder would take 20 ms.
  const block = cid.code === dagPbCode && inlineBytes(cid) === null ? await loadAny(cid) : null;
  const usual = block && usualEntryOf(block, spellings);
  if (usual !== null) return usual && cidOfWalkKey(usual);
  const load: BlockLoader = async (one) =>
    block !== null && one.equals(cid) ? block : loadAny(one);
  const entry = await loadEntry(cid, load);
  if (entry.type === 'object') return fieldOf(entry.object, name);
  if (entry.type !== 'directory') return undefined;
  for (const spelling of spellings) {
    const child = await childOf(entry, spelling, sourceOf(load));
    if (child !== undefined) return child;
  }
  return undefined;
}

export interface PathWalk {
  /** The block in which the path ends. It is not loaded. */
  readonly target: CID;
  /** The last names of the path, if they lead to a value inside the target. */
  readonly remainder: readonly string[];
  /** The block that the path has reached at its start, and after each name. */
  readonly roots: readonly CID[];
  /** The blocks that were read on the way, with those of sharded folders. */
  readonly proof: readonly CID[];
}

/** Throws `not-found`. */
export async function walkPath(
  root: CID,
  names: readonly string[],
  load: BlockLoader,
  rules: PathRules = {},
): Promise<PathWalk> {
  const shown = [root, ...names].join('/');
  const proof = new Map<string, CID>();
  const loadAndNote: BlockLoader = (cid) => {
    proof.set(walkKey(cid), cid);
    return load(cid);
  };
  const roots = [root];
  let target = root;
  let remainder: string[] = [];
  let at: unknown = root;
  try {
    for (const name of names) {
      at = at instanceof CID ? await entryIn(at, name, loadAndNote, rules) : fieldOf(at, name);
      if (at === undefined) throw new AgentError('not-found', `${shown} does not exist`);
      if (at instanceof CID) target = at;
      remainder = at instanceof CID ? [] : [...remainder, name];
      roots.push(target);
    }
  } catch (thrown) {
    throw readError(thrown, shown);
  }
  return { target, remainder, roots, proof: [...proof.values()] };
}

/** Returns the CID at the path, without loading its block. Throws `not-found`. */
export async function resolvePath(
  root: CID,
  names: readonly string[],
  load: BlockLoader,
  rules?: PathRules,
): Promise<CID> {
  const { target, remainder } = await walkPath(root, names, load, rules);
  if (remainder.length === 0) return target;
  const shown = [root, ...names].join('/');
  throw new AgentError('bad-request', `${shown} is a value inside a block; a path ends at a link`);
}
