/** Judges the round trips between voters by their timing, and advises `wan` where they need it. */

import type { MemberDetail } from '#api/client/index.ts';
import type { Ms } from '#base/brand.ts';
import { type Finding, fine, problem } from './machine.ts';

/** A lease must outlast a few lost packets. `lan` thus suits 50 ms, and `wan` 150 ms. */
const roundTripsPerLease = 10;
const wanLeaseMs: Ms = 1500;

export type Measured = Pick<MemberDetail, 'name' | 'voterLinks'> & { readonly stale?: boolean };

interface Trip {
  readonly from: string;
  readonly to: string;
  readonly ms: Ms;
  readonly leaseMs: Ms;
}

/** A busy node measures too much, so the smaller figure of a link's two ends counts. */
function tripsOf(members: readonly Measured[]): Trip[] {
  const current = members.filter(({ stale }) => !stale);
  return current.flatMap(({ name: from, voterLinks }) =>
    current.flatMap(({ name: to, voterLinks: theirs }) => {
      const ms = voterLinks?.roundTripsMs[to];
      if (voterLinks === undefined || typeof ms !== 'number') return [];
      const { leaseMs } = voterLinks;
      return { from, to, leaseMs, ms: Math.min(ms, theirs?.roundTripsMs[from] ?? ms) };
    }),
  );
}

export function roundTripFindings(members: readonly Measured[]): Finding[] {
  const trips = tripsOf(members).sort((a, b) => b.ms - a.ms);
  const tooLong = trips.find(({ ms, leaseMs }) => ms * roundTripsPerLease > leaseMs);
  const trip = tooLong ?? trips[0];
  if (trip === undefined) return [];
  const { from, to, ms, leaseMs } = trip;
  const what = 'round trips';
  const detail = `up to ${ms} ms between voters (${from} and ${to})`;
  if (tooLong === undefined) return [fine(what, detail)];
  const remedy =
    leaseMs < wanLeaseMs
      ? 'set timing.preset to wan on all nodes, and restart them one at a time'
      : 'unless large writes fill the link just now, place the voters closer together, or raise ' +
        'timing.leaseMs and the election timeouts';
  return [problem(what, `${detail}, too long for the lease of ${leaseMs} ms on ${from}`, remedy)];
}
