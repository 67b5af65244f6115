/**
 * Wires together a node's content engine, the holder and the leader, and the requests that peers
 * send to them. The engine starts after the node has joined, and requests from peers are refused
 * until then.
 */

import type { Ms, PeerId } from '../base/brand.ts';
import { AgentError, asAgentError } from '../base/error.ts';
import type { ContentEngine, MemberFacts } from '../content/api.ts';
import { forwardReads } from '../content/forward-reads.ts';
import type { KuboLink } from '../content/stores/kubo/kubo-link.ts';
import type { EngineEvent } from '../content/thread/embedded-engine.ts';
import { createCachedQuery } from '../node/replica/cached-query.ts';
import { leaderKnown } from '../node/replica/leadership.ts';
import { withFetchSpans } from '../node/telemetry/fetch-tracing.ts';
import { within } from '../system/deadline.ts';
import { createReconcileLoop } from '../system/reconcile-loop.ts';
import { crowdFactor } from '../wire/gossip-pace.ts';
import type { Summary } from '../wire/node-message.ts';
import { createAdding, metadataFrom } from './add.ts';
import { createAddPlacer } from './add-placement.ts';
import type { Replication, ReplicationSummary } from './api.ts';
import { createCopyWaits } from './copy-waits.ts';
import type { ReplicationDeps } from './deps.ts';
import { createHolderDriver } from './drivers/holder-driver.ts';
import { createLeaderDriver } from './drivers/leader-driver.ts';
import { createPeerRequests } from './drivers/peer-requests.ts';
import { reportLastsMs } from './machine/report-timing.ts';
import { createNodeEngine } from './node-engine.ts';
import { createOrders } from './orders.ts';
import { updatePeerRows } from './peer-rows.ts';
import { createPinReports } from './pin-reports.ts';
import { isStoring } from './plan/observed.ts';
import { createUploadRelay } from './relay/relay.ts';
import { createRules } from './rules.ts';
import { createNodeSendLimit } from './send-limit.ts';
import { createSizeRecorder } from './size-recorder.ts';
import { createStoreConditions } from './store-conditions.ts';
import { createTakerList, type TakerListDeps } from './taker-list.ts';
import { createTasks } from './tasks.ts';
import { createContentUpkeep } from './upkeep.ts';

const finishAddsMs: Ms = 2000;
const startTimeoutMs: Ms = 30_000;
const restartWaitMsMax: Ms = 2000;

interface LeaderSummary {
  /** null clears the cache, after a change of leader. */
  note(summary: Summary | null): void;
  now(): Summary | null;
}

/**
 * Caches the pin totals that the leader returns with every report. They expire after as many missed
 * reports as make a node count as failed.
 */
export function createLeaderSummary(nowMs: () => Ms, members: () => number): LeaderSummary {
  let cached: Summary | null = null;
  let cachedMs: Ms = 0;
  return {
    note: (summary) => {
      cached = summary;
      cachedMs = nowMs();
    },
    now: () => (nowMs() - cachedMs < reportLastsMs(members()) ? cached : null),
  };
}

