/**
 * Wires the agent's services to each other. Creating them starts nothing: agent.ts lists the order.
 * A service reads one that starts before it with `started`, and any other with `current`.
 */

import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { firstRecordMs } from '#base/wire/cluster/gossip-pace.ts';
import {
  createAccessServices,
  type RunningAccessServices,
} from '#cluster/access/access-services.ts';
import { setupOf } from '#cluster/config/setup.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import { startHealth } from '#cluster/health/start-health.ts';
import { announce, announceAgainMs } from '#cluster/node/announce.ts';
import { createNodeStarter, type Node, type NodeStarter } from '#cluster/node/node.ts';
import { createConsensusEventSink } from '#cluster/replica/consensus-events.ts';
import type { NodeContent } from '#content/api.ts';
import { createFetchLog } from '#content/transfer/network/fetch-log.ts';
import { type AskDaemons, startDaemonRelay } from '#fleet/daemons/daemon-relay.ts';
import { createDaemonServices, type DaemonServices } from '#fleet/daemons/daemon-services.ts';
import { type Filecoin, startFilecoin } from '#fleet/filecoin/filecoin.ts';
import { type Locks, startLocks } from '#fleet/locks/locks.ts';
import { createGossipedFigures } from '#fleet/monitoring/figures.ts';
import { type RunningMonitoring, startMonitoring } from '#fleet/monitoring/monitoring.ts';
import { announcedOf } from '#fleet/monitoring/notify/receivers.ts';
import { createMaintenance, type Maintenance } from '#fleet/operations/maintenance.ts';
import { createFallback, keepsDaemonsOpen } from '#fleet/operations/update/fallback.ts';
import { createFeatureGate, type FeatureGate } from '#fleet/operations/update/feature-gate.ts';
import { createWhatIf, type WhatIf } from '#fleet/operations/what-if.ts';
import { createMemberRelay, type MemberRelay } from '#fleet/status/member-relay.ts';
import { leaderlessReason } from '#fleet/status/mode.ts';
import { createNodeView, type NodeView } from '#fleet/status/node-view.ts';
import type { Replication } from '#replication/api.ts';
import { createReplication } from '#replication/replication.ts';
import { type Search, startSearch } from '#search/search.ts';
import { engineEvents } from './content/engine-events.ts';
import { createNodeContent } from './content/node-content.ts';
import type { Context } from './context.ts';
import { createService, type Part, type Service, started } from './parts.ts';

export const ownProposalTimeoutMs: Ms = 10_000;

export interface Services {
  readonly access: RunningAccessServices;
  readonly daemons: DaemonServices;
  readonly node: Service<Node>;
  readonly askDaemons: Service<AskDaemons>;
  readonly health: Service<HealthWatch>;
  readonly view: Service<NodeView>;
  readonly maintenance: Service<Maintenance>;
  readonly features: Service<FeatureGate>;
  /** The version to which this node returns if the trial of its update fails. */
  readonly fallback: () => string | null;
  readonly content: Service<NodeContent>;
  readonly replication: Service<Replication>;
  readonly search: Service<Search>;
  readonly filecoin: Service<Filecoin>;
  readonly whatIf: Service<WhatIf>;
  readonly locks: Service<Locks>;
  readonly memberRelay: MemberRelay;
  readonly monitoring: Service<RunningMonitoring>;
  /** Gossips this node's member record periodically. */
  readonly announcer: Part & { now(): void };
  /** Throws `unavailable` before the node has joined, and once the stop has begun. */
  joined<Value>(service: Service<Value>): Value;
}

/** What nearly every service takes. */
function commonOf({ config, folder, clock, metrics, event, onFailure }: Context) {
  return { config, folder, clock, metrics, event, onFailure };
}

