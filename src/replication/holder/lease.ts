/**
 * One lease (leases.ts): its states, and the steps between them. The steps assert what may follow
 * what, because a wrong one deletes a copy.
 */
import { assert } from '#base/assert.ts';
import type { LogIndex, Ms } from '#base/brand.ts';

interface Terms {
  /** The name whose later versions end the wait; null if several rely on the copy. */
  readonly name: string | null;
  /** The highest index at which an editor has read its name. */
  readonly index: LogIndex;
}

/** Whether an entry relies on the lease. */
type Reliance =
  /** Only uploads have asked for the copy. */
  | { readonly type: 'none' }
  /** An entry may still come. */
  | ({ readonly type: 'awaited' } & Terms)
  /** The catalog has shown that no further entry can rely on `index`. */
  | ({ readonly type: 'fenced' } & Terms);

/**
 * The store's row of the lease. One of an `other-epoch` is from before a restore or a forced epoch,
 * and its entry may have been lost.
 */
type Row = 'missing' | 'stored' | 'other-epoch';

/**
 * A copy that `was-whole` was seen complete, or may have been before this process started. A
 * `last-state` is whole now, and this node lacks its successor.
 */
type Completeness = 'never-whole' | 'was-whole' | 'last-state';

/** Unless it is `kept`, the lease is closed and its copy has no pin. */
export type Retention =
  | { readonly type: 'kept' }
  | { readonly type: 'spent' }
  /** The last state of its name here. It may go once others have `version` or a later one. */
  | ({ readonly type: 'offered' } & Offer);

interface Offer {
  readonly name: string;
  readonly version: LogIndex;
  readonly isLeft: boolean;
}

export const kept: Retention = { type: 'kept' };

/** Stands among the uploads for an add that a restart has cut off. */
const interruptedAdd = Symbol('an interrupted add');

export interface Lease {
  reliance: Reliance;
  row: Row;
  completeness: Completeness;
  retention: Retention;
  /** Until when each upload needs the copy. */
  readonly uploads: Map<string | typeof interruptedAdd, Ms>;
  /** The calls that are storing the copy now. */
  storing: number;
  /** The re-hashes that are reading the copy for the leader. */
  rehashes: number;
  /** Counts the changes, so that no verdict rests on a read from before the last one. */
  changes: number;
  changedMs: Ms;
  /** `completeness` reflects the log up to this entry. */
  judgedThrough: LogIndex;
}

/** A lease as the store has it. An empty name stands for none, and index 0 for no reliance. */
export interface StoredTerms {
  readonly name: string;
  readonly index: LogIndex;
}

export function newLease(judgedThrough: LogIndex): Lease {
  return {
    reliance: { type: 'none' },
    row: 'missing',
    completeness: 'never-whole',
    retention: kept,
    uploads: new Map(),
    storing: 0,
    rehashes: 0,
    changes: 0,
    changedMs: 0,
    judgedThrough,
  };
}

/** The name of which the copy is a state; null if there is none, or more than one. */
export const nameOf = ({ reliance }: Lease): string | null =>
  reliance.type === 'none' ? null : reliance.name;

export function indexOf({ reliance }: Lease): LogIndex {
  assert(reliance.type !== 'none', 'the lease of a state has an index');
  return reliance.index;
}

export function storedTermsOf({ reliance }: Lease): StoredTerms {
  if (reliance.type === 'none') return { name: '', index: 0 };
  return { name: reliance.name ?? '', index: reliance.index };
}

/** Whether an entry, an upload or a running call may still need the copy. */
export function isOpen({ reliance, storing, uploads }: Lease, nowMs: Ms): boolean {
  for (const [id, untilMs] of uploads) if (untilMs <= nowMs) uploads.delete(id);
  return reliance.type === 'awaited' || storing > 0 || uploads.size > 0;
}

/** Voids the last verdict, and any that is being worked out. It comes before any new use. */
export function touch(lease: Lease, nowMs: Ms): void {
  lease.changes += 1;
  lease.changedMs = nowMs;
  lease.retention = kept;
}

/** The store's row is about to be written again, in this epoch. */
export function joinEpoch(lease: Lease): void {
  if (lease.row === 'other-epoch') lease.row = 'stored';
}

/** An entry may now rely on the lease, besides any that could before. */
export function relyOn(lease: Lease, { name, index }: Terms): void {
  assert(lease.retention.type === 'kept', 'an entry relies only on a copy that is kept');
  const { reliance, row } = lease;
  const earlier = reliance.type === 'awaited' && row !== 'other-epoch' ? reliance : { name, index };
  lease.reliance = {
    type: 'awaited',
    name: earlier.name === name ? name : null,
    index: Math.max(earlier.index, index),
  };
  joinEpoch(lease);
}

/** Takes in the store's row. The entry of an interrupted add is awaited until `addEndsMs`. */
export function restore(
  lease: Lease,
  stored: StoredTerms & { readonly isOfEpoch: boolean },
  addEndsMs: Ms,
): void {
  assert(lease.row === 'missing', 'a row is read only once');
  const { name, index } = stored;
  if (index > 0) relyOn(lease, { name: name === '' ? null : name, index });
  else lease.uploads.set(interruptedAdd, addEndsMs);
  lease.row = stored.isOfEpoch ? 'stored' : 'other-epoch';
  lease.judgedThrough = 0;
  noteWhole(lease);
}

/** The catalog has the entry of this state already. */
export function adoptState(lease: Lease, terms: Terms): void {
  assert(lease.reliance.type !== 'awaited', 'a pin does not end the wait for another entry');
  lease.reliance = { type: 'fenced', ...terms };
}

/** The catalog refuses every entry whose editor has read its name before `bound`. */
export function fenceBelow(lease: Lease, bound: LogIndex): void {
  const { reliance } = lease;
  if (reliance.type === 'awaited' && reliance.index < bound)
    lease.reliance = { ...reliance, type: 'fenced' };
}

export function noteWhole(lease: Lease): void {
  if (lease.completeness === 'never-whole') lease.completeness = 'was-whole';
}

export function noteLastState(lease: Lease, isLast: boolean): void {
  if (lease.completeness === 'never-whole') assert(!isLast, 'a last state was seen whole');
  else lease.completeness = isLast ? 'last-state' : 'was-whole';
}

export function retain(lease: Lease, retention: Retention, nowMs: Ms): void {
  if (retention.type !== 'kept') {
    assert(!isOpen(lease, nowMs), 'only a closed lease gives up its copy');
    assert(lease.row !== 'other-epoch', 'a lease of another epoch gives up no copy');
  }
  lease.retention = retention;
}
