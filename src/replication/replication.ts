/**
 * Wires together a node's holder and leader, and the requests that peers send to them. They start
 * after the content engine, and requests from peers are refused until then.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { crowdFactor } from '#base/wire/cluster/gossip-pace.ts';
import type { Summary } from '#base/wire/cluster/node-message.ts';
import { createCachedQuery } from '#cluster/replica/cached-query.ts';
import { failoverFirstMs } from '#cluster/replica/leadership.ts';
import type { EngineEvent } from '#content/thread/embedded-engine.ts';
import { createAdding, metadataFrom } from './add.ts';
import { createAddPlacer } from './add-placement.ts';
import type { Replication, ReplicationSummary } from './api.ts';
import { createCopyWaits } from './copy-waits.ts';
import type { ReplicationDeps } from './deps.ts';
import { createHolderDriver } from './drivers/holder-driver.ts';
import { createLeaderDriver } from './drivers/leader-driver.ts';
import { createPeerRequests } from './drivers/peer-requests.ts';
import { reportLastsMs } from './machine/report-timing.ts';
import { createOrders } from './orders.ts';
import { updatePeerRows } from './peer-rows.ts';
import { createPinReports } from './pin-reports.ts';
import { isStoring } from './plan/observed.ts';
import { createUploadRelay } from './relay/relay.ts';
import { createRules } from './rules.ts';
import { createNodeSendLimit } from './send-limit.ts';
import { createSizeRecorder } from './size-recorder.ts';
import { createTakerList, type TakerListDeps } from './taker-list.ts';
import { createTasks } from './tasks.ts';
import { createContentUpkeep } from './upkeep.ts';

const finishAddsMs: Ms = 2000;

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
  const { node, config, clock, metrics, content } = deps;
  const { engine } = content;
  const { self, mesh, replica, directory, leadership } = node;
  const wallMs = (): Ms => clock.wallMs();
  const leads = (): boolean => leadership.view().state === 'leader';
  const { propose } = replica.proposer;
  const query = createCachedQuery(node.stores.catalog);
  const hostsOf = (members: readonly PeerId[]): string[] =>
    directory.providers((peer) => members.includes(peer)).map(({ peerId }) => peerId);
  const sendLimit = createNodeSendLimit(deps, engine);
  const tasks = createTasks(wallMs);
  const leaderSummary = createLeaderSummary(
    () => clock.now().monoMs,
    () => directory.configuration().members.length,
  );
  let nonEditIndex = -1;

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
    name: 'update-peer-rows',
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
    leads: () => leadership.view().state === 'leader',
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

  let lastLeader: PeerId | null = null;
  let lostMs: Ms = Number.NEGATIVE_INFINITY;

  /** For how much longer a failover goes first. */
  function failoverLeftMs(): Ms {
    const isLost = node.mesh.links().some((link) => link.peerId === lastLeader && !link.connected);
    if (isLost) lostMs = performance.now();
    lastLeader = leadership.view().leader;
    return Math.max(0, lostMs + failoverFirstMs - performance.now());
  }

  function onLeader(): void {
    const waitMs = failoverLeftMs();
    leader.follow(waitMs);
    leaderSummary.note(null);
    holder.post({ type: 'leader-changed', waitMs });
    peerRows.trigger();
    sizes.wake();
  }

  function onEngine(event: EngineEvent): void {
    if (event.type === 'content-abandoned') holder.post({ type: 'blocks-abandoned' });
    if (event.type === 'content-rehashed') holder.post({ type: 'rehash-advanced' });
    if (event.type === 'content-restarted') holder.post({ type: 'store-restarted' });
    if (event.type === 'content-damage' && event.damage.what === 'block')
      holder.post({ type: 'damage' });
  }

  function onKubo(isUp: boolean): void {
    if (engine.name !== 'embedded') holder.post({ type: 'store-link', isUp });
  }

  function start(): void {
    sendLimit.start();
    requests.serve();
    upkeep.serve();
    relay.serve();
    directory.onChange(() => peerRows.trigger());
    lastLeader = leadership.view().leader;
    leadership.onChange(onLeader);
    leader.follow();
    holder.start();
    peerRows.start();
    sizes.start();
    rules.start();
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
      return { peer, held: mayHold ? null : [], allocated: count };
    }
  }

  function summary(): ReplicationSummary | null {
    const counts: (Summary & { checking?: number }) | null = leads()
      ? leader.summary()
      : leaderSummary.now();
    const usage = holder.usage();
    if (counts === null || usage === null) return null;
    const limit = config.content.sendBytesPerSecond;
    const sending = { bytesPerSecond: content.conditions().sending, limitBytesPerSecond: limit };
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
      ...(usage.isRoomUnknown && { isRoomUnknown: true }),
      scrub: holder.scrub(),
    };
  }

  // kubo counts as down until it has answered.
  onKubo(false);

  return {
    start,
    stop: async () => {
      leader.stop();
      sendLimit.stop();
      await Promise.all([peerRows.stop(), sizes.stop(), rules.stop(), holder.stop()]);
    },
    onEngine,
    onKubo,
    onApplied: () => {
      const before = nonEditIndex;
      nonEditIndex = node.stores.catalog.nonEditIndex();
      const event = { type: 'applied', isOfEdits: nonEditIndex === before } as const;
      holder.post(event);
      leader.post(event);
    },
    add: (entries, options, plan) => content.ready().then(() => adding.add(entries, options, plan)),
    addCar: (car, options, plan) => content.ready().then(() => adding.addCar(car, options, plan)),
    waitForCopies: createCopyWaits(requests.copies, deps.paused),
    takers: createTakerList(takerSource),
    standIns: (wanted) => leader.request('standIns', wanted),
    prepare: (request) => content.ready().then(() => holder.request('prepare', request)),
    endUpload: (upload) => holder.request('endUpload', upload),
    sendLimit,
    taggedMembers: rules.members,
    upkeep: upkeep.ask,
    pin: reports.pin,
    pins: reports.pins,
    held: async (cids) => {
      const pins = content.provider() !== null ? await engine.pinsOf(cids) : [];
      return pins.filter(({ state }) => state === 'pinned').map(({ cid }) => cid);
    },
    tasks: tasks.list,
    finishAdds: () => tasks.finish('add', finishAddsMs),
    contentGone: () => isStoring(node.certificate().role) && content.hasFailed(),
    isRoomUnknown: () => holder.usage()?.isRoomUnknown === true,
    holdsCopies: async () =>
      content.provider() !== null ? (await engine.pins(null, 1)).length > 0 : content.hasFailed(),
    holding,
    gaps: requests.gaps,
    survivors: requests.survivors,
    summary,
  };
}
