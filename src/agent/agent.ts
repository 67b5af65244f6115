/**
 * The agent: a list of parts that start in order and stop in reverse. Creating it only opens and
 * locks the data folder. A broken invariant stops the agent: it sends nothing more, and another
 * node becomes leader.
 */

import { join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { registerLoop } from '#base/system/loop-registry.ts';
import { version } from '#base/system/version.ts';
import { pushedMembersMax } from '#base/wire/cluster/gossip-pace.ts';
import { serveS3Seed } from '#cluster/access/s3-seed.ts';
import type { Config } from '#cluster/config/config.ts';
import { readDaemonsRecord } from '#cluster/config/daemons-record.ts';
import { recordAgentUrl } from '#cluster/datadir/agent-url.ts';
import { openEventStore } from '#cluster/log/event-store.ts';
import { startCatalogChecks } from '#cluster/replica/catalog-check.ts';
import { startTracing } from '#cluster/telemetry/start-tracing.ts';
import { createNetworkService } from '#content/transfer/network/network-service.ts';
import { serveEdits } from '#files/names/edit-rpc.ts';
import { bestGatewayOf, type PublicAddress } from '#files/publish/address.ts';
import type { AgentControls, AgentOptions, RunningAgent } from './api.ts';
import { type Context, createContext } from './context.ts';
import { createFacade } from './facade.ts';
import { createService, inOrder, type Part, started, together } from './parts.ts';
import { createPinset } from './pinset.ts';
import { createPorts } from './ports/ports.ts';
import { createServices, type Services } from './services.ts';

const transferTimeoutMs: Ms = 1500;

function gatewayOfMembers({ node, health }: Services): PublicAddress | null {
  const watch = health.current();
  const members = node.current()?.directory.configuration().members ?? [];
  const gateways = members.flatMap(({ name, peerId }) => {
    const seen = watch?.of(peerId);
    const address = seen?.record?.gateway;
    return address ? [{ name, address, isUp: seen.state === 'alive' }] : [];
  });
  return bestGatewayOf(gateways);
}

type Loops = ReturnType<typeof createPinset>['loops'];

const leadershipOfLoops = ({ node }: Services, loops: Loops): Part => ({
  start: () => {
    const { leadership } = started(node);
    const update = (): void => loops.setLeads(leadership.view().state === 'leader');
    leadership.onChange(update);
    update();
  },
});

/**
 * Without a session, a node's first write takes two commits, which doubles its wait in a failover.
 * In a large cluster most nodes never write, and every member would apply their entries.
 */
const earlySession = ({ node }: Services): Part => ({
  start: () => {
    const { leadership, directory, replica, self } = started(node);
    let isDone = false;
    function prepare(): void {
      const { members } = directory.configuration();
      const own = members.find(({ peerId }) => peerId === self);
      if (isDone || own === undefined || leadership.view().leader === null) return;
      isDone = true;
      const writes = own.role === 'master' || own.role === 'worker';
      if (writes && members.length <= pushedMembersMax) replica.proposer.prepare();
    }
    leadership.onChange(prepare);
    directory.onChange(prepare);
    prepare();
  },
});

function partsOf(context: Context, services: Services, agent: RunningAgent, loops: Loops): Part[] {
  const { config, options, onFailure } = context;
  const { ports, tls = null } = options;
  return [
    { stop: context.folder.release },
    { stop: context.metrics.stop },
    // The API is up before the join and until the rest has stopped, so that probes cover both.
    ...(ports ? createPorts(agent, context, tls, ports) : []),
    eventStore(context),
    services.access,
    createService(
      () => startTracing(config, onFailure),
      (stopTracing) => stopTracing(),
    ),
    // A list of their own, so that the stops in the background end before the event store closes.
    inOrder([
      // The daemons are supervised whether or not this node ever joins.
      together([services.node, daemons(context, services)]),
      earlySession(services),
      services.askDaemons,
      services.health,
      services.view,
      { start: services.memberRelay.serve },
      services.maintenance,
      { ...services.features, stopsInBackground: true },
      { ...services.locks, stopsInBackground: true },
      services.content,
      services.replication,
      contentEngine(context, services),
      maintenanceRounds(services),
      // The work of these parts may wait for content or a commit, and ends when those stop.
      { ...services.search, stopsInBackground: true },
      leadershipOfLoops(services, loops),
      { ...loops, stopsInBackground: true },
      {
        start: () =>
          serveEdits(started(services.node), agent.pinset.names, started(services.replication)),
      },
      { start: () => serveS3Seed(started(services.node)) },
      services.whatIf,
      lastHealthRecord(context, services),
      leadershipTransfer(context, services),
      { ...services.monitoring, stopsInBackground: true },
      catalogChecks(context, services),
      { start: services.daemons.joined },
      services.filecoin,
      services.announcer,
      {
        start: () => context.event('started', { name: config.nodeId, role: config.role, version }),
      },
    ]),
  ];
}

function eventStore({ folder, events, metrics }: Context): Part {
  const store = createService(
    () => openEventStore({ dir: folder.eventsDir, loop: registerLoop('write-events') }),
    (opened) => opened.close(),
  );
  async function attach(): Promise<void> {
    const opened = started(store);
    await events.attach(opened);
    metrics.gauge('events_lost', 'Events that could not be written', () => opened.lost().count);
  }
  return inOrder([store, { start: attach }]);
}

/** The daemons keep running if another start of the agent follows at once. */
function daemons({ state, options }: Context, services: Services): Part {
  const startsAgain = (): boolean =>
    state.isFatal ||
    state.retriesStart ||
    options.storeReturn?.follows() === true ||
    services.maintenance.current()?.passedTrial() === true;
  return {
    start: services.daemons.start,
    stop: () => services.daemons.stop({ leave: startsAgain() }),
  };
}

/** Content starts in the background, so that it delays neither joining nor elections. */
function contentEngine({ onFailure }: Context, { content, replication }: Services): Part {
  let starting: Promise<void> | undefined;
  return {
    start: () => {
      starting = started(content)
        .start()
        .finally(started(replication).start)
        .catch((error: unknown) => onFailure('content did not start', error));
    },
    stop: async () => {
      await starting;
      try {
        await replication.current()?.stop();
        await content.current()?.stop();
      } catch (error) {
        onFailure('content did not stop cleanly', error);
      }
    },
  };
}

const maintenanceRounds = ({ maintenance }: Services): Part => ({
  start: () => started(maintenance).maintenanceState.start(),
  stop: () => maintenance.current()?.maintenanceState.stop(),
});

/** Health starts before the services that read it, but stops first, to tell the other members. */
const lastHealthRecord = ({ onFailure }: Context, { health }: Services): Part => ({
  stop: () =>
    health
      .current()
      ?.stop()
      .catch((error: unknown) => onFailure('the last health record was not published', error)),
});

const leadershipTransfer = ({ state, onFailure }: Context, services: Services): Part => ({
  stop: async () => {
    const node = services.node.current();
    if (node === null || state.isFatal || node.leadership.view().state !== 'leader') return;
    const { voters, outgoing } = node.directory.configuration();
    if (new Set([...voters, ...(outgoing ?? [])]).size === 1) return;
    await node.replica
      .transfer(null, transferTimeoutMs)
      .catch((error: unknown) => onFailure('leadership was not transferred', error));
  },
});

function catalogChecks({ config, onFailure }: Context, { node }: Services): Part {
  const periodMs = config.content.scrubPeriodMs;
  return createService(
    () => startCatalogChecks(started(node).stores.catalog, { periodMs, onFailure }),
    (stopChecks) => stopChecks(),
  );
}

export function createAgent(config: Config, options: AgentOptions = {}): RunningAgent {
  const aborter = new AbortController();
  const context = createContext(config, options, aborter.signal);
  const { state } = context;
  const services = createServices(context);
  let starting: Promise<void> = Promise.resolve();
  let stopping: Promise<void> | null = null;

  async function stop(reason: string): Promise<void> {
    context.event('stopping', { reason });
    const edits = loops.finishEdits();
    if (edits !== undefined) await edits;
    aborter.abort();
    // The caller of `start` handles its result. Here it only has to be finished.
    await Promise.allSettled([starting]);
    await parts.stop();
  }

  const controls: AgentControls = {
    start: () => {
      starting = parts.start();
      starting.catch((error: unknown) => {
        state.retriesStart = !aborter.signal.aborted && (options.startsAgain?.(error) ?? true);
      });
      return starting;
    },
    stop: (reason) => {
      stopping ??= stop(reason);
      return stopping;
    },
    setStatusUrl: (url, named = url) => {
      state.statusUrl = named;
      recordAgentUrl(context.folder.path, url);
      services.announcer.now();
    },
    publicAddress: () => state.gateway ?? gatewayOfMembers(services),
    setMcp: (mcp) => {
      state.mcp = mcp;
    },
  };
  const facade = createFacade(context, services);
  const { gateways } = config.content;
  const dir = join(context.folder.path, 'ipfs-network', 'records');
  const service = createNetworkService({ ...config.ipfsNetwork, dir });
  const network = {
    ...config.ipfsNetwork,
    service,
    url: config.gateway.url,
    logger: context.logger,
  };
  const onBug = context.onFailure;
  const kuboWasPublic = readDaemonsRecord(config.data)?.wasPublic === true;
  const { loops, ...pinset } = createPinset(facade, { gateways, network, kuboWasPublic, onBug });
  state.loopFindings = loops.findings;
  state.turnOf = pinset.names.turnOf;
  // A spread would evaluate the facade's getters.
  const agent: RunningAgent = Object.assign(facade, controls, { pinset });
  const parts = inOrder(partsOf(context, services, agent, loops));
  return agent;
}
