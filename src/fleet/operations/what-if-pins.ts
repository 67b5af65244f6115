/** Sums up what a loss means for the pins: what is lost, what is short, and what repairs copy. */

import { setImmediate as yieldToLoop } from 'node:timers/promises';
import type { CidText, PeerId } from '#base/brand.ts';
import type { GapsAnswer } from '#base/wire/cluster/node-message.ts';
import { isPackPin } from '#base/wire/files/pin-kind.ts';
import type { PinGroup } from '#cluster/catalog/fleet/query-monitoring.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import { type Gone, noFacts } from '#cluster/prediction/facts.ts';
import { outcomeOf } from '#cluster/prediction/outcome.ts';
import type { Replication } from '#replication/api.ts';
import { type AssumedMember, createGroupPlanner } from './what-if-rules.ts';

const gapPagesMax = 30;
const gapsPerSlice = 50;
const pinsPerQuery = 500;

export interface PinSums {
  pins: number;
  pinsBelowMin: number;
  pinsLost: number;
  pinsStayingBelowMin: number;
  bytesToCopy: number;
}

export interface PinTally {
  add(group: PinGroup): void;
  /** Corrects the sums for incomplete copies. Returns false if the leader did not name them all. */
  correct(gaps: Replication['gaps'], query: CatalogQuery): Promise<boolean>;
  sums(): PinSums;
}

type Gaps = GapsAnswer['pins'];

/** A busy name's states are passed before a report names them, so the leader names its holders. */
async function gapsOfNames(names: NonNullable<GapsAnswer['names']>, query: CatalogQuery) {
  const peersOf = new Map(names.map(({ name, peers }) => [name, peers]));
  const heads =
    names.length === 0 ? [] : await query('names.heads', { names: [...peersOf.keys()] });
  return heads.map(({ name, pin, states }) => ({
    pin,
    cids: states.map(({ cid }) => cid),
    peers: peersOf.get(name) ?? [],
  }));
}

export function createPinTally(
  members: readonly AssumedMember[],
  gone: readonly Gone[],
  repairs: boolean,
): PinTally {
  const plan = createGroupPlanner(members);
  const counting = new Set(members.filter((one) => !one.isUnknown).map(({ peerId }) => peerId));
  const staying = new Set(members.filter((one) => !one.isGone).map(({ peerId }) => peerId));
  const sums = { pins: 0, pinsBelowMin: 0, pinsLost: 0, pinsStayingBelowMin: 0, bytesToCopy: 0 };

  /** Adds a group's outcome to the sums, or takes it off again. */
  function tally(group: PinGroup, gaps: readonly PeerId[], sign: 1 | -1): void {
    const { peers, min } = group;
    const holders = peers.filter((peer) => counting.has(peer) && !gaps.includes(peer));
    const holdings = [{ pins: group.pins, min, holders }];
    const [fate] = outcomeOf({ ...noFacts, holdings }, gone).belowMin;
    const isWhole = holders.length === peers.length && peers.every((peer) => staying.has(peer));
    const repair = isWhole || fate?.copies === 0 ? null : plan(group, gaps);
    const added = repairs ? (repair?.added ?? 0) : 0;
    sums.bytesToCopy += sign * added * group.bytes;
    if (fate === undefined) return;
    const pins = sign * group.pins;
    sums.pinsBelowMin += pins;
    if (fate.copies === 0 && peers.length > 0) sums.pinsLost += pins;
    if (fate.copies + added + (repair?.refetched ?? 0) < min) sums.pinsStayingBelowMin += pins;
  }

  function recount(group: PinGroup, gaps: readonly PeerId[]): void {
    tally(group, [], -1);
    tally(group, gaps, 1);
  }

  async function recountPins(gaps: Gaps, query: CatalogQuery): Promise<void> {
    for (let at = 0; at < gaps.length; at += pinsPerQuery) {
      const page = gaps.slice(at, at + pinsPerQuery);
      const { pins } = await query('pins.getMany', { cids: page.map(({ cid }) => cid) });
      for (const [i, pin] of pins.entries()) {
        if (pin === null) continue;
        const count = Number(!isPackPin(pin));
        const group = { ...pin, peers: pin.allocation.peers, pins: count, bytes: pin.bytes ?? 0 };
        recount(group, page[i]?.peers ?? []);
        if (i % gapsPerSlice === 0) await yieldToLoop();
      }
    }
  }

  async function correct(gaps: Replication['gaps'], query: CatalogQuery): Promise<boolean> {
    const ofNames = new Set<CidText>();
    let after: CidText | null = null;
    for (let pages = 0; pages < gapPagesMax; pages++) {
      const page: GapsAnswer | null = await gaps(after);
      if (page === null) return false;
      for (const { pin, cids, peers } of await gapsOfNames(page.names ?? [], query)) {
        const bytes = pin.bytes ?? 0;
        recount({ ...pin, peers: pin.allocation.peers, pins: cids.length, bytes }, peers);
        for (const cid of cids) ofNames.add(cid);
      }
      const others = page.pins.filter(({ cid }) => !ofNames.has(cid));
      await recountPins(others, query);
      after = page.next;
      if (after === null) return page.isPartial !== true;
    }
    return false;
  }

  /** Pins change between the two passes, so one may be taken off or added that was not counted. */
  const bounded = (count: number): number => Math.min(sums.pins, Math.max(0, count));

  return {
    add: (group) => {
      sums.pins += group.pins;
      tally(group, [], 1);
    },
    correct,
    sums: () => ({
      pins: sums.pins,
      pinsBelowMin: bounded(sums.pinsBelowMin),
      pinsLost: bounded(sums.pinsLost),
      pinsStayingBelowMin: bounded(sums.pinsStayingBelowMin),
      bytesToCopy: Math.max(0, sums.bytesToCopy),
    }),
  };
}
