/**
 * Decides which members' nodes a Lotus dials, and which it leaves.
 *
 * Lotus dials its bootstrap peers only while it has no peer at all. Nodes that were always
 * connected to each other would therefore stay an island after a common restart or outage. So a new
 * process first gets time to bootstrap, and the nodes part when none of them gets blocks.
 */
import type { Ms } from '#base/brand.ts';
import { type ChainReport, syncedEpochsMax } from '#base/wire/fleet/chain-report.ts';

type Linked = Pick<ChainReport, 'height' | 'epochsBehind' | 'addresses'>;

export interface LinkLook {
  readonly nowMs: Ms;
  readonly pid: number | null;
  readonly hasPeers: boolean;
  readonly own: Pick<ChainReport, 'height' | 'epochsBehind' | 'state'>;
  /** Those on the same network. */
  readonly members: readonly Linked[];
  /** Two nodes tell each other their heads when they meet, which may free a stuck one. */
  readonly anew: boolean;
}

/** The connections of `leave` are closed first. */
export type LinkPlan = Readonly<Record<'leave' | 'dial', readonly Linked[]>>;

/** Lotus looks for peers every 5 s. */
const bootstrapMs: Ms = 12_000;
const roundMs: Ms = 5000;
const redialMs: Ms = 600_000;
const dialsMax = 8;
const nothing: LinkPlan = { leave: [], dial: [] };

export function createLinkPlanner(): (look: LinkLook) => LinkPlan {
  let started: { readonly pid: number | null; readonly atMs: Ms } | null = null;
  let plannedMs = Number.NEGATIVE_INFINITY;
  const dialledMs = new Map<string | undefined, Ms>();

  return ({ nowMs, pid, hasPeers, own, anew, members }) => {
    if (started?.pid !== pid) {
      started = { pid, atMs: nowMs };
      dialledMs.clear();
    }
    if (!hasPeers && nowMs - started.atMs < bootstrapMs) return nothing;
    if (!anew && nowMs - plannedMs < roundMs) return nothing;
    plannedMs = nowMs;
    const known = members.filter(({ addresses }) => addresses.length > 0);
    const ahead = known.filter(({ height }) => height > own.height);
    if (own.state === 'halted' && ahead.length === 0) {
      dialledMs.clear();
      return { leave: known, dial: [] };
    }
    for (const [address, atMs] of dialledMs)
      if (nowMs - atMs >= redialMs) dialledMs.delete(address);
    const isDue = ({ addresses, epochsBehind }: Linked): boolean =>
      epochsBehind <= syncedEpochsMax && (!hasPeers || !dialledMs.has(addresses[0]));
    const wanted = own.epochsBehind > 1 ? ahead : known.filter(isDue);
    const dial = wanted.toSorted((a, b) => b.height - a.height).slice(0, dialsMax);
    for (const { addresses } of dial) dialledMs.set(addresses[0], nowMs);
    return { leave: anew ? dial : [], dial };
  };
}
