/**
 * The acting leader's reconcile loop. A round surveys all pins by their placements, examines the
 * few that may need something (plan-scope.ts), and executes the plan. A change that lets a node
 * delete a copy is held back until the remaining copies have been proved afresh.
 */
import type { CidText, LogIndex, Ms, PeerId } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import type { Prng } from '../../base/prng.ts';
import { expectedStateOf, type Holders, holdersOf } from '../../catalog/placements.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { Survey } from '../../catalog/query-placements.ts';
import type { ActingRight } from '../../consensus/api.ts';
import type { Certificate } from '../../wire/member.ts';
import type { Order } from '../../wire/node-message.ts';
import type { Action } from '../plan/action.ts';
import { type CopyStates, replicationStateOf } from '../plan/copy-state.ts';
import { type NodeView, planRules } from '../plan/observed.ts';
import type { RepairBudget } from '../plan/repair-budget.ts';
import { createPlanRound, type Plan } from '../plan/replication.ts';
import type { Challenges } from './challenges.ts';
import {
  awaitedPeerOf,
  copyViewsOf,
  holderOf,
  isFreshlyProved,
  type Moment,
} from './copy-views.ts';
import { alivePeers, type HealthOf, nodeViews } from './node-views.ts';
import type { Observed } from './observed.ts';
import { createPacing } from './pacing.ts';
import { type Change, commitChanges, type PlanChangesDeps, takersOf } from './plan-changes.ts';
import { createPlanScope, examinedMax } from './plan-scope.ts';
import type { Proofs } from './proofs.ts';
import { createShortfallEvents } from './shortfall-events.ts';
import { createSurplus, type ProvedCopies } from './surplus.ts';
import { createDeviations } from './under-replicated.ts';

const pageLimit = 500;
const burstChanges = 5;
const hurryTimeoutMs = 2000;

export type Summary = {
  readonly pins: number;
  readonly underReplicated: number;
  readonly overReplicated: number;
  readonly fetching: number;
  readonly failed: number;
};

