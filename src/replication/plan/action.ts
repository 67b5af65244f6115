/**
 * The planner's actions, as data with reason codes; the callers render the text. Every catalog
 * change is a compare-and-set on the version that it was computed from, so a stale plan has no
 * effect. `hurry` is only a message to a node and deletes nothing.
 */
import type { CidText, LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { type Move, moveReason, standInReason } from './moves.ts';

export type ExclusionCode =
  | 'role' // leechers and witnesses hold no copies
  | 'rule' // it does not match the pin's rule
  | 'suspect'
  | 'failed'
  | 'draining'
  | 'flapping' // chosen only if the minimum cannot be reached otherwise
  | 'nearly-full' // likewise
  | 'not-vouching' // a copy there would not count; chosen only for a new pin's minimum
  | 'no-room'
  | 'holds-already'
  | 'copy-failed'; // it is allocated this pin and cannot fetch or store it

/** Why a node was not chosen for a copy. */
export interface Exclusion {
  readonly peer: PeerId;
  readonly code: ExclusionCode;
  /** With `no-room`: what is free, and what would be needed. */
  readonly bytesFree?: number;
  readonly bytesNeeded?: number;
}

export type LostCode =
  | 'not-a-member'
  | 'role'
  | 'gone' // for longer than the grace
  | 'not-vouching' // likewise
  | 'copy-failed'
  | 'draining';

/** An allocated copy that isn't counted on any more. */
export interface LostCopy {
  readonly peer: PeerId;
  readonly code: LostCode;
  readonly goneForMs: Ms | null;
}

/** The allocation that a change is for. With `name`, it follows the edits of that name. */
export interface AllocationTarget {
  readonly cid: CidText;
  readonly name?: string;
  readonly expectedVersion: LogIndex;
}

interface TrimReason {
  /** `-failed`: a copy that was added for that reason is removed, as it cannot be fetched. */
  readonly code: 'above-max' | 'rule' | 'moved' | 'move-failed' | 'zone-failed';
  readonly max: number;
}

export type Action =
  | {
      readonly type: 'allocate';
      readonly cid: CidText;
      readonly peers: readonly PeerId[];
      readonly expectedVersion: LogIndex;
      readonly reason: { readonly code: 'new-pin'; readonly wanted: number };
      /** Set if it is to pass a pause. */
      readonly isAwaited?: true;
    }
  | (AllocationTarget & {
      readonly type: 'reallocate';
      /** All of the old allocation and the added ones: copies are added before any is dropped. */
      readonly peers: readonly PeerId[];
      readonly added: readonly PeerId[];
      readonly bytes: number;
      /** The added copy takes the place of another. */
      readonly move?: Move;
      /** Set for copies that a write waits for: of a name, its stand-ins. They pass a pause. */
      readonly isAwaited?: true;
      readonly reason: {
        readonly code: 'below-min' | 'below-max' | 'rule' | 'zone' | 'rebalance';
        readonly standing: number;
        readonly wanted: number;
        readonly lost: readonly LostCopy[];
      };
    })
  | {
      readonly type: 'trim';
      readonly cid: CidText;
      readonly peers: readonly PeerId[];
      readonly remove: readonly PeerId[];
      /** The remaining verified copies. The entry is proposed only once all are proved. */
      readonly reliesOn: readonly PeerId[];
      readonly expectedVersion: LogIndex;
      readonly reason: TrimReason;
    }
  | (AllocationTarget & {
      /** Marks holders of a name as leaving (name-copies.ts). It lets nobody delete anything. */
      readonly type: 'retire';
      readonly peers: readonly PeerId[];
      readonly remove: readonly PeerId[];
      readonly reason: TrimReason;
      /** The allocation's reason until they have left. */
      readonly during: string;
    })
  | {
      /** The allocation stays; copies outside of it may go, since these are verified. */
      readonly type: 'release';
      readonly cid: CidText;
      readonly peers: readonly PeerId[];
      readonly strays: readonly PeerId[];
      readonly reliesOn: readonly PeerId[];
      readonly expectedVersion: LogIndex;
      readonly reason: { readonly code: 'held-outside-allocation' };
    }
  | {
      readonly type: 'expire';
      readonly cid: CidText;
      /** Version of the pin's policy. */
      readonly expectedVersion: LogIndex;
      readonly reason: { readonly code: 'expired'; readonly expiredAtMs: Ms };
    }
  | {
      readonly type: 'hurry';
      readonly peer: PeerId;
      readonly cid: CidText;
      readonly reason: { readonly code: 'not-reported' | 'copy-failed' };
    };

/** A pin that gets fewer copies than it should, with each node's reason. */
export interface Shortfall {
  readonly cid: CidText;
  readonly wanted: number;
  readonly found: number;
  readonly excluded: readonly Exclusion[];
}

function reasonOf(action: Extract<Action, { type: 'reallocate' }>): string {
  if (action.move !== undefined) return moveReason(action.move);
  const isStandIn = action.isAwaited && action.name !== undefined;
  return isStandIn ? standInReason(action.added) : action.reason.code;
}

/** The command that an action proposes, or null for a hint. */
export function commandOf(action: Action, term: Term): SimpleCommand | null {
  switch (action.type) {
    case 'allocate':
    case 'reallocate':
    case 'trim':
    case 'release':
      return {
        type: 'allocation.set',
        cid: action.cid,
        peers: [...action.peers],
        expectedVersion: action.expectedVersion,
        reliesOn: 'reliesOn' in action ? [...action.reliesOn] : [],
        term,
        reason: action.type === 'reallocate' ? reasonOf(action) : action.reason.code,
        ...('name' in action && { name: action.name }),
        ...('isAwaited' in action && { isAwaited: true }),
      };
    case 'retire':
      return {
        type: 'allocation.set',
        cid: action.cid,
        name: action.name,
        peers: [...action.peers, ...action.remove],
        expectedVersion: action.expectedVersion,
        reliesOn: [],
        term,
        reason: action.during,
        leaving: { peers: [...action.remove], reason: action.reason.code },
      };
    case 'expire':
      return {
        type: 'pin.rm',
        cid: action.cid,
        expectedVersion: action.expectedVersion,
        automatic: true,
      };
    case 'hurry':
      return null;
  }
}
