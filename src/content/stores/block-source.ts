/** A place besides the members' stores that a block can be fetched from. */
import type { CID } from 'multiformats/cid';

/** Twice the largest block that IPFS nodes exchange. */
export const blockBytesMax = 4 * 1024 * 1024;

export interface BlockSource {
  /** For error messages, such as `the local kubo`. */
  readonly name: string;
  /** Whether its blocks already take up space in this node's store. */
  readonly isStore?: boolean;
  /** False if asking is pointless now. @default true */
  isUsable?(): boolean;
  /** The block, not verified; null if the source does not have it. */
  get(cid: CID, signal: AbortSignal): Promise<Uint8Array | null>;
}

const inStore = new WeakSet<Uint8Array>();

/** Marks a block that was read from the kubo that is also this node's store. */
export const markInStore = (bytes: Uint8Array): void => void inStore.add(bytes);

/** Whether storing this block needs neither a write nor space. */
export const isInStore = (bytes: Uint8Array): boolean => inStore.has(bytes);
