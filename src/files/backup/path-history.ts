/** Tells in which snapshots a name, or a path in it, has changed. */
import { cidText, parseCid } from '#content/ipld/cid-text.ts';
import { lookUp } from './restorable.ts';
import { covers, namesAt, type SnapshotRange } from './saved-states.ts';
import type { Snapshot } from './snapshots.ts';
import type { Contents } from './stored-dags.ts';

export interface PathChange {
  readonly snapshot: Snapshot;
  /** `unknown`: the target lacks what would tell. */
  readonly change: 'added' | 'changed' | 'removed' | 'unknown';
  readonly cid: string | null;
}

/** Oldest first. A snapshot that was limited to other names tells nothing. */
export async function changesOfPath(
  contents: Contents,
  scope: SnapshotRange,
  { name, path }: { readonly name: string; readonly path: readonly string[] },
): Promise<PathChange[]> {
  async function stateAt(snapshot: Snapshot) {
    const names = await namesAt(contents, scope, snapshot);
    if (names === null) return 'lost';
    const listed = names.find((one) => one.name === name);
    if (listed === undefined) return 'absent';
    return lookUp(contents.dags, { cid: parseCid(listed.cid, 'cid') }, path);
  }

  const changes: PathChange[] = [];
  let last: string | null = null;
  for (const snapshot of scope.snapshots.filter((one) => covers(one, name)).toReversed()) {
    const state = await stateAt(snapshot);
    if (state === 'lost') {
      changes.push({ snapshot, change: 'unknown', cid: null });
      continue;
    }
    const cid = state === 'absent' ? null : cidText(state);
    if (cid === last) continue;
    const kind = last === null ? 'added' : 'changed';
    changes.push({ snapshot, change: cid === null ? 'removed' : kind, cid });
    last = cid;
  }
  return changes;
}
