/**
 * Takes a node's report into the observed state. The rest of the leader knows only claims.
 *
 * A node may hold copies that belong to no pin: an add in progress, or everything that a restored
 * catalog lacks. Only a bounded number of the most recent of those is kept, so that made-up copies
 * can't exhaust the leader's memory. Such a report is not refused, because an honest node would
 * resend it and be refused for ever.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Report } from '#base/wire/cluster/node-message.ts';
import { reportLastsMs } from '../machine/report-timing.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { Claim } from '../plan/observed.ts';
import type { LeaderContext } from './api.ts';

interface Arrival {
  readonly nowMs: Ms;
  /** The leader's. */
  readonly appliedIndex: LogIndex;
  /** The node's previous claim, also from an earlier process; null if there is none. */
  readonly before: Claim | null;
}

const advancedOf = (claim: Claim | null): Ms | undefined =>
  claim?.type === 'none' ? claim.advancedMs : undefined;

/** What the last part of a report says about the node's unlisted copies. */
export function claimOf({ state, through }: Report, arrival: Arrival): Claim {
  const { nowMs, appliedIndex, before } = arrival;
  if (through === undefined) return { type: 'listing' };
  if (through !== null) {
    const hasStood = before?.type === 'vouching' && before.through >= through;
    const sinceMs = (hasStood ? before.behindSinceMs : null) ?? nowMs;
    return { type: 'vouching', through, behindSinceMs: through < appliedIndex ? sinceMs : null };
  }
  const stated = state === undefined || state.type === 'vouching' ? null : state;
  // Neither a restart nor a change of the cause begins a new grace time.
  const earlierMs = before?.type === 'none' ? before.sinceMs : nowMs;
  const sinceMs = Math.min(earlierMs, nowMs - (stated?.forMs ?? 0));
  const agoMs = stated?.advancedAgoMs;
  const advancedMs = agoMs === undefined ? advancedOf(before) : nowMs - agoMs;
  const { type: cause = 'unstated', rehashed } = stated ?? {};
  return { type: 'none', cause, sinceMs, advancedMs, rehashed };
}

function* forgetUnpinned({ observed, query, limits }: LeaderContext, peer: PeerId): Procedure {
  const node = observed.node(peer);
  if (node === null || node.listed.size <= limits.unpinned) return;
  const { counts } = yield* query('stats', {});
  const most = (counts.pins ?? 0) + limits.unpinned;
  const all = node.listed.size > most ? [...node.listed.keys()] : [];
  for (let at = 0; at < all.length && node.listed.size > most; at += limits.page) {
    const cids = all.slice(at, at + limits.page);
    const { pins } = yield* query('pins.getMany', { cids });
    observed.sift(peer, new Map(cids.map((cid, i) => [cid, pins[i] !== null])));
  }
}

/** Returns true if an earlier report was missed, so that the node must send a full one. */
export function* takeReport(
  context: LeaderContext,
  { from, report }: { from: PeerId; report: Report },
  onCopies: (cids: readonly CidText[]) => void,
): Procedure<boolean> {
  const { observed, runtime } = context;
  const nowMs = runtime.nowMs();
  const known = observed.node(from);
  const before = known?.claim ?? null;
  const wasComplete = known?.isComplete ?? false;
  const appliedIndex = context.appliedIndex();
  const claim = claimOf(report, { nowMs, appliedIndex, before });
  const lastsMs = reportLastsMs(context.members().length);
  const changed = observed.accept(from, report, { claim, nowMs, lastsMs, appliedIndex });
  if (changed === null) return true;
  const isNews = !report.more && (!wasComplete || keyOf(before) !== keyOf(claim));
  if (changed.length > 0 || isNews) onCopies(changed);
  yield* forgetUnpinned(context, from);
  return false;
}

/** The part of a claim that the plan depends on, apart from the time. */
function keyOf(claim: Claim | null): string | number | undefined {
  if (claim?.type === 'vouching') return claim.through;
  return claim?.type === 'none' ? `${claim.cause} ${claim.rehashed?.upTo}` : claim?.type;
}