export function createServices(context: Context): Services {
  const { folder, options, state, stopping } = context;

  function joined<Value>(service: Service<Value>): Value {
    if (stopping.aborted) throw new AgentError('unavailable', 'the agent is stopping');
    const value = service.current();
    if (value !== null) return value;
    throw new AgentError('unavailable', `the agent has not joined: ${starter.joinBlocker()}`);
  }

  const starter = createStarter(context, () => services);
  const node: Service<Node> = {
    ...createService(() => starter.start(stopping)),
    stop: starter.stop,
  };
  const fallback = createFallback(folder.path);
  const services: Services = {
    joined,
    node,
    daemons: createDaemonServices({
      ...commonOf(context),
      configFile: options.configFile,
      keepsOpen: keepsDaemonsOpen(fallback()),
      health: () => services.health.current(),
      node: node.current,
      stopping,
      operations: () => joined(services.maintenance).operations,
      unknownCopies: () => services.replication.current()?.summary()?.unknown ?? null,
      statusUrl: () => state.statusUrl,
      car: (cid) => joined(services.content).engine.car(cid),
      verify: (peer, cid) => joined(services.replication).upkeep(peer, { type: 'verify', cid }),
      copiesOf: async (cid) => (await joined(services.replication).pin(cid)).copies,
      audit: (change) => services.access.audit.record(change),
    }),
    access: createAccessServices({
      ...commonOf(context),
      // Tokens stay valid while the agent stops, so that it can say so.
      node: () => node.current() ?? joined(node),
      tls: options.tls ?? null,
      s3Url: () => state.s3Url,
    }),
    askDaemons: createService(() =>
      startDaemonRelay(started(node), services.daemons, services.access.audit, {
        restarts: services.daemons.restarts,
        renew: (order) => joined(services.filecoin).renew(order),
      }),
    ),
    health: createService(() => healthOf(context, services)),
    view: createService(() => viewOf(context, services)),
    maintenance: createService(() => maintenanceOf(context, services)),
    fallback,
    features: createService(
      () => featuresOf(context, services),
      (features) => features.stop(),
    ),
    content: createService(() => contentOf(context, services)),
    replication: createService(() => replicationOf(context, services)),
    search: createService(
      () => searchOf(context, services),
      (search) => search.stop(),
    ),
    filecoin: createService(
      () => filecoinOf(context, services),
      (filecoin) => filecoin.stop(),
    ),
    whatIf: createService(() => whatIfOf(context, services)),
    locks: createService(
      () => locksOf(context, services),
      (locks) => locks.stop(),
    ),
    memberRelay: memberRelayOf(context, () => services),
    monitoring: createService(
      () => monitoringOf(context, services),
      (monitoring) => monitoring.stop(),
    ),
    announcer: createAnnouncer(context, () => services),
  };
  return services;
}

function createStarter(context: Context, services: () => Services): NodeStarter {
  const { clock, metrics, events, event, onFailure, onFatal } = context;
  /** Does not wait for the result, and does nothing before this node has joined. */
  const propose = (command: Command): void => {
    const node = services().node.current();
    node?.replica.proposer
      .propose(command, { idempotency: null, timeoutMs: ownProposalTimeoutMs })
      .catch((error: unknown) => onFailure(`${command.type} was not committed`, error));
  };
  return createNodeStarter({
    ...commonOf(context),
    storeReturn: context.options.storeReturn ?? null,
    statusUrl: () => context.state.statusUrl,
    fallback: () => services().fallback(),
    onRefused: ({ peer, name, what, code, detail }) =>
      event('peer-refused', { peer, name, what, code, detail: detail.slice(0, 300) }),
    onRemoval: (isRemoved) => services().daemons.keepStopped(isRemoved),
    onCertified: () => services().announcer.now(),
    onConsensusEvent: createConsensusEventSink({ clock, metrics, events, propose }),
    onChanged: (isControl) => {
      const { replication, search, maintenance } = services();
      replication.current()?.onApplied();
      search.current()?.onApplied();
      if (isControl) maintenance.current()?.maintenanceState.trigger();
    },
    onFatal,
  });
}

