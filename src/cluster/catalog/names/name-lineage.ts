/**
 * Relates a state that a node keeps on a lease to the versions of its name. Such a state has no
 * row. It is known only by the name's text and by its *index*: it has every edit up to that entry.
 *
 * An edit builds on the version before it, but a move does not. So the *successor* of a state, the
 * version whose copies make it needless, is the last one that edits made before the next move.
 */
import type { CidText, LogIndex } from '#base/brand.ts';
import type { NameRecord, NameVersion } from './names.ts';

export type NameState = Pick<NameVersion, 'cid' | 'version'>;

/** The edits between two moves. Their states have an index from `from` to below `until`. */
export interface Branch {
  readonly from: LogIndex;
  /** The version of the move that left them. */
  readonly until: LogIndex;
  /** The last version that they made. */
  readonly end: NameState;
  /** The later versions that have brought back one of their states, each with its index. */
  readonly restored: readonly (NameState & { readonly index: LogIndex })[];
}

export interface Lineage {
  /** A state with a lower index belongs to a removed name. 0 if that is not known. */
  readonly removedBelow: LogIndex;
  /** A state with this index or a higher one belongs to this name. */
  readonly ownFrom: LogIndex;
  /** The branches whose end the name still keeps. */
  readonly branches: readonly Branch[];
}

export type StateOrigin = 'own' | 'removed' | 'unknown';

/** `versions` are newest first. */
export function branchesOf(versions: readonly NameVersion[]): Branch[] {
  const moves = versions.filter(({ edit }) => edit === undefined);
  return moves.flatMap(({ version: until }, at): Branch[] => {
    const end = versions.find(({ version }) => version < until);
    if (end?.edit === undefined) return [];
    const from = moves[at + 1]?.version ?? 0;
    const restored = moves.flatMap(({ cid, version, restoresIndex: index = -1 }) =>
      from <= index && index < until ? { cid, version, index } : [],
    );
    return [{ from, until, end: { cid: end.cid, version: end.version }, restored }];
  });
}

/**
 * `fence` is that of the leases, which every removal of a name raises. A name without
 * `sinceIndex` is known to own only the states that follow the fence or its oldest kept version.
 */
export function lineageOf({ versions, settings }: NameRecord, fence: LogIndex): Lineage {
  const { sinceIndex } = settings;
  const oldest = versions.at(-1) ?? versions[0];
  return {
    removedBelow: sinceIndex ?? 0,
    ownFrom: sinceIndex ?? Math.min(fence, oldest.version),
    branches: branchesOf(versions),
  };
}

export function originOf({ removedBelow, ownFrom }: Lineage, index: LogIndex): StateOrigin {
  if (index < removedBelow) return 'removed';
  return index < ownFrom ? 'unknown' : 'own';
}

/**
 * The successor of a state that a move has left. Returns null if the current version succeeds it,
 * which is also so once the name has released the end of its branch. Rival states have one index,
 * so neither succeeds the other.
 */
export function successorOf(
  { branches }: Pick<Lineage, 'branches'>,
  { cid, index }: { readonly cid?: CidText | undefined; readonly index: LogIndex },
): NameState | null {
  const branch = branches.find(({ from, until }) => from <= index && index < until);
  if (branch === undefined) return null;
  return branch.restored.find((one) => one.index > index || one.cid === cid) ?? branch.end;
}
