/**
 * What a node's store keeps across restarts, and what faults do to it: blocks that are whole or
 * corrupt, and a table of copies. The checks read the truth here, and never from a report.
 */
import type { CidText, EpochId, LogIndex, Ms } from '#base/brand.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { ScrubState } from '#replication/holder/api.ts';

/** The blocks of some content, its root first. A block is named by its CID. */
export type BlocksOf = (cid: CidText) => readonly CidText[];

export interface Row {
  state: CopyStatus['state'];
  attempts: number;
  /** When the least recent hash of one of its blocks was made. */
  hashedMs: Ms;
}

/** The last hash of a block. `pass` is the scrub's pass that made it, or null. */
export interface Hash {
  readonly atMs: Ms;
  readonly pass: string | null;
}

export interface ModelDisk {
  readonly blocks: Map<CidText, 'whole' | 'corrupt'>;
  readonly rows: Map<CidText, Row>;
  readonly leases: Map<CidText, { name: string; index: LogIndex; epoch: EpochId }>;
  /** The blocks that a new copy need not hash, as long as a complete copy has them. */
  readonly hashes: Map<CidText, Hash>;
  /** The id of the scrub's last pass. */
  pass: string | null;
  /** The last time at which the table called each copy complete, unless it does now. */
  readonly heldMs: Map<CidText, Ms>;
  /** The copies that the holder has dropped, and not completed again. */
  readonly unpinned: Set<CidText>;
  /** The states that were stored without their holes, and not dropped since. */
  readonly withHoles: Set<CidText>;
  /** When a fault last spoilt each whole copy. */
  readonly spoiltMs: Map<CidText, Ms>;
  scrub: ScrubState | null;
  /** Only reported. Writes fail while `isFull` is set. */
  capacity: number;
  isFull: boolean;
  /** The daemon that keeps the blocks is gone. */
  isDown: boolean;
  /** The agent has noticed that. It tells the store and the holder in one step. */
  isKnownDown: boolean;
  isStuck: boolean;
  /** How long a call takes at most. */
  callMs: Ms;
  hasBlocks(cid: CidText): boolean;
  /** Whether the table has the copy, and every block of it is whole. */
  isWhole(cid: CidText): boolean;
  /** Runs a fault, and records the copies that it spoils. */
  spoil(nowMs: Ms, fault: () => void): void;
}

export const usualCallMs: Ms = 0.5;

export function createModelDisk(blocksOf: BlocksOf): ModelDisk {
  const disk: ModelDisk = {
    blocks: new Map(),
    rows: new Map(),
    leases: new Map(),
    hashes: new Map(),
    pass: null,
    heldMs: new Map(),
    unpinned: new Set(),
    withHoles: new Set(),
    spoiltMs: new Map(),
    scrub: null,
    capacity: 1e9,
    isFull: false,
    isDown: false,
    isKnownDown: false,
    isStuck: false,
    callMs: usualCallMs,
    hasBlocks: (cid) => blocksOf(cid).every((block) => disk.blocks.get(block) === 'whole'),
    isWhole: (cid) => disk.rows.has(cid) && disk.hasBlocks(cid),
    spoil: (nowMs, fault) => {
      const whole = [...disk.rows.keys()].filter(disk.isWhole);
      fault();
      for (const cid of whole) if (!disk.isWhole(cid)) disk.spoiltMs.set(cid, nowMs);
    },
  };
  return disk;
}
