/** The leader of one term, as a step machine. This file wires its parts and answers reports. */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { Summary, TakersAnswer } from '#base/wire/cluster/node-message.ts';
import { catalogQueryOf } from '../machine/catalog-calls.ts';
import { createRounds } from '../machine/rounds.ts';
import { createRuntime, immediately, type Procedure } from '../machine/runtime.ts';
import { isCredibleClaim } from '../plan/copy-state.ts';
import { isStoring, type NodeView } from '../plan/observed.ts';
import { clusterOf } from '../plan/pin-copies.ts';
import { takesCopies } from '../plan/placement.ts';
import { createRepairBudget } from '../plan/repair-budget.ts';
import type {
  Leader,
  LeaderCalls,
  LeaderContext,
  LeaderEvent,
  LeaderOptions,
  LeaderServices,
  LeaderView,
} from './api.ts';
import { createCopiesUnderWay } from './copies-under-way.ts';
import { knownGaps } from './gaps.ts';
import { knownCopies } from './known-copies.ts';
import { createLastStates } from './last-states.ts';
import { createNameProofs } from './name-proofs.ts';
import { type NodeViewsInput, nodeViews } from './node-views.ts';
import { createObserved } from './observed.ts';
import { createProofs } from './proofs.ts';
import { createRebalancer } from './rebalancer.ts';
import { createReconciler } from './reconciler.ts';
import { takeReport } from './report-intake.ts';
import { sampleCopies } from './samples.ts';
import { createStandIns } from './stand-ins.ts';
import { stopImpactOf } from './stop-impact.ts';
import { survivorsOf } from './stranded-names.ts';
import { createStrandedPins } from './stranded-pins.ts';

const periodMs: Ms = 5000;
/** In a burst, a round is followed by the idle time of this much work, so that its groups grow. */
const burstWorkMs: Ms = 50;
const repairBurstSeconds = 10;

