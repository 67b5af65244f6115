/**
 * Checks that there is disk space for a pin's mirrored copy. Placement counts only the copy in the
 * agents' own store, but ipfs-cluster keeps another in kubo, usually on the same disk. A full disk
 * costs a node its leadership, and the next leader would then fill its own. So a pin waits until
 * every node that is to get it has space.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { Wanted } from './mirrored-pin.ts';

/** Kept free on every disk, because the agent needs space and peers' reports are a little old. */
const reserveBytes = 1024 ** 3;
/** How long a pin is counted for the other nodes. After that their reported free space applies. */
const fetchMsUsual: Ms = 900_000;
const underWayMax = 10_000;

export interface MirrorCapacityDeps {
  readonly daemons: () => Daemons;
  /** The last reported free space on a node's data disk; null if it has not reported. */
  readonly bytesFreeOf: (node: PeerId) => number | null;
  readonly nowMs: () => Ms;
  /** There is then no second copy, and placement has checked the space for the only one. */
  readonly kuboIsStore?: boolean;
}

export type MirrorCapacity = ReturnType<typeof createMirrorCapacity>;

type Pin = Pick<Wanted, 'cid' | 'bytes'>;

interface UnderWay {
  readonly nodes: readonly PeerId[];
  readonly bytes: number;
  readonly untilMs: Ms;
}

export function createMirrorCapacity(deps: MirrorCapacityDeps) {
  const underWay = new Map<string, UnderWay>();
  /** The bytes in transit to each node. */
  const coming = new Map<PeerId, number>();
  let own: { readonly node: PeerId; readonly bytesFree: number | null } | null = null;

  function add(nodes: readonly PeerId[], bytes: number): void {
    for (const node of nodes) coming.set(node, (coming.get(node) ?? 0) + bytes);
  }

  function forget(cid: string): void {
    const { nodes, bytes } = underWay.get(cid) ?? { nodes: [], bytes: 0 };
    underWay.delete(cid);
    add(nodes, -bytes);
  }

  function count(cid: string, pin: UnderWay): void {
    forget(cid);
    const [oldest] = underWay.keys();
    if (oldest !== undefined && underWay.size >= underWayMax) forget(oldest);
    underWay.set(cid, pin);
    add(pin.nodes, pin.bytes);
  }

  function left(node: PeerId): number {
    if (deps.kuboIsStore) return Number.POSITIVE_INFINITY;
    const bytesFree = (own?.node === node ? own.bytesFree : null) ?? deps.bytesFreeOf(node);
    return (bytesFree ?? Number.POSITIVE_INFINITY) - reserveBytes - (coming.get(node) ?? 0);
  }

  return {
    /** Refreshes the local free space before a round. Kubo may have a disk of its own. */
    refresh: async (self: PeerId): Promise<void> => {
      for (const [cid, { untilMs }] of underWay) if (untilMs <= deps.nowMs()) forget(cid);
      const { folder } = deps.daemons().one('ipfs').view();
      own = { node: self, bytesFree: folder === null ? null : await freeBytesOf(folder) };
    },
    /** The first of these nodes that lacks space for the pin, or null. */
    lacking: ({ cid, bytes }: Pin, nodes: readonly PeerId[]): PeerId | null => {
      const counted = underWay.get(cid)?.nodes ?? [];
      return nodes.find((node) => !counted.includes(node) && left(node) < bytes) ?? null;
    },
    /** Counts a pin whose blocks go into the local kubo and then to the other nodes. */
    begin: ({ cid, bytes }: Pin, nodes: readonly PeerId[]): void => {
      const untilMs = underWay.get(cid)?.untilMs ?? Number.POSITIVE_INFINITY;
      count(cid, { nodes, bytes, untilMs });
    },
    /**
     * The local disk now reflects the pin. Retries don't extend how long it counts for the others.
     */
    arrived: (cid: string): void => {
      const pin = underWay.get(cid);
      if (pin === undefined) return;
      const nodes = pin.nodes.filter((node) => node !== own?.node);
      count(cid, { ...pin, nodes, untilMs: Math.min(pin.untilMs, deps.nowMs() + fetchMsUsual) });
    },
  };
}