function createAnnouncer(context: Context, services: () => Services): Services['announcer'] {
  let timer: NodeJS.Timeout | undefined;
  let firstAtMs: number | undefined;
  function now(): void {
    const node = services().node.current();
    if (node === null || context.stopping.aborted) return;
    clearTimeout(timer);
    firstAtMs ??= performance.now() + firstRecordMs(node.directory.meshPeers().length);
    if (performance.now() < firstAtMs) {
      timer = setTimeout(now, firstAtMs - performance.now());
      return;
    }
    const provider = services().content.current()?.provider() ?? null;
    const fallback = services().fallback();
    announce(node, { provider, fallback, statusUrl: context.state.statusUrl }, context.onFailure);
    timer = setTimeout(now, announceAgainMs(node.directory.configuration().members.length));
  }
  return { now, start: now, stop: () => clearTimeout(timer) };
}

function healthOf(context: Context, services: Services): HealthWatch {
  const { config, clock, events } = context;
  const { daemons } = services;
  const node = started(services.node);
  const content = services.content.current;
  const replication = services.replication.current;
  return startHealth({
    ...commonOf(context),
    node,
    dataFolder: context.folder.path,
    contentUp: () =>
      node.certificate().role === 'witness' || (content()?.provider() ?? null) !== null,
    contentFailed: () => !context.stopping.aborted && (replication()?.contentGone() ?? false),
    storeConditions: () => content()?.conditions() ?? null,
    fileFindings: () => [
      ...(services.search.current()?.findings() ?? []),
      ...context.state.loopFindings(),
      ...daemons.findings(),
      ...context.files.of({
        content: content()?.conditions() ?? null,
        lacksCaKey: node.certificate().role === 'master' && node.custody.secret() === null,
        isCutOff:
          node.directory.configuration().members.length > 1 &&
          !node.mesh.links().some(({ connected }) => connected),
        lastRefusal: node.refusalLog.report().last,
      }),
    ],
    daemons: daemons.views,
    judgeDaemon: daemons.judge,
    figures: createGossipedFigures(() => ({
      daemons: daemons.views(),
      replication: replication()?.summary() ?? null,
      isRoomUnknown: replication()?.isRoomUnknown() ?? false,
      reserveBytes: config.content.reserveBytes,
      lotusDiskPercent: services.filecoin.current()?.diskPercent() ?? null,
      certificateExpires: node.trust.own().claims.exp,
      events: events.newest(),
      wallMs: clock.wallMs(),
    })),
    gateway: () => context.state.gateway,
    chain: () => services.filecoin.current()?.report() ?? null,
    setup: setupOf(config),
    receivers: config.alerts.receivers.map(announcedOf),
    bootstrapPeers: config.peers.length,
    dialOutOnly: config.dialOutOnly,
    leaseMs: config.timing.leaseMs,
  });
}

function viewOf(context: Context, services: Services): NodeView {
  const { startedAtMs, state } = context;
  const { daemons, replication } = services;
  return createNodeView(started(services.node), {
    ...commonOf(context),
    startedAtMs,
    health: started(services.health),
    statusUrl: () => state.statusUrl,
    replication: () => replication.current()?.summary() ?? null,
    daemons: daemons.views,
    federation: daemons.page,
    exposure: daemons.exposure,
    indexing: () => services.joined(services.search).status(),
    mcp: () => state.mcp,
    kuboDown: () => state.kuboDown,
    warnings: services.access.warnings,
    alerts: () => services.monitoring.current()?.knownAlerts() ?? [],
    backups: () => services.monitoring.current()?.backups,
    events: context.events.newest,
    holdsContent: () => (services.content.current()?.provider() ?? null) !== null,
    maintenanceState: () => services.maintenance.current()?.maintenanceState ?? null,
  });
}

function maintenanceOf(context: Context, services: Services): Maintenance {
  const { options } = context;
  return createMaintenance({
    ...commonOf(context),
    node: started(services.node),
    health: started(services.health),
    need: () => services.joined(services.replication),
    replication: services.replication.current,
    leader: () => services.joined(services.view).leader(),
    facts: started(services.view).facts,
    features: { has: async (feature) => services.joined(services.features).has(feature) },
    exposure: services.daemons.exposure,
    suspend: services.daemons.suspend,
    events: context.events.newest,
    onLeft: () => options.onLeft?.(),
    updateHooks: options.updateHooks ?? null,
    readiness: started(services.view).readiness,
  });
}

