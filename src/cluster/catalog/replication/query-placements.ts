/** Queries that answer for all pins at the cost of their placements (placements.ts). */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, PeerId } from '#base/brand.ts';
import { absentNodesOf, matches, type Rule, type Tagged } from '#base/wire/files/pin-rule.ts';
import { ruleSql } from '../pins/pin-labels.ts';
import { defineQuery, pageArgs, statement } from '../query.ts';
import {
  expectedStateOf,
  isStuckOutside,
  isUnsettled,
  nodeStateSchema,
  type Placement,
  standingOf,
  statesByPeer,
  taggedSchema,
} from './placements.ts';

/** The most pins that one page of `pinsWhere` reads. */
const scannedMax = 10_000;
const placementColumns = `peers, copies_min, copies_max, ${ruleSql} AS rule`;

const placementOf = (row: Record<string, unknown>): Placement => ({
  peers: JSON.parse(String(row.peers)) as PeerId[],
  min: Number(row.copies_min),
  max: Number(row.copies_max),
  on: row.rule === '[]' ? undefined : (JSON.parse(String(row.rule)) as Rule),
});

/** `packs` of the `pins` belong to packs. */
export function* placementsOf(
  db: DatabaseSync,
): Generator<Placement & { pins: number; packs: number }> {
  for (const row of statement(db, 'SELECT * FROM placement_counts').iterate())
    yield { ...placementOf(row), pins: Number(row.pins), packs: Number(row.packs) };
}

/**
 * Numbers of pins, as their placements and the nodes' states let one expect. The first five are
 * shown to users, and leave out the pins of packs.
 */
export interface Survey {
  pins: number;
  short: number;
  checking: number;
  aboveMax: number;
  outsideRule: number;
  unsettled: number;
  /** The fewest standing copies of any unsettled pin that is below its minimum, or null. */
  leastStanding: number | null;
}

export const placementsSurvey = defineQuery(
  z.object({ nodeStates: z.array(nodeStateSchema) }),
  (db, args): Survey => {
    const nodeStates = statesByPeer(args.nodeStates);
    const counts = { pins: 0, short: 0, checking: 0, aboveMax: 0, outsideRule: 0, unsettled: 0 };
    let leastStanding: number | null = null;
    for (const placement of placementsOf(db)) {
      const { peers, min, max } = placement;
      const pins = placement.pins - placement.packs;
      const state = expectedStateOf(placement, nodeStates);
      counts.pins += pins;
      if (state !== 'placed') counts[state] += pins;
      if (peers.length > max) counts.aboveMax += pins;
      if (!isUnsettled(placement, nodeStates)) continue;
      if (isStuckOutside(placement, nodeStates)) counts.outsideRule += pins;
      counts.unsettled += placement.pins;
      const standing = standingOf(placement, nodeStates);
      if (standing < min) leastStanding = Math.min(standing, leastStanding ?? standing);
    }
    return { ...counts, leastStanding };
  },
);

export interface CidPage {
  readonly cids: readonly CidText[];
  readonly next: CidText | null;
}

/**
 * The next pins in CID order whose placement is wanted, and which are not known to be smaller than
 * `bytesMin`. A page may be empty before the end.
 */
export function pinsWhere(
  db: DatabaseSync,
  { after, limit, bytesMin = 0 }: { after: CidText | null; limit: number; bytesMin?: number },
  isWanted: (placement: Placement) => boolean,
): CidPage {
  const verdicts = new Map<string, boolean>();
  const sql = `SELECT cid, bytes, ${placementColumns} FROM pins WHERE cid > ? ORDER BY cid`;
  const cids: CidText[] = [];
  let scanned = 0;
  let last: CidText | null = null;
  for (const row of statement(db, sql).iterate(after ?? '')) {
    if (cids.length === limit || scanned === scannedMax) return { cids, next: last };
    scanned += 1;
    last = String(row.cid);
    if (Number(row.bytes ?? Infinity) < bytesMin) continue;
    const key = `${row.copies_min} ${row.copies_max} ${row.peers} ${row.rule}`;
    if (!verdicts.has(key)) verdicts.set(key, isWanted(placementOf(row)));
    if (verdicts.get(key)) cids.push(last);
  }
  return { cids, next: null };
}

/** Unsettled pins, or all pins without `nodeStates`. */
export const placementsUnsettled = defineQuery(
  z.object({
    ...pageArgs,
    nodeStates: z.array(nodeStateSchema).nullable(),
    /** Only pins with at most this many standing copies. */
    standingMax: z.int().nullable().default(null),
  }),
  (db, args): CidPage => {
    const nodeStates = statesByPeer(args.nodeStates ?? []);
    return pinsWhere(db, args, (placement) => {
      if (args.nodeStates === null) return true;
      const isUrgent = standingOf(placement, nodeStates) <= (args.standingMax ?? Infinity);
      return isUrgent && isUnsettled(placement, nodeStates);
    });
  },
);

