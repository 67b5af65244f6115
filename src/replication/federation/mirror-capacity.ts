/**
 * Room for a pin's second copy. Placement counts the one in the agents' own store; what is in
 * ipfs-cluster lies in kubo, mostly on the same disk. A full disk takes a node's lead away, and the
 * next leader would go on filling its own: so a pin waits until all who are to get it have room.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { Daemons } from '../../daemons/local-daemons.ts';
import { freeBytesOf } from '../../store/disk.ts';
import type { Wanted } from './mirrored-pin.ts';

/** Stays free on every disk: the agent needs it, and what others said is some time old. */
const reserveBytes = 1024 ** 3;
/** The others have this long to fetch a pin; after that their disks tell. */
const fetchMsUsual: Ms = 900_000;
const underWayMax = 10_000;

export interface MirrorCapacityDeps {
  readonly daemons: () => Daemons;
  /** On the disk of a node's data folder, as it said last; null: it has said nothing. */
  readonly bytesFreeOf: (node: PeerId) => number | null;
  readonly nowMs: () => Ms;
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
  /** All that is under way to a node. */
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
    const bytesFree = (own?.node === node ? own.bytesFree : null) ?? deps.bytesFreeOf(node);
    return (bytesFree ?? Number.POSITIVE_INFINITY) - reserveBytes - (coming.get(node) ?? 0);
  }

  return {
    /** Before a round of this node, whose kubo may have a disk of its own. */
    look: async (self: PeerId): Promise<void> => {
      for (const [cid, { untilMs }] of underWay) if (untilMs <= deps.nowMs()) forget(cid);
      const { folder } = deps.daemons().one('ipfs').view();
      own = { node: self, bytesFree: folder === null ? null : await freeBytesOf(folder) };
    },
    /** The first of these nodes that has no room for it, or null. */
    lacking: ({ cid, bytes }: Pin, nodes: readonly PeerId[]): PeerId | null => {
      const counted = underWay.get(cid)?.nodes ?? [];
      return nodes.find((node) => !counted.includes(node) && left(node) < bytes) ?? null;
    },
    /** Its blocks go into this node's kubo, and then to the others. */
    begin: ({ cid, bytes }: Pin, nodes: readonly PeerId[]): void => {
      const untilMs = underWay.get(cid)?.untilMs ?? Number.POSITIVE_INFINITY;
      count(cid, { nodes, bytes, untilMs });
    },
    /** This node's disk tells from now on. Tried again and again it is not counted for ever. */
    arrived: (cid: string): void => {
      const pin = underWay.get(cid);
      if (pin === undefined) return;
      const nodes = pin.nodes.filter((node) => node !== own?.node);
      count(cid, { ...pin, nodes, untilMs: Math.min(pin.untilMs, deps.nowMs() + fetchMsUsual) });
    },
  };
}
