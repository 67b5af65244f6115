/** Finds the pins whose copies could move from fuller nodes to emptier ones. */
import { z } from 'zod';
import { defineQuery, pageArgs } from '../query.ts';
import { mayMove, type Placement, taggedSchema } from './placements.ts';
import { type CidPage, pinsWhere, placementsOf } from './query-placements.ts';

/** A node gives copies to those whose `takesAt` is below its `givesBelow`. Both are fills. */
const levelSchema = taggedSchema.extend({
  zone: z.string(),
  /** null: it gives none. */
  givesBelow: z.number().nullable(),
  /** null: it takes none. */
  takesAt: z.number().nullable(),
});
export type Level = z.infer<typeof levelSchema>;

export const flowsBetween = (from: Level, to: Level): boolean =>
  (to.takesAt ?? Infinity) < (from.givesBelow ?? -Infinity);

/**
 * The next such pins; only those whose holders are all among `levels`. No pin is read unless some
 * placement allows a move, so a cluster that its zones or rules keep uneven costs little.
 */
export const placementsMovable = defineQuery(
  z.object({ ...pageArgs, levels: z.array(levelSchema), bytesMin: z.number() }),
  (db, args): CidPage => {
    const levels = new Map(args.levels.map((level) => [level.peer, level]));
    const takers = args.levels.filter(({ takesAt }) => takesAt !== null);
    const isMovable = ({ peers, max, on }: Placement): boolean => {
      const holders = peers.flatMap((peer) => levels.get(peer) ?? []);
      if (holders.length !== max || peers.length !== max) return false;
      return holders.some((from) =>
        takers.some((to) => flowsBetween(from, to) && mayMove(on, holders, { from, to })),
      );
    };
    for (const placement of placementsOf(db))
      if (isMovable(placement)) return pinsWhere(db, args, isMovable);
    return { cids: [], next: null };
  },
);
