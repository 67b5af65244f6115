/**
 * Estimates what a new machine would receive: the copies that pins lack, and then its share of the
 * others, as far as zones and rules let them move there. It does no I/O.
 */

import type { PeerId } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import { matches } from '#base/wire/files/pin-rule.ts';
import type { PinGroup } from '#cluster/catalog/fleet/query-monitoring.ts';
import { mayMove, type Site } from '#cluster/catalog/replication/placements.ts';

export type Arrival = Answer<'ArrivalOutcome'>;

export interface Newcomer extends Pick<Site, 'zone' | 'tags'> {
  /** The capacity of its store. */
  readonly bytes: number;
}

export interface StoringNode extends Site {
  readonly bytesStored: number;
  readonly bytesFree: number;
}

export interface ArrivalEstimate {
  count(group: PinGroup): void;
  /** `hold` says why no copy moves, or is null. */
  finish(hold: string | null): Arrival;
}

/** A node takes no copies beyond this part of its capacity. */
const fillMax = 0.95;
const bisections = 50;

export function createArrivalEstimate(
  newcomer: Newcomer,
  nodes: readonly StoringNode[],
): ArrivalEstimate {
  const to: Site = { ...newcomer, peer: '', name: '' };
  const byPeer = new Map(nodes.map((node) => [node.peer, node]));
  /** For each node, the pins that it holds and those of them that could move. */
  const held = new Map<PeerId, { pins: number; movable: number }>();
  const total = { pins: 0, missing: 0, missingBytes: 0, movable: 0 };

  function count({ peers, max, on, pins, bytes }: PinGroup): void {
    const holders = peers.flatMap((peer) => byPeer.get(peer) ?? []);
    const isShort = holders.filter((node) => matches(on, node)).length < max;
    const givers = isShort ? [] : holders.filter((from) => mayMove(on, holders, { from, to }));
    total.pins += pins;
    if (givers.length > 0) total.movable += pins;
    if (isShort && holders.length > 0 && matches(on, to)) {
      total.missing += pins;
      total.missingBytes += bytes;
    }
    for (const node of holders) {
      const own = held.get(node.peer) ?? { pins: 0, movable: 0 };
      own.pins += pins;
      if (givers.includes(node)) own.movable += pins;
      held.set(node.peer, own);
    }
  }

  /** What the node gives away until it is down to this fill. */
  function giftOf({ peer, bytesStored, bytesFree }: StoringNode, fill: number): number {
    const { pins = 0, movable = 0 } = held.get(peer) ?? {};
    const surplus = bytesStored - fill * (bytesStored + bytesFree);
    return Math.max(0, Math.min(surplus, (bytesStored * movable) / Math.max(1, pins)));
  }

  const sumOf = (of: (node: StoringNode) => number): number =>
    nodes.reduce((sum, node) => sum + of(node), 0);

  function finish(hold: string | null): Arrival {
    const copies = sumOf(({ peer }) => held.get(peer)?.pins ?? 0);
    const copyBytes = sumOf(({ bytesStored }) => bytesStored) / Math.max(1, copies);
    const room = fillMax * newcomer.bytes;
    // A pin by CID records no size.
    const bytesMissing = Math.min(room, total.missingBytes || total.missing * copyBytes);
    // The new machine takes one copy of a pin at most.
    const movedMax = hold === null ? Math.min(room - bytesMissing, total.movable * copyBytes) : 0;
    let low = 0;
    let high = 1;
    for (let i = 0; i < bisections; i++) {
      const fill = (low + high) / 2;
      const taken = Math.min(movedMax, fill * newcomer.bytes - bytesMissing);
      if (sumOf((node) => giftOf(node, fill)) > Math.max(0, taken)) low = fill;
      else high = fill;
    }
    const from = nodes
      .map((node) => ({ node: node.name, bytes: Math.round(giftOf(node, high)) }))
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => b.bytes - a.bytes);
    const bytesMoved = from.reduce((sum, { bytes }) => sum + bytes, 0);
    const bytes = bytesMissing + bytesMoved;
    return {
      bytesMissing: Math.round(bytesMissing),
      bytesMoved,
      pins: Math.min(total.pins, Math.round(bytes / Math.max(1, copyBytes))),
      fill: bytes / newcomer.bytes,
      from,
      notes: hold === null ? [] : [hold],
    };
  }

  return { count, finish };
}
