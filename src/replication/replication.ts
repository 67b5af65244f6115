/**
 * Wires together a node's content engine, its duties as a holder and its orders and, for when it
 * leads, the planner and the challenges. The engine starts after the node has joined, and requests
 * from peers are refused until then. Observed state belongs to one leadership and is dropped when
 * that ends.
 */
import { randomInt } from 'node:crypto';
import type { CidText, Ms, PeerId } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import { createPrng } from '../base/prng.ts';
import type { ContentEngine, Span } from '../content/api.ts';
import type { EngineEvent } from '../content/embedded/embedded-engine.ts';
import { createCachedQuery } from '../node/replica/cached-query.ts';
import { createClusterClock } from '../node/replica/cluster-clock.ts';
import { leaderKnown } from '../node/replica/leadership.ts';
import { withFetchSpans } from '../node/telemetry/fetch-tracing.ts';
import { within } from '../system/deadline.ts';
import { createReconcileLoop } from '../system/reconcile-loop.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  type Report,
  type ReportAnswer,
  reportAnswerSchema,
  reportSchema,
} from '../wire/node-message.ts';
import { createAdding, metadataFrom } from './add.ts';
import type { Replication, ReplicationDeps } from './api.ts';
import { gathered } from './gathered-proposals.ts';
import { createHolder } from './holder/holder.ts';
import { createLeaderSummary } from './holder/leader-summary.ts';
import { createChallenges } from './leader/challenges.ts';
import { alivePeers, reportLastsMs, reportPeriodMs } from './leader/node-views.ts';
import { createObserved } from './leader/observed.ts';
import { updatePeerRows } from './leader/peer-rows.ts';
import { createProofs } from './leader/proofs.ts';
import { createReconciler } from './leader/reconciler.ts';
import { createReportHandler } from './leader/report-handler.ts';
import { createSamples } from './leader/samples.ts';
import { createNodeEngine } from './node-engine.ts';
import { createOrders } from './orders.ts';
import { createPinReports } from './pin-reports.ts';
import { createRepairBudget } from './plan/repair-budget.ts';
import { engineRuns, stopImpactOf, storingRoles } from './stop-impact.ts';
import { createTasks } from './tasks.ts';

const reportTimeoutMs: Ms = 3000;
const readTimeoutMs: Ms = 60_000;
/** In a burst, a round rests as after this much work, so that its groups grow. */
const burstWorkMs: Ms = 50;
const startTimeoutMs: Ms = 30_000;
const repairBurstSeconds = 10;

