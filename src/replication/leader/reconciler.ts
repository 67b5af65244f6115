/**
 * The acting leader's reconcile loop. It reads the desired state page by page (with many pins,
 * mostly the changed ones), compares it with the observed state, and executes the plan. The right
 * to act is checked before every effect. Proposals are compare-and-set, so a stale plan changes
 * nothing.
 */
import type { CidText, LogIndex, Ms, PeerId, Term } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import type { Prng } from '../../base/prng.ts';
import type { CatalogStats } from '../../catalog/query-records.ts';
import type { ActingRight } from '../../consensus/api.ts';
import type { AgentMetrics } from '../../node/telemetry/metrics.ts';
import type { Command, CommandResult } from '../../wire/command.ts';
import type { EmitEvent } from '../../wire/event.ts';
import type { Certificate } from '../../wire/member.ts';
import type { Order } from '../../wire/node-message.ts';
import { type Action, commandOf } from '../plan/action.ts';
import { replicationStateOf } from '../plan/copy-state.ts';
import { type CopyView, type NodeView, planRules } from '../plan/observed.ts';
import type { RepairBudget } from '../plan/repair-budget.ts';
import { createPlanRound, type Plan } from '../plan/replication.ts';
import type { Challenges } from './challenges.ts';
import { alivePeers, type HealthOf, nodeViews } from './node-views.ts';
import { doubtedForMs, type Observed } from './observed.ts';
import { createPlanScope, type PinPage } from './plan-scope.ts';
import { createSurplus } from './surplus.ts';
import { createUnderReplicatedSet } from './under-replicated.ts';

const proposalsParallelMax = 64;
const proposeTimeoutMs = 5000;
const hurryTimeoutMs = 2000;
/** During a full scan, changed pins are handled at this interval. */
const besidesMs: Ms = 500;
/** The most pins that one event lists, and the most nodes per pin. */
const shortfallsMax = 20;

export type Summary = {
  readonly pins: number;
  readonly underReplicated: number;
  readonly overReplicated: number;
  readonly fetching: number;
  readonly failed: number;
};