export function createReplication(deps: ReplicationDeps): Replication {
  const { node, config, clock, metrics } = deps;
  const { self, mesh, replica, directory, leadership } = node;
  const wallMs = (): Ms => clock.wallMs();
  const leads = (): boolean => leadership.view().state === 'leader';
  const { propose } = replica.proposer;
  const query = createCachedQuery(node.stores.catalog);
  const conditions = createStoreConditions(directory);
  const hostsOf = (members: readonly PeerId[]): string[] =>
    directory.providers((peer) => members.includes(peer)).map(({ peerId }) => peerId);
  const members: MemberFacts = {
    // Uncached, or reads would displace the answers that the loops keep.
    networkTermsOf: async (cid) => {
      const terms = await query('pins.networkTerms', { cid });
      const place = terms?.peers.indexOf(self) ?? -1;
      return terms === null || place < 0 ? null : { place, origins: terms.origins };
    },
    holdersOf: async (cid) =>
      hostsOf((await node.stores.catalog.query('pins.get', { cid })).value?.allocation.peers ?? []),
    isRunning: async (host) =>
      directory
        .providers((peer) => deps.health.of(peer).state === 'alive')
        .some(({ peerId }) => peerId === host),
  };
  const engine = withFetchSpans(createNodeEngine({ ...deps, members, onKubo }, onEngine));
  const sendLimit = createNodeSendLimit(deps, engine);
  const tasks = createTasks(wallMs);
  const leaderSummary = createLeaderSummary(
    () => clock.now().monoMs,
    () => directory.configuration().members.length,
  );
  let starting: Promise<void> | null = null;
  let everRan = false;
  let nonEditIndex = -1;
  /** Set while the engine is about to start again. Resolves when it has, or has failed to. */
  let restart: PromiseWithResolvers<void> | null = null;

  const orders = createOrders({
    self,
    metrics,
    order: replica.order,
    mayAct: replica.mayAct,
    request: (to, body, timeoutMs) => mesh.request(to, 'order', body, { timeoutMs }),
    execute: (order) => holder.request('order', order),
    onRefused: (from, order, fence) =>
      deps.event('order-refused', { from, term: order.term, epoch: order.epoch, fence }),
    onExecuted: (from, { term, epoch, order }, fence) =>
      deps.trace('order-executed', { from, term, epoch, fence, order: order.type }),
  });
  const requests = createPeerRequests(node, {
    engine,
    orders,
    leader: (name, args) => leader.request(name, args),
  });
  const leader = createLeaderDriver(deps, {
    query,
    holdings: requests.holdings,
    order: ({ to, order, timeoutMs }) => orders.give(to, order, timeoutMs),
  });
  const holder = createHolderDriver(deps, {
    engine,
    query,
    report: async ({ leader: to, report }) => {
      const answer = await requests.report(to, report);
      if (answer.leads) deps.health.flaps(answer.flapsForMs);
      if (answer.summary !== null && !leads()) leaderSummary.note(answer.summary);
      return answer;
    },
  });
  const rules = createRules(deps, query);
  const upkeep = createContentUpkeep(node, { engine, holder });
  const relay = createUploadRelay(deps, {
    engine,
    takeSendTurn: sendLimit.turn,
    hostsOf,
    members: rules.members,
    holdersOf: async ({ name, cid }) => {
      const found = await query('pins.predecessors', { pins: [{ name, replaces: cid }, { name }] });
      return found.find((one) => one !== null && one.peers.length > 0) ?? null;
    },
    bytesFree: () => holder.usage()?.bytesFree ?? null,
    prepare: (request) => holder.request('prepare', request),
  });
  const takerSource: TakerListDeps = {
    askLeader: requests.takers,
    isDraining: deps.isDraining,
    isAlive: (peer) => peer === self || deps.health.of(peer).state === 'alive',
    roundTripMs: () =>
      mesh.links().find(({ peerId }) => peerId === leadership.view().leader)?.rttMs ?? 0,
  };
  const adding = createAdding({
    engine,
    tasks,
    node: config.nodeId,
    copiesDefault: config.replication,
    wallMs,
    propose,
    place: createAddPlacer({
      ...takerSource,
      self,
      members: rules.members,
      predecessorOf: async (name, replaces) =>
        (await query('pins.predecessors', { pins: [{ name, replaces }] }))[0] ?? null,
    }),
    hostsOf,
    openRelay: relay.open,
    appliedIndex: node.stores.catalog.appliedIndex,
    isPinned: async (cid) => (await query('pins.get', { cid })) !== null,
    metadataOf: metadataFrom(query),
    onAdd: holder.post,
  });
  const peerRows = createReconcileLoop({
    periodMs: 10_000,
    gatherMs: 500,
    apartMs: 1000,
    // Every member applies each entry.
    stretch: () => crowdFactor(directory.configuration().members.length),
    run: () =>
      updatePeerRows({
        node,
        healthOf: (peer) => deps.health.of(peer).record,
        mayAct: () => (deps.paused() ? null : replica.mayAct()),
        query,
        propose,
      }),
    onFailure: (error) => deps.onFailure('the index of peers was not updated', error),
  });
  const sizes = createSizeRecorder({
    mayAct: () => !deps.paused() && replica.mayAct() !== null,
    appliedIndex: node.stores.catalog.appliedIndex,
    isAlive: (peer) => deps.health.of(peer).state === 'alive',
    query,
    holdings: requests.holdings,
    propose,
    onFailure: (error) => deps.onFailure('the sizes of pins were not recorded', error),
  });
  const reports = createPinReports({
    self,
    engine,
    query,
    nameOf: directory.nameOf,
    askLeader: requests.copies,
  });

  function updateProviders(): void {
    sendLimit.update();
    engine.setProviders(directory.providers((peer) => node.trust.judge(peer).refusal === null));
  }

  function onLeader(): void {
    leader.follow();
    leaderSummary.note(null);
    holder.post({ type: 'leader-changed' });
    peerRows.trigger();
  }

  /** A store that reopens after damage is back in a moment, so requests wait for it. */
  function noteRestart(event: EngineEvent): void {
    if (event.type !== 'content-died' && event.type !== 'content-restarted') return;
    restart?.resolve();
    const isSoon = event.type === 'content-died' && event.restartInMs <= restartWaitMsMax;
    restart = isSoon ? Promise.withResolvers() : null;
  }

  function onEngine(event: EngineEvent): void {
    conditions.note(event);
    noteRestart(event);
    if (event.type === 'content-silent' || event.type === 'content-collecting') return;
    if (event.type === 'content-unwritable' || event.type === 'content-sending') return;
    if (event.type === 'content-abandoned') holder.post({ type: 'blocks-abandoned' });
    else if (event.type === 'content-rehashed') holder.post({ type: 'rehash-advanced' });
    else if (event.type !== 'content-unrepaired') deps.onEngine(event);
    if (event.type === 'content-restarted') holder.post({ type: 'store-restarted' });
    if (event.type === 'content-damage' && event.damage.what === 'block')
      holder.post({ type: 'damage' });
    if ('provider' in event) deps.onProvider(event.provider);
  }

  function onKubo(link: KuboLink): void {
    deps.onKubo(link);
    if (engine.name !== 'embedded') holder.post({ type: 'store-link', isUp: link.state === 'up' });
  }

  /** Rejects if the engine's first start fails. The engine retries, and the rest waits for it. */
  async function startAll(): Promise<void> {
    if (engine.name !== 'embedded') holder.post({ type: 'store-link', isUp: false });
    const [first] = await Promise.allSettled([engine.start()]);
    // From here on an engine that does not run is one that failed.
    everRan = true;
    if (first.status === 'fulfilled') deps.onProvider(engine.provider());
    requests.serve();
    upkeep.serve();
    relay.serve();
    directory.onChange(() => {
      updateProviders();
      peerRows.trigger();
    });
    updateProviders();
    leadership.onChange(onLeader);
    leader.follow();
    holder.start();
    peerRows.start();
    sizes.start();
    rules.start();
    sendLimit.start();
    if (first.status === 'rejected') throw first.reason;
  }

  /** Waits for the engine, which starts and restarts in the background. */
  async function started(): Promise<void> {
    if (engineRuns(engine)) return;
    if (starting === null) throw new AgentError('unavailable', 'content is not running');
    await within(startTimeoutMs, 'content is starting', starting);
    if (restart !== null) await within(startTimeoutMs, 'content is restarting', restart.promise);
  }

  /** Without a machine there is no report to judge by, only the role and the allocations. */
  async function holding(peer: PeerId, waitMs: Ms): ReturnType<Replication['holding']> {
    try {
      return await leader.request('stopImpact', { peer, waitMs });
    } catch (thrown) {
      if (asAgentError(thrown).code !== 'not-leader') throw thrown;
      const { count } = await query('allocations.count', { peer });
      const member = directory.configuration().members.find(({ peerId }) => peerId === peer);
      const mayHold = count > 0 || (member !== undefined && isStoring(member.role));
      return { held: mayHold ? null : [], allocated: count };
    }
  }

  function summary(): ReplicationSummary | null {
    const counts: (Summary & { checking?: number }) | null = leads()
      ? leader.summary()
      : leaderSummary.now();
    const usage = holder.usage();
    if (counts === null || usage === null) return null;
    const limit = config.content.sendBytesPerSecond;
    const sending = { bytesPerSecond: conditions.now().sending, limitBytesPerSecond: limit };
    return {
      ...counts,
      ...(limit > 0 && { sending }),
      checking: counts.checking ?? null,
      unknown: (counts.unknown ?? []).map((one) => ({
        node: directory.nameOf(one.peerId),
        ...one,
        forMs: Math.round(one.forMs),
      })),
      bytesStored: usage.bytesStored,
      bytesFree: usage.bytesFree,
      scrub: holder.scrub(),
    };
  }

  return {
    start: () => {
      starting ??= leaderKnown(leadership).then(startAll);
      return starting;
    },
    stop: async () => {
      leader.stop();
      sendLimit.stop();
      await Promise.all([peerRows.stop(), sizes.stop(), rules.stop(), holder.stop()]);
      await engine.stop();
      restart?.resolve();
    },
    onApplied: () => {
      const before = nonEditIndex;
      nonEditIndex = node.stores.catalog.nonEditIndex();
      const event = { type: 'applied', isOfEdits: nonEditIndex === before } as const;
      holder.post(event);
      leader.post(event);
    },
    add: (entries, options, plan) => started().then(() => adding.add(entries, options, plan)),
    addCar: (car, options, plan) => started().then(() => adding.addCar(car, options, plan)),
    waitForCopies: createCopyWaits(requests.copies, deps.paused),
    takers: createTakerList(takerSource),
    prepare: (request) => started().then(() => holder.request('prepare', request)),
    endUpload: (upload) => holder.request('endUpload', upload),
    sendLimit,
    taggedMembers: rules.members,
    upkeep: upkeep.ask,
    reads: forwardReads(() => engine, started),
    car: engine.car,
    pin: reports.pin,
    pins: reports.pins,
    blocks: async (cids) => {
      await started();
      return engine.exportCar(cids);
    },
    held: async (cids) => {
      const pins = engineRuns(engine) ? await engine.pinsOf(cids) : [];
      return pins.filter(({ state }) => state === 'pinned').map(({ cid }) => cid);
    },
    tasks: tasks.list,
    onPinChange: engine.onPinChange,
    finishAdds: () => tasks.finish('add', finishAddsMs),
    provider: () => (engineRuns(engine) ? engine.provider() : null),
    contentGone: () => isStoring(node.certificate().role) && everRan && !engineRuns(engine),
    conditions: conditions.now,
    isRoomUnknown: () => holder.usage()?.isRoomUnknown === true,
    holdsCopies: async () =>
      engineRuns(engine) ? (await engine.pins(null, 1)).length > 0 : everRan,
    holding,
    gaps: requests.gaps,
    summary,
  };
}

function engineRuns(engine: Pick<ContentEngine, 'provider'>): boolean {
  try {
    return engine.provider() !== null;
  } catch {
    return false; // a stopped engine throws
  }
}
