/**
 * The agent: the composition root, and the facade that the HTTP API and the commands use. Creating
 * it only opens and locks the data folder. `start` brings up the mesh, the stores, consensus and
 * content, in that order. `stop` transfers leadership if this node leads, then shuts down in
 * reverse order. A broken invariant stops the agent: it sends nothing more, and another node
 * becomes leader.
 */

import type { Ms } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import type { HealthWatch } from '../health/api.ts';
import { startHealth } from '../health/start-health.ts';
import type { Agent } from '../http/agent.ts';
import { createGossipedFigures } from '../monitoring/figures.ts';
import { type RunningMonitoring, startMonitoring } from '../monitoring/monitoring.ts';
import { createAccessServices } from '../node/access/access-services.ts';
import type { TlsCredentials } from '../node/access/tls-files.ts';
import { announce, announceAgainMs } from '../node/announce.ts';
import { createLiveConfig } from '../node/config/cluster-settings.ts';
import type { Config } from '../node/config/config.ts';
import { recordAgentUrl } from '../node/datadir/agent-url.ts';
import { openDataFolder } from '../node/datadir/data-folder.ts';
import { createNodeStarter, type Node } from '../node/node.ts';
import { startCatalogChecks } from '../node/replica/catalog-check.ts';
import { createConsensusEventSink } from '../node/replica/consensus-events.ts';
import type { DiskRecovery } from '../node/replica/disk-recovery.ts';
import { createEventLog } from '../node/telemetry/event-log.ts';
import { createFailureLog } from '../node/telemetry/failure-log.ts';
import { createAgentLog } from '../node/telemetry/logger.ts';
import { createMetrics } from '../node/telemetry/metrics.ts';
import { startTracing } from '../node/telemetry/tracing.ts';
import { engineEvents } from '../node/trust/refusal-log.ts';
import { type AskDaemons, startDaemonRelay } from '../operations/daemons/daemon-relay.ts';
import { createDaemonServices } from '../operations/daemons/daemon-services.ts';
import { createMaintenance, type Maintenance } from '../operations/maintenance.ts';
import type { MaintenanceState } from '../operations/maintenance-state.ts';
import { createRecovery, type EpochOrder } from '../operations/recovery/recovery.ts';
import type { UpdateHooks } from '../operations/update/api.ts';
import { createRowsGate } from '../operations/update/rows-gate.ts';
import { createWhatIf, type WhatIf } from '../operations/what-if.ts';
import type { Replication } from '../replication/api.ts';
import { createReplication } from '../replication/replication.ts';
import { type Search, startSearch } from '../search/search.ts';
import { createFileFindings } from '../status/file-findings.ts';
import type { Readiness } from '../status/mode.ts';
import { leaderlessReason } from '../status/mode.ts';
import { createNodeView, type NodeView } from '../status/node-view.ts';
import type { StatusPage } from '../status/status-document.ts';
import { type EventStore, openEventStore } from '../store/event-store.ts';
import { createSystemClock } from '../system/system-clock.ts';
import { version } from '../system/version.ts';
import type { Command } from '../wire/command.ts';

const transferTimeoutMs: Ms = 1500;
const ownProposalTimeoutMs: Ms = 10_000;

const notJoined: Readiness = {
  ready: false,
  unmet: ['joined', 'catalog-replayed', 'leader-known'],
  mode: 'degraded',
  degradedReason: 'not-joined',
};

export interface AgentOptions {
  /** The files of `http.tls`, already checked. */
  readonly tls?: TlsCredentials | null;
  /** Restarts the agent once a failed disk accepts writes again. */
  readonly storeReturn?: DiskRecovery | null;
  /** Called once when the agent can't continue. The process should exit. */
  readonly onFatal?: (error: Error) => void;
  /** A new epoch was forced. The caller stops the agent, applies the order and restarts it. */
  readonly onNewEpoch?: (order: EpochOrder) => void;
  /** Called once this node has left its cluster. The process should exit. */
  readonly onLeft?: () => void;
  /** Restarts the agent for an automatic update. */
  readonly updateHooks?: UpdateHooks | null;
  /** Whether a start that fails with this error is retried. If so, the daemons keep running. */
  readonly startsAgain?: (error: unknown) => boolean;
}

