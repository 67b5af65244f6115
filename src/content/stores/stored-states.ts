/**
 * Names the states that content.sqlite stores as signs and ranges of numbers. The numbers are a
 * stored format and never change. A constant whose name ends in `Sql` is a condition for a query.
 */
import type { CID } from 'multiformats/cid';
import { dagCborCode, dagJsonCode, dagPbCode, rawCode } from '../ipld/cid-text.ts';
import type { NodeFigures, NodeId } from './node-id.ts';

// blocks.bytes

/** The size of a block that was missing or corrupt. Its row stays, because links refer to it. */
export const lostBytes = -1;
export const isLost = ({ bytes }: { readonly bytes: number }): boolean => bytes < 0;
/** The index `blocks_lost` serves exactly this text. */
export const isLostSql = 'bytes < 0';
export const isStoredSql = 'bytes >= 0';

// links.parent, links.child and nodes.id

/**
 * - `pin`: the pin's negated row number. It is the parent of its root, and has no row in `nodes`.
 * - `releasing`: 0. It keeps the nodes that a large removal has yet to release.
 * - `block`: four times the block's row number, plus its kind. Queries get the row with `>> 2`.
 * - `span`: from `firstSpan` on. It stands for neighbouring children (link-spans.ts).
 */
export type ParentKind = 'pin' | 'releasing' | 'block' | 'span';

export const releasingParent: NodeId = 0;
export const firstSpan: NodeId = 2 ** 40;

export function parentKindOf(parent: NodeId): ParentKind {
  if (parent < releasingParent) return 'pin';
  if (parent === releasingParent) return 'releasing';
  return parent < firstSpan ? 'block' : 'span';
}

export const isSpan = (node: NodeId): boolean => parentKindOf(node) === 'span';
export const isPin = (parent: NodeId): boolean => parentKindOf(parent) === 'pin';
export const isSpanSql = (column: string): string => `${column} >= ${firstSpan}`;
export const isBlockSql = (column: string): string =>
  `${column} > ${releasingParent} AND ${column} < ${firstSpan}`;

export const parentOfPin = (pin: number): NodeId => -pin;
export const pinOfParent = (parent: NodeId): number => -parent;

/** A node's kind is its codec's position here, from 1. Kind 0 is a block that is read as bytes. */
const codecsWithLinks = [dagPbCode, dagCborCode, dagJsonCode];
export const kindOfCid = (cid: Pick<CID, 'code'>): number => codecsWithLinks.indexOf(cid.code) + 1;
export const nodeOfBlock = (block: number, kind: number): NodeId => block * 4 + kind;
export const blockOf = (node: NodeId): number => Math.floor(node / 4);
export const kindOfNode = (node: NodeId): number => node % 4;
export const codecOfNode = (node: NodeId): number =>
  codecsWithLinks[kindOfNode(node) - 1] ?? rawCode;

// nodes.stamp

/**
 * - `lost`: its own block is lost, whatever its stamp says.
 * - `broken`: a block below it was damaged. The nodes above it are marked too.
 * - `doubted`: it was never hashed, or not since its pin or the whole store was doubted.
 * - `whole`: everything below it is stored and hashed, so a walk may stop here.
 */
export type Wholeness = 'lost' | 'broken' | 'doubted' | 'whole';

export const brokenStamp = -1;
export const doubtedStamp = 0;
/** The floor of a new store. A scrub's passes stamp higher, and an urgent one raises the floor. */
export const firstStamp = 1;

/** `floor` is the lowest stamp of a whole node. */
export function wholenessOf(node: Pick<NodeFigures, 'bytes' | 'stamp'>, floor: number): Wholeness {
  if (isLost(node)) return 'lost';
  if (node.stamp >= floor) return 'whole';
  return node.stamp === brokenStamp ? 'broken' : 'doubted';
}

// pins.next_try_ms

/** An unfinished pin has the time of its next attempt here, and a pinned one this mark. */
export const linkedMark = -2;

// holds.holder

/**
 * - `pin`: the row number of an unfinished pin. Its holds outlast a restart.
 * - `orphans`: 0, for the blocks that a new or outdated table has found (orphan-blocks.ts). Once
 *   every pin is complete, it gives up the blocks that a pin needs. The others stay for a week.
 * - `work`: a negative number, for an add, a push, an export or a collection of this process.
 * - `migrated`: holds no block, and marks a store with complete links (block-lists-migration.ts).
 */
export type GcLeaseKind = 'pin' | 'orphans' | 'work' | 'migrated';

export const orphansGcLease = 0;
export const migratedLease = -(2 ** 52);
export const isWorkLeaseSql = `holder < ${orphansGcLease} AND holder > ${migratedLease}`;

export function gcLeaseKindOf(gcLease: number): GcLeaseKind {
  if (gcLease === migratedLease) return 'migrated';
  if (gcLease === orphansGcLease) return 'orphans';
  return gcLease > orphansGcLease ? 'pin' : 'work';
}

/** The `block` of the `migrated` hold. With any other, the links may be incomplete. */
export const migratedMark = -1;

// loose.collection

/** The tag of a block that no pin has needed yet. See `BlockLinks.newTag` for the others. */
export const neverLinkedTag = 0;
