/**
 * Makes an unfit leader transfer leadership. A leader is unfit if it is being drained, its disk is
 * full, its content engine is down, its event loop stalls or it is unhealthy. It transfers only to
 * a voter that reports itself fit; if there is none, it stays and reports itself degraded. The same
 * conditions delay a candidate: it campaigns only if no better node was elected meanwhile, so they
 * never leave the cluster without a leader.
 *
 * Three rules prevent flapping: the condition must persist, a leader holds office for at least the
 * hold time before it resigns, and a node that resigned does not lead for a while.
 */
import type { Ms } from '#base/brand.ts';
import { campaignDelayReason, unfitReason } from './leader-fitness.ts';
import type { LeaderState } from './leader-state.ts';
import type { RaftState } from './state.ts';
import { bestTarget, startTransfer } from './transfer.ts';

/** Election timeouts without a leader after which an unfit node campaigns too. */
const lastResortTimeouts = 2;

/** Whether this node, being unfit, still lets others campaign first. */
export function waitsForBetter(core: RaftState): boolean {
  const { lostAtMs } = core.election;
  const waitMs = lastResortTimeouts * core.options.timing.electionMsMax;
  return campaignDelayReason(core) !== null && core.now.monoMs - lostAtMs < waitMs;
}

/** How long this node's own fsync or apply has completed nothing while work waits. */
export function stalledMs(core: RaftState): Ms {
  const oldest = core.out.outstanding[0];
  const fsync = oldest ? Math.max(oldest.sinceMs, core.persistedMs) : core.now.monoMs;
  const apply = core.applySinceMs ?? core.now.monoMs;
  return core.now.monoMs - Math.min(fsync, apply);
}

/** Why this leader is unfit although it has had time to transfer leadership, or null. */
export function degradation(core: RaftState): string | null {
  const { lead } = core;
  if (!lead || lead.leaseDropped) return null;
  const lastsMs = 2 * core.options.timing.electionMsMax;
  if (stalledMs(core) >= lastsMs) return 'stalled';
  if (lead.unfitSinceMs === null || core.now.monoMs - lead.unfitSinceMs < lastsMs) return null;
  return unfitReason(core);
}

export function noteDegraded(core: RaftState): void {
  const why = degradation(core);
  if (why === core.degraded) return;
  core.degraded = why;
  core.out.facts.push({ type: 'degraded', term: core.hard.term, reason: why });
}

/** Called on every leader tick that did not end in a step-down. */
export function maybeResign(core: RaftState, lead: LeaderState): void {
  const why = unfitReason(core);
  if (why === null) {
    lead.unfitSinceMs = null;
    return;
  }
  const nowMs = core.now.monoMs;
  lead.unfitSinceMs ??= nowMs;
  if (lead.transfer || lead.leaseDropped || !lead.committedOwn) return;
  const { electionMsMax, holdMs } = core.options.timing;
  if (why !== 'draining') {
    if (nowMs - lead.unfitSinceMs < electionMsMax) return;
    if (nowMs - lead.sinceMs < holdMs) return;
  }
  const to = bestTarget(core, lead);
  if (to === null) return;
  core.out.facts.push({ type: 'resigned', term: core.hard.term, to, reason: why });
  startTransfer(core, lead, to, why === 'draining' ? 'drain' : 'resign', []);
}
