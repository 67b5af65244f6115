/** Queries that answer for all pins at the cost of their placements (placements.ts). */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, PeerId } from '../base/brand.ts';
import {
  expectedStateOf,
  holderSchema,
  holdersOf,
  isUnsettled,
  type Placement,
  standingOf,
} from './placements.ts';
import { defineQuery, pageArgs, statement } from './query.ts';

/** The most pins that one call of `placements.unsettled` reads. */
const scannedMax = 10_000;

const placementOf = (row: Record<string, unknown>): Placement => ({
  peers: JSON.parse(String(row.peers)) as PeerId[],
  min: Number(row.copies_min),
  max: Number(row.copies_max),
});

/** `packs` of the `pins` belong to packs. */
function* placementsOf(db: DatabaseSync): Generator<Placement & { pins: number; packs: number }> {
  const sql = `SELECT placements.*, packs.pins AS packs
    FROM placements LEFT JOIN pack_placements AS packs USING (peers, copies_min, copies_max)`;
  for (const row of statement(db, sql).iterate())
    yield { ...placementOf(row), pins: Number(row.pins), packs: Number(row.packs ?? 0) };
}

/**
 * Numbers of pins, as their placements and the holders' states let one expect. The first four are
 * shown to users, and leave out the pins of packs.
 */
export interface Survey {
  pins: number;
  short: number;
  checking: number;
  aboveMax: number;
  unsettled: number;
  /** The fewest standing copies of any unsettled pin that is below its minimum, or null. */
  leastStanding: number | null;
}

export const placementsSurvey = defineQuery(
  z.object({ holders: z.array(holderSchema) }),
  (db, args): Survey => {
    const holders = holdersOf(args.holders);
    const counts = { pins: 0, short: 0, checking: 0, aboveMax: 0, unsettled: 0 };
    let leastStanding: number | null = null;
    for (const placement of placementsOf(db)) {
      const { peers, min, max } = placement;
      const pins = placement.pins - placement.packs;
      const state = expectedStateOf(placement, holders);
      counts.pins += pins;
      if (state !== 'placed') counts[state] += pins;
      if (peers.length > max) counts.aboveMax += pins;
      if (!isUnsettled(placement, holders)) continue;
      counts.unsettled += placement.pins;
      const standing = standingOf(placement, holders);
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
 * Unsettled pins in CID order, or all pins without `holders`. A page may be empty before the end.
 */
export const placementsUnsettled = defineQuery(
  z.object({
    ...pageArgs,
    holders: z.array(holderSchema).nullable(),
    /** Only pins with at most this many standing copies. */
    standingMax: z.int().nullable().default(null),
  }),
  (db, args): CidPage => {
    const holders = holdersOf(args.holders ?? []);
    const verdicts = new Map<string, boolean>();
    const isWanted = (row: Record<string, unknown>): boolean => {
      const key = `${row.copies_min} ${row.copies_max} ${row.peers}`;
      let verdict = verdicts.get(key);
      if (verdict === undefined) {
        const placement = placementOf(row);
        const isUrgent = standingOf(placement, holders) <= (args.standingMax ?? Infinity);
        verdict = isUrgent && isUnsettled(placement, holders);
        verdicts.set(key, verdict);
      }
      return verdict;
    };
    const sql = 'SELECT cid, peers, copies_min, copies_max FROM pins WHERE cid > ? ORDER BY cid';
    const cids: CidText[] = [];
    let scanned = 0;
    let last: CidText | null = null;
    for (const row of statement(db, sql).iterate(args.after ?? '')) {
      if (cids.length === args.limit || scanned === scannedMax) return { cids, next: last };
      scanned += 1;
      last = String(row.cid);
      if (args.holders === null || isWanted(row)) cids.push(last);
    }
    return { cids, next: null };
  },
);

/** How many pins name this peer in their allocation. */
export const allocationsCount = defineQuery(z.object({ peer: z.string() }), (db, { peer }) => {
  const sql = 'SELECT sum(pins) AS total FROM placements WHERE instr(peers, json_quote(?)) > 0';
  return { count: Number(statement(db, sql).get(peer)?.total ?? 0) };
});

/** How many pins of `peer`, apart from `except`, have too few allocated copies on `others`. */
export const placementsAtRisk = defineQuery(
  z.object({
    peer: z.string(),
    others: z.array(z.string()),
    /** No pin needs more copies than this. */
    neededMax: z.int().min(1),
    except: z.array(z.string()),
  }),
  (db, { peer, others, neededMax, except }) => {
    const isAtRisk = ({ peers, min }: Placement): boolean =>
      peers.includes(peer) &&
      peers.filter((one) => others.includes(one)).length < Math.min(min, neededMax);
    let count = 0;
    for (const placement of placementsOf(db)) if (isAtRisk(placement)) count += placement.pins;
    const one = statement(db, 'SELECT peers, copies_min, copies_max FROM pins WHERE cid = ?');
    for (const cid of count === 0 ? [] : except) {
      const row = one.get(cid);
      if (row !== undefined && isAtRisk(placementOf(row))) count -= 1;
    }
    return { count };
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
    takers: z.array(z.string()),
  }),
  (db, args) => {
    const down = new Set(args.down);
    const running = new Set(args.running);
    const holders = new Set(args.holders);
    const takers = new Set(args.takers);
    const counts = { affected: 0, unreadable: 0, repairable: 0, stuck: 0, tooFewNodes: 0 };
    const shapes = new Map<string, { left: number; min: number }>();
    for (const { peers, min, pins: all, packs } of placementsOf(db)) {
      // As in the survey, whose counts these are compared with.
      const pins = all - packs;
      if (pins === 0) continue;
      const among = (set: ReadonlySet<PeerId>): number =>
        peers.filter((peer) => set.has(peer)).length;
      const left = among(holders);
      const canReachMin = left + takers.size - among(takers) >= min;
      if (among(down) === 0) {
        if (!canReachMin) counts.tooFewNodes += pins;
        continue;
      }
      counts.affected += pins;
      if (among(running) === 0) counts.unreadable += pins;
      else if (left < min) {
        counts[canReachMin ? 'repairable' : 'stuck'] += pins;
        shapes.set(`${left} ${min}`, { left, min });
      }
    }
    const [shape = null] = shapes.values();
    return { ...counts, copies: shapes.size === 1 ? shape : null };
  },
);
