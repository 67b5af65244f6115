/**
 * The sizes of replication's lists, pages and queues. The simulator lowers all of them to about 5,
 * so that a few pins reach every limit.
 */

import { reportPinsMax } from '#base/wire/cluster/node-message.ts';
import { notableBytesMax } from '#cluster/catalog/replication/placements.ts';

export const limits = {
  /** Pins in one page of the catalog or the store. */
  page: 1000,
  /** Pins in one report, and copies that one answer releases. */
  report: reportPinsMax,
  /** A node with more exceptions cannot vouch for its other copies. */
  exceptions: 20_000,
  /** A holder's round stops looking for copies to check once it has this many. */
  checks: 5000,
  /** Pages that a fast scan compares in one round. */
  scanPages: 20,
  /** Copies that are dropped at once, so that they share their disk syncs. */
  drops: 64,
  /** Adds with an unknown outcome whose copies a holder protects. */
  unsettledAdds: 10_000,
  /** Leases that one round judges. */
  leases: 1000,
  /** Copies that an urgent scrub reads at once. */
  scrubWidth: 8,
  /** Copies that are read after one bad block. */
  sampledCopies: 32,
  /** Blocks that are read of each of them. */
  sampledBlocks: 64,
  /** Copies of no pin that the leader remembers for each node. */
  unpinned: 20_000,
  /** Pins with changed copies that one round of the leader examines. */
  touched: 2000,
  /** Pins that every sweep begins with, and expired pins in one round. */
  firstPins: 250,
  /** Pins whose work a limit has left undone, and which the leader remembers. */
  postponed: 4000,
  /** Actions of each type in one plan. */
  actions: 10_000,
  /** A node gets no new copies while it has this many to fetch. */
  window: 4000,
  /** Moves of the rebalancer that are under way. */
  moves: 500,
  /** Nodes that a move of this many bytes would make even count as even. */
  notableBytes: notableBytesMax,
  /** Changes in one log entry. */
  entryChanges: 250,
  /** Pins whose copies are re-hashed at once. */
  proofsRunning: 16,
  /** Pins that wait for that. */
  proofsQueued: 5000,
  /** Stored sizes that the leader remembers, of pins that found no room. */
  sizes: 10_000,
  /** Pins whose other copies are re-hashed before a node is safe to stop. */
  stopProofs: 200,
};

export type Limits = Readonly<typeof limits>;