/** How many pins name this peer in their allocation. */
export const allocationsCount = defineQuery(z.object({ peer: z.string() }), (db, { peer }) => {
  const sql = `SELECT sum(pins) AS total FROM placement_counts
    WHERE instr(peers, json_quote(?)) > 0`;
  return { count: Number(statement(db, sql).get(peer)?.total ?? 0) };
});

/**
 * The copies that a pin needs on other nodes: its minimum, as far as there are nodes for them.
 * For a restart only the nodes within its rule count, or none of those could ever restart.
 */
export function neededAmong(
  { min, on }: Pick<Placement, 'min' | 'on'>,
  others: readonly Tagged[],
  isDraining: boolean,
): number {
  const usable = isDraining ? others : others.filter((node) => matches(on, node));
  return Math.max(1, Math.min(min, usable.length));
}

const keyOf = ({ peers, min, max, on }: Placement): string => JSON.stringify([peers, min, max, on]);

/** The placements that name `peer`, each with the number of its pins apart from `except`. */
export const placementsOfPeer = defineQuery(
  z.object({ peer: z.string(), except: z.array(z.string()) }),
  (db, { peer, except }): (Placement & { pins: number })[] => {
    const groups = new Map<string, Placement & { pins: number }>();
    for (const { packs: _packs, ...group } of placementsOf(db))
      if (group.peers.includes(peer)) groups.set(keyOf(group), group);
    const one = statement(db, `SELECT ${placementColumns} FROM pins WHERE cid = ?`);
    for (const cid of except) {
      const row = one.get(cid);
      const group = row && groups.get(keyOf(placementOf(row)));
      if (group !== undefined) group.pins -= 1;
    }
    return [...groups.values()].filter(({ pins }) => pins > 0);
  },
);

/** How many pins of `peer` cannot leave it, because their rules match too few of `others`. */
export const placementsBound = defineQuery(
  z.object({ peer: z.string(), others: z.array(taggedSchema) }),
  (db, { peer, others }) => {
    let count = 0;
    for (const { peers, min, on, pins, packs } of placementsOf(db)) {
      if (on === undefined || !peers.includes(peer)) continue;
      const matching = others.filter((node) => matches(on, node)).length;
      if (matching < Math.min(min, others.length)) count += pins - packs;
    }
    return { count };
  },
);

/** The nodes that rules name although they are none of `members`, and how many pins name them. */
export const placementsAbsent = defineQuery(
  z.object({ members: z.array(z.string()) }),
  (db, { members }) => {
    const nodes = new Set<string>();
    let count = 0;
    for (const { on, pins, packs } of placementsOf(db)) {
      const absent = pins > packs ? absentNodesOf(on, members) : [];
      if (absent.length > 0) count += pins - packs;
      for (const node of absent) nodes.add(node);
    }
    return { pins: count, nodes: [...nodes].sort() };
  },
);

/** What an outage means for the pins, by their allocations. `CopyOutlook` explains the counts. */
export const placementsOutlook = defineQuery(
  z.object({
    down: z.array(z.string()),
    running: z.array(z.string()),
    /** The running members whose copies count. */
    holders: z.array(z.string()),
    /** The holders that have room for more. */
    takers: z.array(taggedSchema),
  }),
  (db, args) => {
    const down = new Set(args.down);
    const running = new Set(args.running);
    const holders = new Set(args.holders);
    const short = { unreadable: 0, repairable: 0, stuck: 0, tooFewNodes: 0 };
    const counts = { affected: 0, refillable: 0, bound: 0, ...short };
    const shapes = new Map<string, { left: number; min: number }>();
    for (const { peers, min, max, on, pins: all, packs } of placementsOf(db)) {
      // As in the survey, whose counts these are compared with.
      const pins = all - packs;
      if (pins === 0) continue;
      const among = (set: ReadonlySet<PeerId>): number =>
        peers.filter((peer) => set.has(peer)).length;
      const left = among(holders);
      const spare = args.takers.filter((one) => !peers.includes(one.peer) && matches(on, one));
      const canReachMin = left + spare.length >= min;
      // After a restore, a pin's holders may be neither down nor running: they are no members.
      const isUnreadable = among(down) > 0 && among(running) === 0;
      if (!canReachMin && on !== undefined && !isUnreadable) counts.bound += pins;
      if (among(down) === 0) {
        if (!canReachMin) counts.tooFewNodes += pins;
        continue;
      }
      counts.affected += pins;
      if (isUnreadable) counts.unreadable += pins;
      else if (left < min) {
        counts[canReachMin ? 'repairable' : 'stuck'] += pins;
        shapes.set(`${left} ${min}`, { left, min });
      } else if (left < max && spare.length > 0) counts.refillable += pins;
    }
    const [shape = null] = shapes.values();
    return { ...counts, copies: shapes.size === 1 ? shape : null };
  },
);