export function createReplication(deps: ReplicationDeps): Replication {
  const { node, config, clock, metrics } = deps;
  const { self, mesh, replica, directory, leadership } = node;
  const nowMs = (): Ms => clock.now().monoMs;
  const wallMs = (): Ms => clock.wallMs();
  const leads = (): boolean => leadership.view().state === 'leader';
  const { propose } = replica.proposer;
  const mayChange = () => (deps.paused() ? null : replica.mayAct());
  const actingTerm = () => replica.mayAct()?.term ?? null;
  const prng = createPrng(randomInt(2 ** 48 - 1));
  const { appliedIndex } = node.stores.catalog;
  const query = createCachedQuery(node.stores.catalog);
  const request = (name: string) => (to: PeerId, body: Uint8Array, timeoutMs: Ms) =>
    mesh.request(to, name, body, { timeoutMs });
  const engine = withFetchSpans(createNodeEngine(deps, onEngine));
  const observed = createObserved(() => reportLastsMs(directory.configuration().members.length));
  const tasks = createTasks(wallMs);
  const adding = createAdding({
    engine,
    tasks,
    node: config.nodeId,
    copiesDefault: config.replication,
    wallMs,
    propose: gathered(propose, (): number => adding.active()),
    appliedIndex,
    isPinned: async (cid) => (await query('pins.get', { cid })) !== null,
    metadataOf: metadataFrom(query),
  });
  const leaderSummary = createLeaderSummary(nowMs, () => directory.configuration().members.length);
  let leadsSinceMs = nowMs();
  let usage: Report['usage'] | null = null;
  let starting: Promise<void> | null = null;
  let everRan = false;
  const holdsContent = (): boolean => storingRoles.has(node.certificate().role);

  const holder = createHolder(deps, {
    engine,
    adding,
    query,
    holdsContent,
    deliver: async (leader, report) => {
      usage = report.usage;
      if (leader === self) return onReport(self, report);
      const body = encodeNodeMessage(report);
      const answer = await mesh.request(leader, 'report', body, { timeoutMs: reportTimeoutMs });
      return decodeNodeMessage('report answer', reportAnswerSchema, answer);
    },
    onAnswer: (answer) => {
      if (answer.leads) deps.health.flaps(answer.flapsForMs);
      if (answer.summary !== null && !leads()) leaderSummary.note(answer.summary);
    },
  });
  const orders = createOrders({
    self,
    engine,
    metrics,
    order: replica.order,
    mayAct: replica.mayAct,
    request: request('order'),
    onHurry: holder.tracker.recheck,
    onMissing: holder.tracker.recheck,
    onDamaged: holder.scrub.hurry,
    onRefused: (from, order, fence) =>
      deps.event('order-refused', { from, term: order.term, epoch: order.epoch, fence }),
    onExecuted: (from, { term, epoch, order }, fence) =>
      deps.trace('order-executed', { from, term, epoch, fence, order: order.type }),
  });
  const challenges = createChallenges({
    self,
    observed,
    orders,
    metrics,
    nowMs,
    alive: () => alivePeers(reconciler.nodes()),
    actingTerm,
    onVerified: (cid) => onCopies([cid]),
    onUnproved: (cid) => reconciler.touch([cid]),
    onFailed: (cid, peer, detail) =>
      deps.event('possession-failed', { cid, node: directory.nameOf(peer), detail }),
  });
  const { give } = orders;
  const proofs = createProofs({ observed, challenges, give, metrics, nowMs, actingTerm, onCopies });
  const reconciler = createReconciler({
    observed,
    challenges,
    proofs,
    budget: createRepairBudget({
      get bytesPerSecond() {
        return config.replication.repairBytesPerSecond;
      },
      burstSeconds: repairBurstSeconds,
    }),
    metrics,
    prng,
    get repairGraceMs() {
      return config.timing.repairGraceMs;
    },
    nowMs,
    wallMs: createClusterClock({ clock, directory, event: deps.event }),
    leadsSinceMs: () => leadsSinceMs,
    healthOf: deps.health.of,
    mayAct: replica.mayAct,
    mayChange,
    isDraining: deps.isDraining,
    members: () => directory.configuration().members,
    query,
    appliedIndex,
    propose,
    give,
    event: deps.event,
    onFailure: deps.onFailure,
  });
  const planning = createReconcileLoop({
    periodMs: 5000,
    gatherMs: 20,
    apartMs: 100,
    run: async () => {
      if (!leads()) return 0;
      // Elected, but an earlier promise has not expired. Check again soon.
      if (replica.mayAct() === null) setTimeout(planning.trigger, 50);
      const plannedMs = await reconciler.round();
      if (reconciler.isBusy()) planning.trigger();
      // Most of a round is spent waiting for the catalog's thread.
      return Math.max(plannedMs / 4, reconciler.isInBurst() ? burstWorkMs : 0);
    },
    onFailure: (error) => deps.onFailure('a round of the plan failed', error),
  });
  const takeSamples = createSamples({
    observed,
    proofs,
    prng,
    nowMs,
    query,
    nodes: reconciler.nodes,
  });
  let sampledMs = nowMs();
  const sampling = createReconcileLoop({
    periodMs: reportPeriodMs(1),
    gatherMs: 0,
    apartMs: 0,
    run: async () => {
      const periodMs = reportPeriodMs(directory.configuration().members.length);
      if (actingTerm() === null || nowMs() - sampledMs < 0.9 * periodMs) return 0;
      sampledMs = nowMs();
      await takeSamples();
      return 0;
    },
    onFailure: (error) => deps.onFailure('no copies were picked for a challenge', error),
  });
  const peerRows = createReconcileLoop({
    periodMs: 10_000,
    gatherMs: 500,
    apartMs: 1000,
    run: () =>
      updatePeerRows({
        node,
        healthOf: (peer) => deps.health.of(peer).record,
        mayAct: mayChange,
        query,
        propose,
      }),
    onFailure: (error) => deps.onFailure('peer_lists was not updated', error),
  });
  const reports = createPinReports({
    self,
    engine,
    observed,
    query,
    leads,
    nodes: reconciler.nodes,
    leader: () => leadership.view().leader,
    nameOf: directory.nameOf,
    nowMs,
    request: request('copies'),
    askHoldings: request('holdings'),
  });
  const reportHandler = createReportHandler({
    observed,
    challenges,
    query,
    nowMs,
    onCopies,
    actingTerm,
  });

  function onCopies(cids: readonly CidText[]): void {
    reconciler.touch(cids);
    planning.trigger();
  }

  /** A node's report, where this node leads. */
  async function onReport(from: PeerId, report: Report): Promise<ReportAnswer> {
    if (!leads())
      return { leads: false, resend: false, released: [], summary: null, flapsForMs: 0 };
    const { resend } = await reportHandler.take(from, report);
    const released = [...reconciler.releasable(from)];
    const { flapsForMs } = deps.health.of(from);
    const summary = reconciler.summary();
    return { leads: leads(), resend, released, summary, flapsForMs, byException: true };
  }

  function updateProviders(): void {
    engine.setProviders(directory.providers((peer) => node.trust.judge(peer).refusal === null));
  }

  function onLeader(): void {
    if (leads()) leadsSinceMs = nowMs();
    else {
      observed.clear();
      challenges.clear();
      proofs.clear();
      reconciler.reset();
    }
    leaderSummary.note(null);
    holder.leaderChanged();
    planning.trigger();
    peerRows.trigger();
  }

  function onEngine(event: EngineEvent): void {
    deps.onEngine(event);
    if (event.type === 'content-restarted') holder.tracker.restarted();
    if ('provider' in event) deps.onProvider(event.provider);
  }

  /** Rejects if the engine's first start fails. The engine retries, and the rest waits for it. */
  async function startAll(): Promise<void> {
    const [first] = await Promise.allSettled([engine.start()]);
    // From here on an engine that does not run is one that failed.
    everRan = true;
    if (first.status === 'fulfilled') deps.onProvider(engine.provider());
    node.peers.serve('report', 'member', async (from, body) =>
      encodeNodeMessage(await onReport(from, decodeNodeMessage('report', reportSchema, body))),
    );
    node.peers.serve('order', 'leads', (from, body) => orders.take(from, body));
    node.peers.serve('copies', 'member', (_from, body) => reports.onCopies(body));
    node.peers.serve('holdings', 'member', (_from, body) => reports.onHoldings(body));
    directory.onChange(() => {
      updateProviders();
      peerRows.trigger();
    });
    updateProviders();
    leadership.onChange(onLeader);
    holder.start();
    sampling.start();
    planning.start();
    peerRows.start();
    if (first.status === 'rejected') throw first.reason;
  }

  /** Waits for the engine, which starts in the background. */
  async function started(): Promise<void> {
    if (engineRuns(engine)) return;
    if (starting === null) throw new AgentError('unavailable', 'content is not running');
    await within(startTimeoutMs, 'content is starting', starting);
  }

  async function* cat(cid: CidText, path: string, span?: Span): AsyncIterable<Uint8Array> {
    await started();
    yield* engine.cat(cid, path, { timeoutMs: readTimeoutMs, span });
  }

  return {
    start: () => {
      starting ??= leaderKnown(leadership).then(startAll);
      return starting;
    },
    stop: async () => {
      challenges.clear();
      proofs.clear();
      await Promise.all([peerRows.stop(), planning.stop(), sampling.stop(), holder.stop()]);
      await engine.stop();
    },
    onApplied: () => {
      holder.tracker.trigger();
      if (leads()) planning.trigger();
    },
    add: async (entries, options) => {
      await started();
      return adding.add(entries, options);
    },
    addCar: (car, options) => started().then(() => adding.addCar(car, options)),
    block: (where) => started().then(() => engine.block(where, { timeoutMs: readTimeoutMs })),
    cat,
    car: (cid) => engine.car(cid, { timeoutMs: readTimeoutMs }),
    ls: async (cid, path) => {
      await started();
      return engine.ls(cid, path, { timeoutMs: readTimeoutMs });
    },
    pin: reports.pin,
    pins: reports.pins,
    blocks: async (cids) => {
      await started();
      return exportBlocks(engine, cids, readTimeoutMs);
    },
    held: async (cids) => {
      const pins = engineRuns(engine) ? await engine.pinsOf(cids) : [];
      return pins.filter(({ state }) => state === 'pinned').map(({ cid }) => cid);
    },
    tasks: tasks.list,
    provider: () => (engineRuns(engine) ? engine.provider() : null),
    contentGone: () => holdsContent() && everRan && !engineRuns(engine),
    holdsCopies: async () =>
      engineRuns(engine) ? (await engine.pins(null, 1)).length > 0 : everRan,
    holding: (peer) =>
      stopImpactOf(peer, {
        observed,
        query,
        nowMs,
        links: mesh.links,
        isDraining: deps.isDraining,
        leadsSinceMs: () => leadsSinceMs,
        members: () => directory.configuration().members,
        term: actingTerm,
      }),
    summary: () => {
      const summary = leads() ? reconciler.summary() : leaderSummary.now();
      if (summary === null || usage === null) return null;
      const checking = leads() ? reconciler.checking() : null;
      const { bytesStored, bytesFree } = usage;
      return { ...summary, checking, bytesStored, bytesFree, scrub: holder.scrub.progress() };
    },
  };
}

/** Exports the blocks of these pins as a CAR, for a backup. */
function exportBlocks(
  engine: ContentEngine,
  cids: readonly CidText[],
  timeoutMs: Ms,
): AsyncIterable<Uint8Array> {
  if (engine.exportCar !== undefined) return engine.exportCar(cids, { timeoutMs });
  throw new AgentError(
    'not-built',
    `the engine ${engine.name} keeps its blocks itself: back them up with its own tools`,
  );
}
