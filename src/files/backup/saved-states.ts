/** Collects the states of names and pins from the lists of snapshots, for `restorable`. */
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { isLoss, nullIfLost } from './repository.ts';
import type { State } from './restorable.ts';
import { readList, readWholeList } from './snapshot-files.ts';
import { type Listed, type ListedName, liveAmong, type Snapshot } from './snapshots.ts';
import type { Contents } from './stored-dags.ts';

/** The snapshots that a command may take from. */
export interface SnapshotRange {
  /** Newest first. The first one says what exists. */
  readonly snapshots: readonly [Snapshot, ...Snapshot[]];
  /** Lost content must not be replaced with an older version. */
  readonly isExact: boolean;
}

export const rangeOfOne = (snapshot: Snapshot): SnapshotRange => ({
  snapshots: [snapshot],
  isExact: true,
});

/** Leaves out the abandoned snapshots. null if there is no other. */
export function rangeOfAll({ snapshots }: Pick<Contents, 'snapshots'>): SnapshotRange | null {
  const [newest, ...older] = liveAmong(snapshots);
  return newest === undefined ? null : { snapshots: [newest, ...older], isExact: false };
}

/** Whether the snapshot was meant to save this name, or a pin without one. */
export const covers = ({ manifest: { only } }: Snapshot, name: string | undefined): boolean =>
  only === null || only.includes(name ?? '');

export async function namesOf(list: AsyncIterable<Listed>): Promise<ListedName[]> {
  const names: ListedName[] = [];
  for await (const entry of list) {
    if (entry.type !== 'name') break;
    names.push(entry);
  }
  return names;
}

/** null if both the list and the catalog of an older snapshot are lost. */
export async function namesAt(
  contents: Contents,
  scope: SnapshotRange,
  snapshot: Snapshot,
): Promise<ListedName[] | null> {
  if (snapshot !== scope.snapshots[0])
    return namesOf(readList(contents, snapshot)).catch(nullIfLost);
  const all = await namesOf(readWholeList(contents, snapshot)).catch(nullIfLost);
  return all ?? namesOf(readList(contents, snapshot));
}

function addStates(
  states: Map<string, State>,
  snapshot: Snapshot,
  listed: ListedName,
  cids: readonly string[],
): void {
  for (const text of cids) {
    const known = states.get(text);
    const isCurrent = text === listed.cid;
    const wasSaved =
      known?.wasSaved ||
      (covers(snapshot, listed.name) && !snapshot.manifest.pinsMissing.includes(text));
    if (known?.isCurrent) {
      states.set(text, { ...known, wasSaved });
      continue;
    }
    // A name drops versions between its kept ones, so the oldest list tells a version's place.
    states.delete(text);
    states.set(text, { cid: parseCid(text, 'cid'), snapshot, listed, isCurrent, wasSaved });
  }
}

/** The distinct states of each name, newest first. */
export async function statesOfNames(
  contents: Contents,
  scope: SnapshotRange,
  names: readonly string[],
): Promise<Map<string, State[]>> {
  // A name has one map of states for each time that it was made.
  const all = new Map(names.map((name) => [name, [new Map<string, State>()]]));
  for (const snapshot of names.length === 0 ? [] : scope.snapshots) {
    const entries = await namesAt(contents, scope, snapshot);
    if (entries === null) continue;
    const byName = new Map(entries.map((one) => [one.name, one]));
    for (const [name, incarnations] of all) {
      const listed = byName.get(name);
      const states = present(incarnations.at(-1), 'the states of a name');
      if (listed)
        addStates(states, snapshot, listed, scope.isExact ? [listed.cid] : listed.versions);
      else if (states.size > 0 && covers(snapshot, name)) incarnations.push(new Map());
    }
  }
  const joined = (incarnations: Map<string, State>[]): State[] =>
    incarnations.flatMap((states, removals) =>
      [...states.values()].map((one) => ({ ...one, removals })),
    );
  return new Map([...all].map(([name, incarnations]) => [name, joined(incarnations)]));
}

/** A CID has one state, or none. One that is no pin may still be a file or folder inside one. */
export async function statesOfCid(
  contents: Contents,
  { snapshots }: SnapshotRange,
  text: string,
): Promise<State[]> {
  const state = { cid: parseCid(text, 'cid'), isCurrent: true, wasSaved: true };
  for (const snapshot of snapshots)
    try {
      for await (const listed of readList(contents, snapshot))
        if (listed.type === 'pin' && listed.cid === text) return [{ ...state, snapshot, listed }];
    } catch (thrown) {
      nullIfLost(thrown);
    }
  const [stored] = await contents.dags.statesOf([state.cid]);
  if (stored === 'lost' && !contents.dags.wasWhole(state.cid)) return [];
  return [{ ...state, snapshot: snapshots[0], listed: undefined }];
}

/**
 * The CIDs of the pins with this name, in the newest snapshot that has any. The versions of a name
 * are pinned under that name too, and are left out. Throws `damaged` at a snapshot that it can't
 * read, because an older pin with the name may have other content.
 */
export async function cidsOfPinName(
  contents: Contents,
  { snapshots }: SnapshotRange,
  name: string,
): Promise<string[]> {
  for (const snapshot of snapshots) {
    const pinned: string[] = [];
    let versions: readonly string[] = [];
    try {
      for await (const listed of readList(contents, snapshot)) {
        if (listed.name !== name) continue;
        if (listed.type === 'pin') pinned.push(listed.cid);
        else versions = [listed.cid, ...listed.versions];
      }
    } catch (thrown) {
      if (!isLoss(thrown)) throw thrown;
      throw new AgentError(
        'damaged',
        `the list and catalog of snapshot ${snapshot.manifest.id} are lost, so the pin called ` +
          `${name} is unknown. Give its CID, or choose another snapshot with --snapshot`,
      );
    }
    const cids = pinned.filter((cid) => !versions.includes(cid));
    if (cids.length > 0) return cids;
  }
  return [];
}
