/**
 * Removes the kubo pins that a killed ipfs-cluster peer has left behind. A peer unpins only what is
 * in its pinset, so a pin that it has forgotten would stay in kubo after its removal here.
 *
 * An unnamed pin may also be a user's, made just after the peer removed its own. So a pin goes only
 * if the peer had it before its start, has not had it since as far as the agent saw, and the
 * catalog removed it around that start.
 */
import type { LogIndex, Ms } from '#base/brand.ts';

/** By then the mirror has made a forgotten pin again, and the peer removes it by itself. */
const aroundStartMs: Ms = 600_000;

export interface Removal {
  readonly cid: string;
  readonly index: LogIndex;
  readonly agoMs: Ms;
}

export interface LeftPinSources {
  /** The catalog's removals after an index, oldest first. */
  removals(above: LogIndex): AsyncIterable<Removal>;
  /** Whether the pin is still removed, and not because a user unpinned it in ipfs-cluster. */
  isRemovedHere(cid: string): Promise<boolean>;
  /** Whether kubo has a pin of the CID that is noted as ipfs-cluster's and looks like one. */
  isClusters(cid: string): Promise<boolean>;
  /** The state of a CID on this node's ipfs-cluster peer. */
  stateOf(cid: string): Promise<string>;
  unpin(cid: string): Promise<void>;
}

export function createLeftPins(nowMs: () => Ms) {
  let inherited = new Set<string>();
  let startedMs: Ms = 0;
  let readTo: LogIndex = 0;

  async function isLeft(from: LeftPinSources, { cid, agoMs }: Removal): Promise<boolean> {
    if (!inherited.has(cid) || Math.abs(nowMs() - agoMs - startedMs) > aroundStartMs) return false;
    if ((await from.stateOf(cid)) !== 'unpinned') return false;
    return (await from.isClusters(cid)) && from.isRemovedHere(cid);
  }

  return {
    /** The peer is about to start, and kubo has these pins of its earlier processes. */
    inherit: (cids: Iterable<string>): void => {
      inherited = new Set(cids);
      startedMs = nowMs();
      readTo = 0;
    },
    isInherited: (cid: string): boolean => inherited.has(cid),
    /** The peer knows the pin, or kubo no longer has it. */
    release: (cid: string): void => void inherited.delete(cid),
    removeAll: async (from: LeftPinSources): Promise<void> => {
      if (nowMs() > startedMs + 2 * aroundStartMs) inherited.clear();
      if (inherited.size === 0) return;
      let index = readTo;
      for await (const removal of from.removals(readTo)) {
        if (await isLeft(from, removal)) await from.unpin(removal.cid);
        inherited.delete(removal.cid);
        index = removal.index;
      }
      readTo = index;
    },
  };
}
