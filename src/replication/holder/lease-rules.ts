/** The rules that compare the leases of one name (leases.ts). */
import type { CidText, LogIndex } from '#base/brand.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import { type NameState, originOf, successorOf } from '#cluster/catalog/names/name-lineage.ts';
import type { LeasedName, LeasedPin } from '#cluster/catalog/names/query-edits.ts';
import { indexOf, kept, type Lease, type Retention } from './lease.ts';

/** What one read of the catalog and the store has shown of a lease. */
export interface Observation {
  readonly cid: CidText;
  readonly lease: Lease;
  readonly pin: LeasedPin | null;
  readonly copy: CopyStatus | undefined;
}

/** This node lacks the successor of a state (cluster/catalog/names/name-lineage.ts). */
export interface Lag {
  readonly name: string;
  /** The successor's version. */
  readonly version: LogIndex;
  /** Whether a move has left the state, so that the current version does not succeed it. */
  readonly isLeft: boolean;
  /** Whether the node is fetching the difference, for which it needs its last state. */
  readonly isCatchingUp: boolean;
}

/**
 * What is to be done about a lease: nothing for now (`keep`) or until the next round (`wait`), to
 * record it and fetch its copy (`store`), to drop the copy (`spend`), to drop it if the leader
 * agrees (`offer`), or to forget the lease and leave any copy to the usual rules (`end`).
 */
export type LeaseVerdict = 'keep' | 'wait' | 'store' | 'spend' | 'offer' | 'end';

/**
 * Rival editors may have leased several states under one index, and the catalog no longer shows
 * which of them got its entry.
 */
function newestOf(states: readonly Observation[]): Observation[] {
  const newest = Math.max(...states.map(({ lease }) => indexOf(lease)));
  return states.filter(({ lease }) => indexOf(lease) === newest);
}

/** The newest complete state, and later ones that lack only damaged files. */
function worthKeeping(states: readonly Observation[]): Observation[] {
  const complete = newestOf(states.filter(({ copy }) => copy?.state === 'pinned'));
  const later = states.filter(({ lease }) =>
    complete.every((whole) => indexOf(lease) > indexOf(whole.lease)),
  );
  // One damaged block, or a kubo that is down, must not cost the node all that it has.
  const damaged = later.filter(({ lease }) => lease.completeness !== 'never-whole');
  const withHoles = newestOf(later.filter(({ copy }) => copy?.lacksOnlyHoles));
  return [...complete, ...damaged, ...withHoles];
}

/** The versions whose copies `lastStatesOf` needs to know. */
export function successorsOf(current: LeasedName): NameState[] {
  return [current, ...current.lineage.branches.flatMap(({ end, restored }) => [end, ...restored])];
}

/**
 * What this node keeps of a name: the last states whose successor it lacks. It keeps nothing of a
 * removed name, even if a later one has the same text.
 */
export function lastStatesOf(
  ofName: readonly Observation[],
  current: LeasedName,
  copies: ReadonlyMap<CidText, CopyStatus>,
): [Observation, Lag][] {
  const { name, lineage, allocated } = current;
  const own = ofName.filter(({ lease }) => originOf(lineage, indexOf(lease)) !== 'removed');
  const bySuccessor = Map.groupBy(own, ({ cid, lease }) =>
    successorOf(lineage, { cid, index: indexOf(lease) }),
  );
  return [...bySuccessor].flatMap(([left, states]): [Observation, Lag][] => {
    const { cid, version } = left ?? current;
    const state = copies.get(cid)?.state;
    if (state === 'pinned') return [];
    const isAllocated = left === null ? current.isAllocated : allocated.includes(cid);
    // A holder that has no room for the difference must be able to make room.
    const isCatchingUp = isAllocated && state !== 'failed';
    const lag = { name, version, isLeft: left !== null, isCatchingUp };
    return worthKeeping(states).map((seen) => [seen, lag]);
  });
}

/**
 * Each fetch reads all that is new since the holder's last complete state. If it fetched the later
 * states side by side, edits would pass each before its end, and the holder would never catch up.
 * So it finishes one, even if that loses its pin, and begins no other meanwhile. Returns the leases
 * that wait for this.
 */
export function postponedOf(ofName: readonly Observation[], current: LeasedName): Observation[] {
  if (!current.isAllocated) return [];
  const byAge = ofName.toSorted((a, b) => indexOf(a.lease) - indexOf(b.lease));
  const later = byAge.slice(byAge.findLastIndex(({ copy }) => copy?.state === 'pinned') + 1);
  const running = later.find(
    ({ copy }) => copy?.lastError === null && ['queued', 'fetching'].includes(copy.state),
  );
  const missing = later.filter(({ pin, copy }) => pin?.isState && pin.isAllocated && !copy);
  if (running === undefined) return missing.slice(0, -1);
  return running.pin === null ? [running, ...missing] : missing;
}

export function retentionOf(
  { retention }: Lease,
  verdict: LeaseVerdict,
  lag: Lag | undefined,
): Retention {
  if (verdict === 'spend') return { type: 'spent' };
  if (verdict !== 'offer' || lag === undefined) return kept;
  // An offer keeps its version, or the leader's proof would never catch up with a busy name.
  if (retention.type === 'offered' && !retention.isLeft && !lag.isLeft) return retention;
  return { type: 'offered', name: lag.name, version: lag.version, isLeft: lag.isLeft };
}