function endProcess(error: Error): void {
  process.stderr.write(`bellwether: ${error.message}\n`);
  process.exit(1);
}

export function createAgent(own: Config, options: AgentOptions = {}): Agent {
  const live = createLiveConfig(own);
  const { config } = live;
  const folder = openDataFolder(config.data);
  const clock = createSystemClock();
  const metrics = createMetrics();
  const events = createEventLog(() => clock.wallMs());
  const logger = createAgentLog(config, events);
  const aborter = new AbortController();
  const startedAtMs = clock.wallMs();
  let statusUrl: string | null = null;
  let node: Node | null = null;
  let view: NodeView | null = null;
  let starting: Promise<void> = Promise.resolve();
  let stopping: Promise<void> | null = null;
  let announceTimer: NodeJS.Timeout | null = null;
  let eventStore: EventStore | null = null;
  let replication: Replication | null = null;
  let search: Search | null = null;
  let monitoring: RunningMonitoring | null = null;
  let askDaemons: AskDaemons | null = null;
  let whatIf: WhatIf | null = null;
  let mayWriteNewFormats: (() => Promise<boolean>) | null = null;
  let stopTracing: (() => Promise<void>) | null = null;
  let stopCatalogChecks: (() => void) | null = null;
  let mcp: StatusPage['mcp'] = null;
  let health: HealthWatch | null = null;
  let maintenance: Maintenance | null = null;
  let contentStarting: Promise<void> = Promise.resolve();
  let kuboDown: string | null = null;
  let fatal = false;
  let startFailed = false;

  const { storeReturn = null } = options;
  const event = events.append;
  events.onEvent(({ type }) => {
    if (type === 'damage-repaired') metrics.count('damage_repaired');
  });
  const files = createFileFindings(folder.path, () => clock.wallMs());
  const logFailure = createFailureLog({
    clock,
    count: () => metrics.count('failures'),
    report: (what, failure) => {
      events.append('failure', { what, ...failure });
      logger.warn(failure, what);
    },
  });
  const onFailure = (text: string, thrown: unknown): void => {
    files.note(thrown);
    logFailure(text, thrown);
  };
  const onFatal = (thrown: unknown): void => {
    if (fatal) return;
    fatal = true;
    const error = thrown instanceof Error ? thrown : new Error(String(thrown));
    logger.fatal({ err: error }, 'the agent is stopping because an internal invariant failed');
    (options.onFatal ?? endProcess)(error);
  };
  const daemons = createDaemonServices({
    config,
    clock,
    event,
    onFailure,
    folder,
    health: () => health,
    node: () => node,
    statusUrl: () => statusUrl,
    car: (cid) => content().car(cid),
  });

  const running = (): Node => {
    if (node === null || stopping !== null)
      throw new AgentError(
        'unavailable',
        `the agent ${stopping ? 'is stopping' : `has not joined: ${starter.joinBlocker()}`}`,
      );
    return node;
  };
  const { tls = null } = options;
  const access = createAccessServices({
    config,
    clock,
    metrics,
    // Tokens stay valid while the agent stops, so that it can say so.
    node: () => node ?? running(),
    tls,
    event,
    onFailure,
  });
  const seen = (): NodeView => {
    running();
    if (view === null) throw new AgentError('unavailable', 'the agent has not joined');
    return view;
  };
  /** Proposes without waiting for the result. Does nothing before this node has joined. */
  const proposeAside = (command: Command): void => {
    node?.replica.proposer
      .propose(command, { idempotency: null, timeoutMs: ownProposalTimeoutMs })
      .catch((error: unknown) => onFailure(`${command.type} was not committed`, error));
  };
  const starter = createNodeStarter({
    config,
    folder,
    clock,
    metrics,
    storeReturn,
    event,
    statusUrl: () => statusUrl,
    onRefused: ({ peer, name, what, code, detail }) =>
      event('peer-refused', { peer, name, what, code, detail: detail.slice(0, 300) }),
    onCertified: () => announceNow(),
    onConsensusEvent: createConsensusEventSink({ clock, metrics, events, propose: proposeAside }),
    onChanged: (isControl) => {
      replication?.onApplied();
      search?.onApplied();
      if (isControl) maintenance?.maintenanceState.trigger();
    },
    onFailure,
    onFatal,
  });

  const announceNow = (): void => {
    if (node === null || stopping !== null) return;
    announce(node, { provider: replication?.provider() ?? null, statusUrl }, onFailure);
    if (announceTimer !== null) clearTimeout(announceTimer);
    announceTimer = setTimeout(
      announceNow,
      announceAgainMs(node.directory.configuration().members.length),
    );
  };

  async function openEvents(): Promise<void> {
    const store = await openEventStore({ dir: folder.eventsDir });
    eventStore = store;
    await events.attach(store);
    metrics.gauge('events_lost', 'Events that could not be written', () => store.lost().count);
  }

  async function startAll(): Promise<void> {
    stopTracing = await startTracing(config, onFailure);
    // The daemons are supervised whether or not this node ever joins.
    const begun = [starter.start(aborter.signal), openEvents(), daemons.start()] as const;
    const [started] = await Promise.all([...begun, access.start()]);
    node = started;
    askDaemons = startDaemonRelay(started, daemons, access.audit);
    health = startHealth({
      node: started,
      clock,
      metrics,
      dataFolder: folder.path,
      event,
      onFailure,
      contentUp: () =>
        started.certificate().role === 'witness' || (replication?.provider() ?? null) !== null,
      contentFailed: () => stopping === null && (replication?.contentGone() ?? false),
      storeConditions: () => replication?.conditions() ?? null,
      fileFindings: () =>
        files.of({
          content: replication?.conditions() ?? null,
          lacksCaKey: started.certificate().role === 'master' && started.custody.secret() === null,
          isCutOff:
            started.directory.configuration().members.length > 1 &&
            !started.mesh.links().some(({ connected }) => connected),
          lastRefusal: started.refusalLog.report().last,
        }),
      daemons: daemons.views,
      figures: createGossipedFigures(() => ({
        daemons: daemons.views(),
        replication: replication?.summary() ?? null,
        reserveBytes: config.content.reserveBytes,
        certificateExpires: started.trust.own().claims.exp,
        events: events.newest(),
        wallMs: clock.wallMs(),
      })),
      bootstrapPeers: config.peers.length,
      dialOutOnly: config.dialOutOnly,
    });
    view = createNodeView(started, {
      config,
      clock,
      metrics,
      startedAtMs,
      health,
      statusUrl: () => statusUrl,
      replication: () => replication?.summary() ?? null,
      daemons: daemons.views,
      federation: daemons.page,
      indexing: () => searching().status(),
      mcp: () => mcp,
      kuboDown: () => kuboDown,
      warnings: access.warnings,
      alerts: () => monitoring?.knownAlerts() ?? [],
      events: events.newest,
      holdsContent: () => (replication?.provider() ?? null) !== null,
      maintenanceState: () => maintenance?.maintenanceState ?? null,
    });
    maintenance = createMaintenance({
      node: started,
      config,
      clock,
      folder,
      health,
      event,
      onFailure,
      need: content,
      replication: () => replication,
      leader: () => seen().leader(),
      suspend: daemons.suspend,
      events: events.newest,
      onLeft: () => options.onLeft?.(),
      updateHooks: options.updateHooks ?? null,
      readiness: view.readiness,
    });
    const { maintenanceState } = maintenance;
    mayWriteNewFormats = createRowsGate(started, folder);
    replication = startContent(started, maintenanceState, health, mayWriteNewFormats);
    search = startSearch({
      node: started,
      config: config.index,
      dataDir: folder.path,
      catalogDir: folder.catalogDir,
      reserveBytes: config.content.reserveBytes,
      clock,
      health,
      content: replication,
      mayPack: mayWriteNewFormats,
      isPaused: () => maintenanceState.pause() !== null,
      isDraining: maintenanceState.isDraining,
      event,
      onFailure,
    });
    const { readiness, votes } = view;
    const observed = {
      node: started,
      health,
      votes,
      isDraining: maintenanceState.isDraining,
      replication: replication.summary,
    };
    whatIf = createWhatIf({
      ...observed,
      gaps: replication.gaps,
      members: replication.taggedMembers,
      rebalances: () => config.replication.rebalance,
      isPaused: () => maintenanceState.pause() !== null,
    });
    monitoring = startMonitoring({
      ...observed,
      live,
      clock,
      metrics,
      leaderless: () => leaderlessReason(readiness()),
      daemons: daemons.views,
      event,
      onFailure,
    });
    const periodMs = config.content.scrubPeriodMs;
    stopCatalogChecks = startCatalogChecks(started.stores.catalog, { periodMs, onFailure });
    maintenanceState.start();
    daemons.joined();
    announceNow();
    events.append('started', { name: config.nodeId, role: config.role, version });
  }

  async function stopAll(reason: string): Promise<void> {
    events.append('stopping', { reason });
    aborter.abort();
    // The caller of `start` handles its result. Here it only has to be finished.
    await Promise.allSettled([starting]);
    if (announceTimer !== null) clearTimeout(announceTimer);
    stopCatalogChecks?.();
    const monitoringStopped = monitoring?.stop();
    if (node !== null && !fatal && node.leadership.view().state === 'leader')
      await node.replica
        .transfer(null, transferTimeoutMs)
        .catch((error: unknown) => onFailure('leadership was not transferred', error));
    await health
      ?.stop()
      .catch((error: unknown) => onFailure('the last health record was not published', error));
    await contentStarting;
    // Jobs that wait for content or for a commit end when those stop.
    const searchStopped = search?.stop();
    await maintenance?.maintenanceState.stop();
    await replication
      ?.stop()
      .catch((error: unknown) => onFailure('content did not stop cleanly', error));
    const startsAtOnce = storeReturn?.follows() || maintenance?.passedTrial();
    const leave = fatal || startFailed || startsAtOnce === true;
    await Promise.all([starter.stop(), daemons.stop({ leave }), searchStopped, monitoringStopped]);
    await stopTracing?.();
    await access.stop();
    await eventStore?.close();
    metrics.stop();
    folder.release();
  }

  /** Content starts in the background, so that it delays neither joining nor elections. */
  function startContent(
    started: Node,
    maintenanceState: MaintenanceState,
    watch: HealthWatch,
    mayWriteRows: () => Promise<boolean>,
  ): Replication {
    const made = createReplication({
      node: started,
      config,
      daemons,
      folder,
      clock,
      metrics,
      event,
      incarnation: started.mesh.incarnation,
      health: watch,
      mayWriteRows,
      paused: () => maintenanceState.pause() !== null,
      isDraining: maintenanceState.isDraining,
      isStopReserved: maintenanceState.isStopReserved,
      onEngine: engineEvents(started.refusalLog, event),
      trace: (text, data) => logger.debug(data, text),
      onProvider: () => announceNow(),
      onKubo: (link) => {
        kuboDown = link.state === 'down' ? link.why : null;
      },
      onFailure,
    });
    contentStarting = made
      .start()
      .catch((error: unknown) => onFailure('content did not start', error));
    return made;
  }

  const content = (): Replication => {
    running();
    if (replication === null)
      throw new AgentError('unavailable', 'the content engine has not started yet');
    return replication;
  };

  /** A part that exists once the node has joined. */
  function joined<Part>(part: Part | null): Part {
    running();
    if (part === null) throw new AgentError('unavailable', 'the agent has not joined');
    return part;
  }
  const searching = (): Search => joined(search);

  return {
    search: searching,
    monitoring: () => joined(monitoring),
    whatIf: () => joined(whatIf),
    stores: content,
    copiesDefault: config.replication,
    mayWriteNewFormats: async () => joined(mayWriteNewFormats)(),
    setMcp: (state) => {
      mcp = state;
    },
    add: async (entries, how) => content().add(entries, how),
    addCar: async (car, how) => content().addCar(car, how),
    waitForCopies: async (wanted) => content().waitForCopies(wanted),
    block: async (where) => content().block(where),
    cat: (cid, path, span) => content().cat(cid, path, span),
    catEach: (files) => content().catEach(files),
    ls: async (cid, path, signal) => content().ls(cid, path, signal),
    pin: async (cid) => {
      const pin = await content().pin(cid);
      return { ...pin, followerCopies: await daemons.followerCopies(pin) };
    },
    pins: async (after, limit) => content().pins(after, limit),
    tasks: () => replication?.tasks() ?? [],
    replication: () => replication?.summary() ?? null,
    token: folder.token,
    access,
    get role() {
      return node?.certificate().role ?? config.role;
    },
    start: () => {
      starting = startAll();
      starting.catch((error: unknown) => {
        startFailed = !aborter.signal.aborted && (options.startsAgain?.(error) ?? true);
      });
      return starting;
    },
    stop: (reason) => {
      stopping ??= stopAll(reason);
      return stopping;
    },
    setStatusUrl: (url, named = url) => {
      statusUrl = named;
      recordAgentUrl(folder.path, url);
      announceNow();
    },
    peerId: () => node?.self ?? null,
    status: () => seen().status(),
    clusterWallMs: () => seen().clusterWallMs(),
    readiness: () => (view === null || stopping !== null ? notJoined : view.readiness()),
    leader: () =>
      view === null || stopping !== null
        ? { acting: false, leader: null, term: 0, since: null, reason: 'not joined or stopping' }
        : view.leader(),
    freshness: () => ({
      appliedIndex: node?.stores.catalog.appliedIndex() ?? 0,
      staleMs: node?.replica.staleMs() ?? null,
    }),
    propose: async (command, how) => running().replica.proposer.propose(command, how),
    query: async (name, args, { consistency, timeoutMs }) => {
      const { replica, stores } = running();
      if (consistency === 'linearizable') await replica.read(timeoutMs);
      const staleMs = consistency === 'linearizable' ? 0 : replica.staleMs();
      const { value, appliedIndex } = await stores.catalog.query(name, args);
      return { value, appliedIndex, staleMs };
    },
    member: (name) => seen().member(name),
    identity: () => ({
      ...running().identity,
      retireAuthority: async (force) => {
        await access.tokens.signAnew(ownProposalTimeoutMs);
        return running().identity.retireAuthority(force);
      },
    }),
    get operations() {
      running();
      if (maintenance === null) throw new AgentError('unavailable', 'the agent has not joined');
      return maintenance.operations;
    },
    events: events.after,
    eventsSince: events.since,
    nextEvent: events.nextSeq,
    onEvent: events.onNumbered,
    daemons,
    askDaemons: async (member, request) => joined(askDaemons)(member, request),
    resources: () => health?.resources() ?? null,
    mesh: () => health?.meshReport() ?? null,
    healMesh: async (why) => seen().healMesh(why),
    metrics: () => metrics.registry.metrics(),
    recovery: createRecovery({
      node: running,
      view: seen,
      blocks: content,
      clock,
      onFailure,
      onNewEpoch: options.onNewEpoch ?? null,
    }),
  };
}