export interface ReconcilerDeps extends PlanChangesDeps {
  readonly observed: Observed;
  readonly challenges: Pick<Challenges, 'ask'>;
  readonly proofs: Pick<Proofs, 'ask'>;
  readonly budget: RepairBudget;
  readonly prng: Prng;
  readonly repairGraceMs: Ms;
  readonly nowMs: () => Ms;
  /** For expiry only. */
  readonly wallMs: () => Ms;
  readonly leadsSinceMs: () => Ms;
  readonly healthOf: HealthOf;
  readonly mayAct: () => ActingRight | null;
  readonly isDraining: (peer: PeerId) => boolean;
  readonly members: () => readonly Certificate[];
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly appliedIndex: () => LogIndex;
  readonly give: (to: PeerId, order: Order['order'], timeoutMs: Ms) => Promise<unknown>;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Reconciler {
  /** One round, if this node acts; answers how long it planned, ms. */
  round(): Promise<Ms>;
  /** Whether another round should follow soon. */
  isBusy(): boolean;
  /** Whether the last round changed many pins. */
  isInBurst(): boolean;
  /** Marks pins whose copies have changed. */
  touch(cids: readonly CidText[]): void;
  summary(): Summary | null;
  /** The number of pins that are not known to be short but that are not verified either. */
  checking(): number;
  /** The members as the plan sees them now. */
  nodes(): readonly NodeView[];
  /**
   * This peer's unallocated copies that have enough proved copies elsewhere. Empty while this node
   * may not act, because it may have been suspended and its list be stale.
   */
  releasable(peer: PeerId): readonly CidText[];
  /** Clears all state, after leadership was lost. */
  reset(): void;
}

/** What a reconciler remembers within one term. */
function createTermState(deps: ReconcilerDeps, term: number) {
  const deviations = createDeviations();
  return {
    term,
    deviations,
    scope: createPlanScope({ ...deps, deviating: deviations.cids }),
    pacing: createPacing(deps),
    surplus: createSurplus(),
    reportShortfalls: createShortfallEvents(deps),
    counts: null as (Summary & { readonly checking: number }) | null,
  };
}

interface Round extends Moment {
  readonly state: ReturnType<typeof createTermState>;
  readonly nodes: readonly NodeView[];
  readonly holders: Holders;
  readonly alive: ReadonlySet<PeerId>;
  readonly wallMs: Ms;
  readonly paused: boolean;
}

const provedCopies =
  (moment: Moment, alive: ReadonlySet<PeerId>): ProvedCopies =>
  (pin) =>
    pin.allocation.peers.filter((peer) => alive.has(peer) && isFreshlyProved(pin, peer, moment))
      .length;

export function createReconciler(deps: ReconcilerDeps): Reconciler {
  const { observed } = deps;
  const rules = { ...planRules, actionsMax: examinedMax };
  let changed = 0;
  let current: Round['state'] | null = null;

  function nodesNow(): NodeView[] {
    const { members, leadsSinceMs, healthOf, isDraining } = deps;
    const times = { nowMs: deps.nowMs(), leadsSinceMs: leadsSinceMs() };
    return nodeViews({ members: members(), observed, healthOf, isDraining, ...times });
  }

  /** Asks for fresh proofs if the pin has copies to spare. Returns whether it has. */
  function proveIfSpare(states: CopyStates, strays: readonly PeerId[], round: Round): boolean {
    const { pin, reports } = states;
    if (strays.length === 0 && pin.allocation.peers.length <= pin.max) return false;
    const isClaimed = (peer: PeerId): boolean => observed.node(peer)?.through === null;
    const relied = [...states.verified, ...states.unasked.filter(isClaimed)];
    if (relied.length < pin.min || round.paused) return false;
    if (relied.every((peer) => isFreshlyProved(pin, peer, round))) return true;
    // A single remaining copy is compared with one that is about to go.
    const witnesses = reports.flatMap(({ peer, verifiedForMs }) =>
      relied.length === 1 && verifiedForMs !== null && round.alive.has(peer) ? [peer] : [],
    );
    const peers = [...new Set([...relied, ...witnesses])];
    if (!deps.proofs.ask({ pin, peers, isSample: false })) round.state.scope.postpone(pin.cid);
    return true;
  }

  function note(states: CopyStates, round: Round): void {
    const { pin, reports } = states;
    const { cid, allocation, min, max } = pin;
    const { scope, deviations, surplus } = round.state;
    const expected = expectedStateOf({ peers: allocation.peers, min, max }, round.holders);
    deviations.note(cid, { expected, found: replicationStateOf(states) });
    const awaited = awaitedPeerOf(pin, observed);
    if (awaited !== null) scope.await(cid, awaited, allocation.version);
    const strays = reports.flatMap(({ peer }) =>
      round.alive.has(peer) && !allocation.peers.includes(peer) ? [peer] : [],
    );
    if (!proveIfSpare(states, strays, round))
      observed.disown(cid, (_, copy) => copy.doubtedSinceMs !== null);
    if (!surplus.note(pin, strays, provedCopies(round, round.alive))) scope.postpone(cid);
  }

  async function plan(cids: readonly CidText[], round: Round) {
    const { deviations, surplus } = round.state;
    const planner = createPlanRound({
      nodes: round.nodes,
      term: round.state.term,
      copiesOf: (_, pin) => copyViewsOf(pin, round),
      wallMs: round.wallMs,
      repairBytes: deps.budget.available(round.nowMs),
      prng: deps.prng,
      rules: { ...rules, repairGraceMs: deps.repairGraceMs },
    });
    const examined = new Map<CidText, CopyStates>();
    for (let at = 0; at < cids.length; at += pageLimit) {
      const page = cids.slice(at, at + pageLimit);
      const answer = await deps.query('pins.getMany', { cids: page });
      const { pins } = answer as { pins: (PinRecord | null)[] };
      for (const [i, cid] of page.entries()) {
        observed.disown(cid, (peer) => pins[i]?.allocation.peers.includes(peer) ?? false);
        if (pins[i]) continue;
        deviations.note(cid, null);
        surplus.forget(cid);
      }
      for (const states of planner.page(pins.filter((pin) => pin !== null))) {
        examined.set(states.pin.cid, states);
        note(states, round);
      }
    }
    return { made: planner.finish(), examined };
  }

  /** The changes that may be committed now. The others come up again in a later round. */
  function admitted(made: Plan, examined: ReadonlyMap<CidText, CopyStates>, round: Round) {
    const { scope, pacing } = round.state;
    const moment = { ...round, nowMs: deps.nowMs() };
    const isAdmitted = (action: Action): action is Change => {
      const states = examined.get(action.cid);
      if (states === undefined || action.type === 'hurry' || action.type === 'challenge')
        return false;
      if ('reliesOn' in action)
        return action.reliesOn.every((peer) => isFreshlyProved(states.pin, peer, moment));
      if (!pacing.awaitsAdder(states) && pacing.admit(takersOf(action), states)) return true;
      scope.postpone(action.cid);
      return false;
    };
    for (const cid of made.deferred) scope.postpone(cid);
    const changes = made.actions.filter(isAdmitted);
    for (const change of changes)
      if (change.type === 'reallocate') deps.budget.spend(change.bytes, round.nowMs);
    return changes;
  }

  function sendHints({ actions }: Plan): void {
    for (const action of actions)
      if (action.type === 'challenge') deps.challenges.ask(action.cid, action.peer);
    if (deps.mayChange() === null) return;
    const hurries = actions.filter((action) => action.type === 'hurry');
    // Nothing waits for whether they arrive.
    for (const [peer, own] of Map.groupBy(hurries, ({ peer }) => peer))
      deps
        .give(
          peer,
          { type: 'hurry', cids: own.slice(0, 1000).map(({ cid }) => cid) },
          hurryTimeoutMs,
        )
        .catch((error: unknown) => failed(`an order to ${peer}`, error));
  }

  /** Losing leadership is not a failure: the next leader plans again. */
  function failed(what: string, thrown: unknown): void {
    if (asAgentError(thrown).code === 'not-leader') return;
    deps.onFailure(`${what} was not carried out`, thrown);
  }

  async function count(survey: Survey, { state, alive }: Round): Promise<void> {
    const { short, checking } = state.deviations.counts(survey, await state.scope.backlog());
    // A node that is down fetches nothing, whatever it last reported.
    const totals = [...alive].flatMap((peer) => observed.node(peer)?.totals ?? []);
    state.counts = {
      pins: survey.pins,
      underReplicated: short,
      overReplicated: survey.aboveMax,
      fetching: totals.reduce((sum, { fetching }) => sum + fetching, 0),
      failed: totals.reduce((sum, one) => sum + one.failed, 0),
      checking,
    };
  }

  async function run(state: Round['state']): Promise<Ms> {
    const { scope, pacing, term } = state;
    const begunMs = performance.now();
    const nodes = nodesNow();
    const list = nodes.map((node) => holderOf(node, observed, deps.repairGraceMs));
    const [holders, alive] = [holdersOf(list), alivePeers(nodes)];
    const times = { nowMs: deps.nowMs(), wallMs: deps.wallMs() };
    const paused = deps.mayChange() === null;
    const round: Round = { state, observed, term, nodes, holders, alive, paused, ...times };
    // The survey comes first, so that every pin which it counts as placed has been examined.
    const survey = (await deps.query('placements.survey', { holders: list })) as Survey;
    const needsAll = [...observed.nodes()].some(
      (node) => alive.has(node.peerId) && node.holdsContent && !node.byException,
    );
    const cids = await scope.next({ holders: list, survey, needsAll, paused }, round.wallMs);
    pacing.begin();
    let changes: Change[];
    try {
      const { made, examined } = await plan(cids, round);
      await count(survey, round);
      // The end of a pause starts a sweep, which finds these changes again.
      changes = paused ? [] : admitted(made, examined, round);
      state.reportShortfalls(made.shortfalls, examined.size >= survey.pins);
      sendHints(made);
    } catch (thrown) {
      scope.touch(cids);
      throw thrown;
    }
    const plannedMs = performance.now() - begunMs;
    changed = changes.length;
    await commitChanges(changes, {
      ...deps,
      onCommitted: (index, takers) => {
        pacing.committed(index, takers);
        scope.progressed();
      },
      onUndone: scope.postpone,
      onFailure: (error) => failed('a plan', error),
    });
    return plannedMs;
  }

  return {
    round: async () => {
      const right = deps.mayAct();
      if (right === null) return 0;
      deps.metrics.count('plan_rounds');
      if (current?.term !== right.term) current = createTermState(deps, right.term);
      return run(current);
    },
    isInBurst: () => changed >= burstChanges,
    isBusy: () => current?.scope.isBusy() ?? false,
    // The first round of a term examines everything that was reported before it.
    touch: (cids) => current?.scope.touch(cids),
    summary: () => {
      if (!current?.counts) return null;
      const { checking: _, ...summary } = current.counts;
      return summary;
    },
    checking: () => current?.counts?.checking ?? 0,
    nodes: nodesNow,
    releasable: (peer) => {
      const term = deps.mayAct()?.term ?? null;
      if (current === null || current.term !== term) return [];
      const moment = { observed, term, nowMs: deps.nowMs() };
      return current.surplus.of(peer, provedCopies(moment, alivePeers(nodesNow())));
    },
    reset: () => {
      current = null;
    },
  };
}