function featuresOf({ onFailure }: Context, services: Services): FeatureGate {
  const features = createFeatureGate({
    node: started(services.node),
    fallback: services.fallback,
    onSettled: services.announcer.now,
    onFailure,
  });
  features.start();
  return features;
}

function contentOf(context: Context, services: Services): NodeContent {
  const node = started(services.node);
  const content = createNodeContent({
    ...commonOf(context),
    node,
    daemons: services.daemons,
    health: started(services.health),
    report: engineEvents(node.refusalLog, context.event),
    onEngine: (event) => services.replication.current()?.onEngine(event),
    onProvider: services.announcer.now,
    onKubo: (link) => {
      context.state.kuboDown = link.state === 'down' ? link.why : null;
      services.replication.current()?.onKubo(link.state === 'up');
    },
  });
  if (context.config.ipfsNetwork.fetch) content.engine.onPinChange(createFetchLog(context.logger));
  return content;
}

function replicationOf(context: Context, services: Services): Replication {
  const node = started(services.node);
  const { maintenanceState } = started(services.maintenance);
  return createReplication({
    ...commonOf(context),
    node,
    content: started(services.content),
    incarnation: node.mesh.incarnation,
    health: started(services.health),
    paused: () => maintenanceState.pause() !== null,
    isDraining: maintenanceState.isDraining,
    isStopReserved: maintenanceState.isStopReserved,
    trace: (text, data) => context.logger.debug(data, text),
  });
}

function searchOf(context: Context, services: Services): Search {
  const { config, folder } = context;
  const { maintenanceState } = started(services.maintenance);
  return startSearch({
    ...commonOf(context),
    node: started(services.node),
    config: config.index,
    dataDir: folder.path,
    catalogDir: folder.catalogDir,
    reserveBytes: config.content.reserveBytes,
    health: started(services.health),
    content: { ...started(services.replication), ...started(services.content).reads },
    isPaused: () => maintenanceState.pause() !== null,
    isDraining: maintenanceState.isDraining,
  });
}

function filecoinOf(context: Context, services: Services): Filecoin {
  return startFilecoin({
    ...commonOf(context),
    node: started(services.node),
    health: started(services.health),
    content: started(services.content),
    daemons: services.daemons,
    restarts: services.daemons.restarts,
    reserveBytes: context.config.content.reserveBytes,
    snapshotSetting: context.config.daemons.lotus?.snapshot,
  });
}

function whatIfOf({ config }: Context, services: Services): WhatIf {
  const { maintenanceState } = started(services.maintenance);
  const replication = started(services.replication);
  return createWhatIf({
    node: started(services.node),
    health: started(services.health),
    view: started(services.view),
    isDraining: maintenanceState.isDraining,
    replication: replication.summary,
    gaps: replication.gaps,
    members: replication.taggedMembers,
    rebalances: () => config.replication.rebalance,
    isPaused: () => maintenanceState.pause() !== null,
  });
}

function locksOf(context: Context, services: Services): Locks {
  const { clusterWallMs, reachedWallMs } = started(services.view);
  return startLocks({
    ...commonOf(context),
    node: started(services.node),
    clusterWallMs,
    reachedWallMs,
    askRow: async (member, name) =>
      (await services.memberRelay.ask(member, { type: 'lock', name })).row,
  });
}

function memberRelayOf({ events }: Context, services: () => Services): MemberRelay {
  const node = (): Node => services().joined(services().node);
  return createMemberRelay({
    events,
    node,
    status: async () => services().joined(services().view).status(),
    pins: async (cids) => (await node().stores.catalog.query('pins.getMany', { cids })).value.pins,
    audit: { list: (after, limit) => services().access.audit.list(after, limit) },
    history: async (query) => services().joined(services().monitoring).history(query),
  });
}

function monitoringOf(context: Context, services: Services): RunningMonitoring {
  const { readiness, failureTolerance } = started(services.view);
  return startMonitoring({
    ...commonOf(context),
    node: started(services.node),
    health: started(services.health),
    failureTolerance,
    isDraining: started(services.maintenance).maintenanceState.isDraining,
    replication: started(services.replication).summary,
    live: context.live,
    leaderless: () => leaderlessReason(readiness()),
    daemons: services.daemons.views,
  });
}
