/**
 * Answers what can be restored of a name, a pin or a path, from its saved states. It takes the
 * newest state of which anything is there. Each lost file of that state is replaced by its newest
 * older version, or left out. No path comes back that this state does not have.
 *
 * It has no I/O of its own. Every command on a target gets its answer here.
 */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { resolvePath } from '#content/ipld/resolve-path.ts';
import {
  createFolderBlocks,
  type FolderBlock,
  type FolderBlocks,
  type Linked,
  linkTo,
  targetOfLink,
} from '#content/ipld/tree-edit/folder-blocks.ts';
import { findEntry, leadsToShard } from '#content/ipld/tree-edit/folders.ts';
import type { WrittenLink } from '#content/ipld/usual-links.ts';
import { nullIfLost } from './repository.ts';
import type { Listed, Snapshot } from './snapshots.ts';
import type { RewrittenBlocks, StoredDags } from './stored-dags.ts';

/** The state of a name or a pin at some time. */
export interface State {
  readonly cid: CID;
  readonly snapshot: Snapshot;
  /** Undefined for a CID that was no pin. */
  readonly listed: Listed | undefined;
  /** False for an earlier version that the name kept at the snapshot. */
  readonly isCurrent: boolean;
  /** Whether a run had sent all of it, so that any lack is damage. */
  readonly wasSaved: boolean;
  /**
   * How often the name was removed and made again since. A repair uses only states with the same
   * count.
   */
  readonly removals?: number;
}

export interface Loss {
  /** It ends in `*` for the unknown entries in a lost part of a large folder. */
  readonly path: string;
  /** The state whose version takes its place, or null. */
  readonly older: State | null;
}

export interface Restorable {
  /** null if nothing is left. */
  readonly found: { readonly state: State; readonly root: CID } | null;
  /** The newer states, of which nothing is there. */
  readonly skipped: readonly State[];
  readonly losses: readonly Loss[];
  /** The folder blocks that were rewritten to replace or omit the lost paths. */
  readonly rewrittenBlocks: RewrittenBlocks;
  /** The newest state that needs no repair. */
  readonly lastWhole: State | null;
}

type Dags = Pick<StoredDags, 'statesOf' | 'load'>;

/** The file or folder that a state has at some path. */
interface Version extends Linked {
  readonly state: State;
}

interface Repair {
  readonly dags: Dags;
  readonly folders: FolderBlocks;
  readonly losses: Loss[];
}

const isWhole = async (dags: Dags, cid: CID): Promise<boolean> =>
  (await dags.statesOf([cid]))[0] === 'whole';

/** null if it is lost, or anything but a folder. */
async function folderAt({ dags, folders }: Repair, cid: CID): Promise<FolderBlock | null> {
  if ((await dags.statesOf([cid]))[0] === 'lost') return null;
  return folders.read(cid).catch((thrown: unknown) => {
    if (thrown instanceof Error && thrown.name === 'NotUnixFSError') return null;
    return nullIfLost(thrown);
  });
}

/** The versions of an entry back to its creation. Before that, the path meant something else. */
async function versionsOf(
  repair: Repair,
  parents: readonly Version[],
  name: string,
): Promise<Version[]> {
  const versions: Version[] = [];
  for (const { cid, state } of parents) {
    const folder = await folderAt(repair, cid);
    if (folder === null) continue;
    const read = await findEntry(repair.folders, folder, name).then(
      (entry) => ({ entry }),
      nullIfLost,
    );
    if (read === null) continue;
    if (read.entry === null) break;
    if (!versions.at(-1)?.cid.equals(read.entry.cid)) versions.push({ ...read.entry, state });
  }
  return versions;
}

/** The first of the versions that is whole, or a folder with something left. */
async function firstRestorable(
  repair: Repair,
  versions: readonly Version[],
  path: readonly string[],
): Promise<Version | null> {
  for (const [at, version] of versions.entries()) {
    if (await isWhole(repair.dags, version.cid)) return version;
    const folder = await folderAt(repair, version.cid);
    if (folder === null) continue;
    const parent = { state: version.state, older: versions.slice(at + 1), path };
    const links = await repairLinks(repair, folder, parent);
    const isShard = folder.isShard && links.length > 0;
    return { ...version, ...(await repair.folders.write({ ...folder, isShard, links })) };
  }
  return null;
}

interface FolderContext {
  readonly state: State;
  /** The older versions of the folder. */
  readonly older: readonly Version[];
  readonly path: readonly string[];
}

async function repairEntry(
  repair: Repair,
  own: Linked,
  name: string,
  { state, older, path }: FolderContext,
): Promise<Linked | null> {
  const versions = [{ ...own, state }, ...(await versionsOf(repair, older, name))];
  const left = await firstRestorable(repair, versions, [...path, name]);
  if (left?.state !== state)
    repair.losses.push({ path: [...path, name].join('/'), older: left?.state ?? null });
  return left;
}

async function repairShard(
  repair: Repair,
  { cid }: Linked,
  parent: FolderContext,
): Promise<Linked | null> {
  const shard = await folderAt(repair, cid);
  if (shard === null) {
    repair.losses.push({ path: [...parent.path, '*'].join('/'), older: null });
    return null;
  }
  const links = await repairLinks(repair, shard, parent);
  return links.length === 0 ? null : repair.folders.write({ ...shard, links });
}

async function repairLinks(
  repair: Repair,
  { isShard, links }: FolderBlock,
  parent: FolderContext,
): Promise<WrittenLink[]> {
  const states = await repair.dags.statesOf(links.map((link) => targetOfLink(link).cid));
  const repaired: WrittenLink[] = [];
  for (const [at, link] of links.entries()) {
    if (states[at] === 'whole') {
      repaired.push(link);
      continue;
    }
    const own = targetOfLink(link);
    const left = await (isShard && leadsToShard(link)
      ? repairShard(repair, own, parent)
      : repairEntry(repair, own, link.name.slice(isShard ? 2 : 0), parent));
    if (left !== null) repaired.push(linkTo(link.name, left));
  }
  return repaired;
}

/** Finds the file or folder that a state has at a path. */
export async function lookUp(
  dags: Dags,
  { cid }: Pick<State, 'cid'>,
  path: readonly string[],
): Promise<CID | 'absent' | 'lost'> {
  try {
    return await resolvePath(cid, path, dags.load);
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'not-found') return 'absent';
    return nullIfLost(thrown) ?? 'lost';
  }
}

/** `states` are newest first. A path that was removed is taken from the last snapshot with it. */
export async function restorable(
  dags: Dags,
  states: readonly State[],
  path: readonly string[] = [],
): Promise<Restorable> {
  const repair: Repair = { dags, folders: createFolderBlocks(dags.load), losses: [] };
  const tried: State[] = [];
  const versions: Version[] = [];
  let lastWhole: State | null = null;
  for (const state of states) {
    if (!state.isCurrent && tried.length === 0) continue;
    if (tried[0] && tried[0].removals !== state.removals) break;
    const cid = await lookUp(dags, state, path);
    if (cid === 'absent' && versions.length > 0) break;
    if (cid === 'absent') continue;
    tried.push(state);
    if (cid === 'lost') continue;
    versions.push({ cid, size: 0, state });
    if (!(await isWhole(dags, cid))) continue;
    lastWhole = state;
    break;
  }
  const left = await firstRestorable(repair, versions, path);
  return {
    found: left && { state: left.state, root: left.cid },
    skipped: left === null ? tried : tried.slice(0, tried.indexOf(left.state)),
    losses: repair.losses,
    rewrittenBlocks: repair.folders.written,
    lastWhole,
  };
}