export interface ReconcilerDeps {
  readonly observed: Observed;
  readonly challenges: Challenges;
  readonly budget: RepairBudget;
  readonly metrics: AgentMetrics;
  readonly prng: Prng;
  readonly repairGraceMs: Ms;
  readonly nowMs: () => Ms;
  /** For expiry only. */
  readonly wallMs: () => Ms;
  readonly leadsSinceMs: () => Ms;
  readonly healthOf: HealthOf;
  readonly mayAct: () => ActingRight | null;
  /** Like `mayAct`, but also null while the cluster is paused. Checked before every change. */
  readonly mayChange: () => ActingRight | null;
  readonly isDraining: (peer: PeerId) => boolean;
  readonly members: () => readonly Certificate[];
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly appliedIndex: () => LogIndex;
  readonly propose: (
    command: Command,
    options: { idempotency: null; timeoutMs: Ms },
  ) => Promise<CommandResult>;
  readonly give: (to: PeerId, order: Order['order'], timeoutMs: Ms) => Promise<unknown>;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Reconciler {
  /** One round, if this node acts; answers how long it planned, ms. */
  round(): Promise<Ms>;
  /** Marks pins whose copies have changed. */
  touch(cids: readonly CidText[]): void;
  summary(): Summary | null;
  /** The number of pins that are not known to be short but that this leader has yet to verify. */
  checking(): number;
  /** The members as the plan sees them now. */
  nodes(): readonly NodeView[];
  /**
   * This peer's unallocated copies that have enough verified copies elsewhere. Empty while this
   * node may not act, because it may have been suspended and its list be stale.
   */
  releasable(peer: PeerId): readonly CidText[];
  /** Clears all state, after leadership was lost. */
  reset(): void;
}

export function createReconciler(deps: ReconcilerDeps): Reconciler {
  const { observed, metrics } = deps;
  const rules = { ...planRules, repairGraceMs: deps.repairGraceMs };
  const scope = createPlanScope(deps);
  const underReplicated = createUnderReplicatedSet();
  const surplus = createSurplus();
  let summary: Summary | null = null;
  let plannedTerm: Term | null = null;
  let shortfallsReported = '';

  function copiesOf(cid: CidText, term: number, nowMs: Ms): CopyView[] {
    return observed.copiesOf(cid).map(({ peer, copy }) => ({
      peer,
      state: copy.status.state,
      stateForMs: nowMs - copy.stateSinceMs,
      verifiedForMs: copy.verifiedTerm === term ? nowMs - copy.verifiedMs : null,
      doubtedForMs: doubtedForMs(copy, observed.node(peer)?.steadySinceMs ?? 0),
    }));
  }

  function nodesNow(): NodeView[] {
    const { members, leadsSinceMs, healthOf, isDraining } = deps;
    return nodeViews({
      members: members(),
      observed,
      nowMs: deps.nowMs(),
      leadsSinceMs: leadsSinceMs(),
      healthOf,
      isDraining,
    });
  }

  async function plan(
    right: ActingRight,
    pages: AsyncIterable<PinPage>,
    besides: () => Promise<void>,
  ): Promise<Plan> {
    const nowMs = deps.nowMs();
    const nodes = nodesNow();
    const alive = alivePeers(nodes);
    const round = createPlanRound({
      nodes,
      term: right.term,
      copiesOf: (cid) => copiesOf(cid, right.term, nowMs),
      wallMs: deps.wallMs(),
      repairBytes: deps.budget.available(nowMs),
      prng: deps.prng,
      rules,
    });
    let fits = true;
    for await (const { pins, gone } of pages) {
      for (const states of round.page(pins)) {
        underReplicated.note(states.pin.cid, replicationStateOf(states));
        fits = surplus.note(states, alive) && fits;
      }
      for (const cid of gone) {
        underReplicated.note(cid, null);
        surplus.forget(cid);
      }
      await besides();
    }
    const made = round.finish();
    deps.budget.spend(made.repairBytes, nowMs);
    return { ...made, more: made.more || !fits };
  }

  async function planAll(right: ActingRight): Promise<Plan> {
    const begunMs = performance.now();
    let besidesAtMs = begunMs + besidesMs;
    let besidesTookMs = 0;
    underReplicated.begin();
    const made = await plan(right, scope.all(nodesNow()), async () => {
      const nowMs = performance.now();
      if (nowMs < besidesAtMs) return;
      await carryOut((await planChanged(right)).actions);
      besidesTookMs += performance.now() - nowMs;
      besidesAtMs = performance.now() + besidesMs;
    });
    underReplicated.end();
    const tookMs = performance.now() - begunMs - besidesTookMs;
    scope.finished({ pins: made.totals.pins, more: made.more, tookMs });
    reportShortfalls(made);
    return made;
  }

  async function planChanged(right: ActingRight): Promise<Plan> {
    const made = await plan(right, scope.changed(), async () => undefined);
    if (made.more) scope.unfinished();
    return made;
  }

  async function summed(): Promise<Summary> {
    const { counts } = (await deps.query('stats', {})) as CatalogStats;
    const alive = alivePeers(nodesNow());
    // A node that is down fetches nothing, whatever it last reported.
    const totals = [...observed.nodes()].flatMap((node) =>
      alive.has(node.peerId) ? [node.totals] : [],
    );
    return {
      pins: counts.pins ?? 0,
      underReplicated: underReplicated.counts().short,
      overReplicated: counts.pins_above_max ?? 0,
      fetching: totals.reduce((sum, { fetching }) => sum + fetching, 0),
      failed: totals.reduce((sum, one) => sum + one.failed, 0),
    };
  }

  async function change(action: Action): Promise<void> {
    const right = deps.mayChange();
    if (right === null) {
      // Otherwise nothing would revisit the pin when the pause ends.
      scope.touch([action.cid]);
      return;
    }
    const command = commandOf(action, right.term);
    if (command === null || action.type === 'hurry' || action.type === 'challenge') return;
    metrics.count('plan_actions');
    const result = await deps.propose(command, { idempotency: null, timeoutMs: proposeTimeoutMs });
    // The log may contain a pause that this node has not applied yet.
    if (!result.ok && result.code === 'conflict') scope.touch([action.cid]);
    const { type, cid, reason } = action;
    const peers = 'peers' in action ? action.peers : undefined;
    deps.event(`plan-${type}`, { cid, peers, reason, ok: result.ok });
  }

  async function carryOut(actions: readonly Action[]): Promise<void> {
    const hurried = new Map<PeerId, CidText[]>();
    const changes: Action[] = [];
    for (const action of actions)
      if (action.type === 'challenge') deps.challenges.ask(action.cid, action.peer);
      else if (action.type === 'hurry') {
        const cids = hurried.get(action.peer) ?? [];
        if (cids.length < 1000) cids.push(action.cid);
        hurried.set(action.peer, cids);
      } else changes.push(action);
    for (let at = 0; at < changes.length; at += proposalsParallelMax) {
      const batch = changes.slice(at, at + proposalsParallelMax);
      const tryChange = (action: Action): Promise<void> =>
        change(action).catch((error: unknown) => {
          scope.touch([action.cid]);
          failed('a plan', error);
        });
      await Promise.all(batch.map(tryChange));
    }
    if (deps.mayChange() === null) return;
    // Hints: nothing waits for whether they arrive.
    for (const [peer, cids] of hurried)
      deps
        .give(peer, { type: 'hurry', cids }, hurryTimeoutMs)
        .catch((error: unknown) => failed(`an order to ${peer}`, error));
  }

  /** Losing leadership is not a failure: the next leader plans again. */
  function failed(what: string, thrown: unknown): void {
    if (asAgentError(thrown).code === 'not-leader') return;
    deps.onFailure(`${what} was not carried out`, thrown);
  }

  /**
   * Emits an event when the short pins or their reasons change. Free space always does, so skip it.
   */
  function reportShortfalls({ shortfalls }: Plan): void {
    const first = shortfalls.slice(0, shortfallsMax).map((one) => {
      return { ...one, excluded: one.excluded.slice(0, shortfallsMax) };
    });
    const text = JSON.stringify(first, (key, value) => (key === 'bytesFree' ? undefined : value));
    if (text === shortfallsReported) return;
    shortfallsReported = text;
    if (shortfalls.length > 0) deps.event('copies-short', { pins: shortfalls.length, first });
  }

  return {
    round: async () => {
      const right = deps.mayAct();
      if (right === null) return 0;
      metrics.count('plan_rounds');
      const begunMs = performance.now();
      // Proofs count in their own term only.
      if (right.term !== plannedTerm) scope.reset();
      plannedTerm = right.term;
      let made: Plan;
      try {
        made = await (scope.allDue(nodesNow()) ? planAll(right) : planChanged(right));
        summary = await summed();
      } catch (error) {
        scope.unfinished();
        throw error;
      }
      const plannedMs = performance.now() - begunMs;
      await carryOut(made.actions);
      return plannedMs;
    },
    touch: scope.touch,
    summary: () => summary,
    checking: () => underReplicated.counts().checking,
    nodes: nodesNow,
    releasable: (peer) => {
      const right = deps.mayAct();
      if (right === null) return [];
      const nowMs = deps.nowMs();
      const views = (cid: CidText): CopyView[] => copiesOf(cid, right.term, nowMs);
      return surplus.of(peer, views, alivePeers(nodesNow()));
    },
    reset: () => {
      summary = null;
      scope.reset();
      underReplicated.begin();
      underReplicated.end();
      surplus.clear();
      shortfallsReported = '';
    },
  };
}
