/** Finds the versions of a name in which a file or folder changed, and what changed in each. */
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { cidText, parseCid } from '#content/ipld/cid-text.ts';
import { readNames } from '#content/ipld/entry-path.ts';
import { sizeOf } from '#content/ipld/file-bytes.ts';
import { createPace } from '#content/ipld/pace.ts';
import { loadEntry, resolvePath } from '#content/ipld/resolve-path.ts';
import { type Difference, differences, type Tree } from '#content/ipld/tree-diff.ts';
import { blockLoader } from '../pins/references.ts';
import type { NameDeps } from './api.ts';

const changesMax = 3;
const versionsAtOnce = 8;
/** The history is needed most when content is lost, so it does not wait long for a block. */
const blockMsMax: Ms = 3000;
const readMsMax: Ms = 15_000;

export interface PathState {
  /** null if nothing is at the path, or the version can't be read. */
  readonly cid: CidText | null;
  /** The size of a file. */
  readonly bytes: number | null;
  /** null if there is no earlier version to compare with, or the comparison failed. */
  readonly changes: Difference[] | null;
  readonly truncated: boolean;
  /** Why the version can't be read or compared. */
  readonly error: string | null;
}

interface Found {
  readonly tree: Tree | null;
  readonly bytes: number | null;
  readonly error: string | null;
}

async function find(root: CID, names: readonly string[], load: BlockLoader): Promise<Found> {
  let hasLoadFailed = false;
  const watched: BlockLoader = (cid) =>
    load(cid).catch((thrown: unknown) => {
      hasLoadFailed = true;
      throw thrown;
    });
  try {
    const cid = await resolvePath(root, names, watched);
    const entry = await loadEntry(cid, watched);
    const bytes = entry.type === 'directory' || entry.type === 'object' ? null : sizeOf(entry);
    return { tree: { root: cid, load }, bytes, error: null };
  } catch (thrown) {
    const { code, message } = asAgentError(thrown);
    // A missing block must not pass for a removed file.
    const isAbsent = code === 'not-found' && !hasLoadFailed;
    return { tree: null, bytes: null, error: isAbsent ? null : message };
  }
}

async function changesOf(old: Tree | null, now: Tree | null): Promise<Difference[]> {
  if (old === null || now === null) return [{ path: '', change: now ? 'added' : 'removed' }];
  const changes: Difference[] = [];
  for await (const change of differences(old, now)) if (changes.push(change) > changesMax) break;
  return changes;
}

const cidIn = ({ tree }: Found): CidText | null => tree && cidText(tree.root);

async function stateOf(now: Found, old: Found | undefined): Promise<PathState> {
  const { bytes, error } = now;
  const state: PathState = { cid: cidIn(now), bytes, changes: null, truncated: false, error };
  if (old === undefined || old.error !== null || error !== null) return state;
  return changesOf(old.tree, now.tree).then(
    (all) => ({ ...state, changes: all.slice(0, changesMax), truncated: all.length > changesMax }),
    (thrown: unknown) => ({ ...state, error: asAgentError(thrown).message }),
  );
}

function isUnchanged(now: Found, old: Found | undefined): boolean {
  if (now.error !== null) return false;
  return old === undefined ? now.tree === null : old.error === null && cidIn(old) === cidIn(now);
}

/** `versions` are newest first. For the top folder all of them are returned. */
export async function pathHistoryOf<Version extends { readonly cid: CidText }>(
  deps: Pick<NameDeps, 'reads'>,
  versions: readonly Version[],
  path: string,
  signal: AbortSignal,
): Promise<(Version & { atPath: PathState })[]> {
  const names = readNames(path.split('/').filter(Boolean).join('/'));
  const pace = createPace(AbortSignal.any([signal, AbortSignal.timeout(readMsMax)]));

  async function findIn(version: Version): Promise<Found & { version: Version }> {
    const root = parseCid(version.cid, 'cid');
    const load: BlockLoader = async (cid) => {
      await pace();
      return within(blockMsMax, `reading block ${cid}`, blockLoader(deps, root)(cid));
    };
    return { ...(await find(root, names, load)), version };
  }

  const readers = createSemaphore(versionsAtOnce);
  const found = await Promise.all(versions.map((one) => readers.run(() => findIn(one))));
  const changed: (Version & { atPath: PathState })[] = [];
  for (const [at, now] of found.entries()) {
    const old = found[at + 1];
    if (names.length > 0 && isUnchanged(now, old)) continue;
    changed.push({ ...now.version, atPath: await stateOf(now, old) });
  }
  return changed;
}