export function createLeader(view: LeaderView, options: LeaderOptions): Leader {
  const { runtime, machineOf } = createRuntime<LeaderCalls>();
  const observed = createObserved();
  let leadsSinceMs: Ms = 0;
  const metMs = new Map<PeerId, Ms>();
  let tags: NodeViewsInput['tags'] = {};
  const context: LeaderContext = {
    ...view,
    ...options,
    runtime,
    observed,
    query: catalogQueryOf(runtime),
    cluster: () => {
      const nowMs = runtime.nowMs();
      meetMembers();
      const nodes = nodeViews({ ...view, observed, tags, nowMs, leadsSinceMs, metMs });
      return clusterOf(nodes, { nowMs, graceMs: view.graceMs() });
    },
    *readTags() {
      tags = yield* context.query('nodes.tags', {});
    },
  };
  const proofs = createProofs(context, onCopies);
  const nameProofs = createNameProofs(context);
  const lastStates = createLastStates(context, nameProofs);
  const strandedPins = createStrandedPins(context, nameProofs);
  // An answer on stopping a node must not wait behind the re-hashes of a large trim.
  const stopDeps = {
    proofs: createProofs(context, onCopies),
    nameProofs: createNameProofs(context),
    lastStates,
    isAnyPinShort: (): boolean => reconciler.counts()?.summary.underReplicated !== 0,
  };
  const underWay = createCopiesUnderWay(runtime.nowMs);
  const budget = createRepairBudget({
    get bytesPerSecond() {
      return view.repairBytesPerSecond();
    },
    burstSeconds: repairBurstSeconds,
  });
  const standIns = createStandIns(context);
  const reconciler = createReconciler(context, { proofs, budget, underWay, standIns });
  const rebalancer = createRebalancer(context, {
    underWay,
    budget,
    hasSwept: reconciler.hasSwept,
    onMoved: onCopies,
  });
  const rounds = createRounds(runtime, {
    name: 'plan-copies',
    periodMs,
    run: plan,
    failureText: 'a round of the plan failed',
  });

  function meetMembers(): void {
    for (const { peerId } of view.members())
      if (!metMs.has(peerId)) metMs.set(peerId, runtime.nowMs());
  }

  function* plan(): Procedure<Ms> {
    // Elected, but an earlier promise has not expired. Check again soon.
    if (!view.mayAct()) {
      rounds.trigger();
      return 0;
    }
    const { plannedMs, isBurst } = yield* reconciler.round();
    rebalancer.noteNodes();
    if (reconciler.isBusy()) rounds.trigger();
    // Most of a round is spent waiting for the catalog's thread.
    return Math.max(plannedMs / 4, isBurst ? burstWorkMs : 0);
  }

  function onCopies(cids: readonly CidText[]): void {
    reconciler.touch(cids);
    rounds.trigger();
  }

  function forgetNameProofs(peer?: PeerId): void {
    nameProofs.forget(peer);
    stopDeps.nameProofs.forget(peer);
  }

  function releasable(peer: PeerId): CidText[] {
    const cids = [...lastStates.releasable(peer), ...reconciler.releasable(peer)];
    return cids.slice(0, options.limits.report);
  }

  function summary(): Summary | null {
    const counts = reconciler.counts();
    const rebalance = rebalancer.progress();
    return (
      counts && { ...counts.summary, ...strandedPins.lists(), ...(rebalance && { rebalance }) }
    );
  }

  const machine = machineOf<LeaderServices, LeaderEvent>({
    start: () => {
      leadsSinceMs = runtime.nowMs();
      meetMembers();
      rounds.start();
      rebalancer.start();
      strandedPins.start();
      runtime.spawn('the challenges have ended', sampleCopies(context, onCopies));
    },
    onEvent: ({ isOfEdits }) => (isOfEdits ? rounds.later() : rounds.trigger()),
    onSuspended: () => {
      observed.forgetProofs(Infinity);
      forgetNameProofs();
    },
    services: {
      *report({ from, report }) {
        const resend = yield* takeReport(context, { from, report }, onCopies);
        const claim = observed.node(from)?.claim;
        if (report.full || !claim || !isCredibleClaim(claim)) forgetNameProofs(from);
        lastStates.note(from, [...(report.lastStates ?? []), ...(report.leftStates ?? [])]);
        return {
          leads: true,
          resend,
          // A node whose report was not taken may have changed in ways that this leader has missed.
          released: resend ? [] : releasable(from),
          summary: summary(),
          flapsForMs: view.healthOf(from).flapsForMs,
          byException: true,
        };
      },
      copies: (question) => {
        const { cids, awaited } = question;
        if (awaited) {
          reconciler.noteAwaited(cids);
          onCopies(cids);
        }
        return knownCopies(context, question);
      },
      gaps: ({ after }) => knownGaps(context, after),
      survivors: (question) => survivorsOf(context, question),
      takers: () => immediately(listTakers(context)),
      standIns: standIns.grant,
      stopImpact: (question) => stopImpactOf(context, question, stopDeps),
    },
  });
  return {
    ...machine,
    summary: () => {
      const all = summary();
      return all && { ...all, checking: reconciler.counts()?.checking ?? 0 };
    },
  };
}

/** Until it has reported, it may be the best place for a copy, or hold one already. */
const isAwaited = ({ role, claim }: NodeView): boolean =>
  isStoring(role) && claim.type === 'none' && claim.cause === 'not-reported';

/**
 * Tells adding nodes where the first copies of new content may go (plan/first-allocation.ts). Names
 * no node if the pins should wait for the planner, as they do while holders are behind.
 */
function listTakers(context: LeaderContext): TakersAnswer {
  const { term, observed, limits } = context;
  const cluster = context.cluster();
  const nodes = [...cluster.nodes.values()];
  const takers = nodes.filter((node) => takesCopies(node, cluster));
  const isBehind = ({ peer }: NodeView): boolean =>
    (observed.node(peer)?.totals.fetching ?? 0) >= limits.window;
  if (!context.mayAct() || context.paused() || nodes.some(isAwaited) || takers.some(isBehind))
    return { term, takers: [] };
  return {
    term,
    takers: takers.map(({ peer, zone, health, bytesFree, bytesQueued }) => ({
      peer,
      zone,
      health,
      bytesFree: Math.max(0, (bytesFree ?? 0) - bytesQueued),
    })),
  };
}
