/**
 * Runs this node's content engine, and tells it about the other members. The engine starts and
 * restarts in the background, and reads wait for it.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import type { Provider } from '#base/wire/provider.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import type { Node } from '#cluster/node/node.ts';
import { createCachedQuery } from '#cluster/replica/cached-query.ts';
import { leaderKnown } from '#cluster/replica/leadership.ts';
import type { MemberFacts, NodeContent } from '#content/api.ts';
import { forwardReads } from '#content/forward-reads.ts';
import type { EngineEvent, ReportedEvent } from '#content/thread/embedded-engine.ts';
import { withFetchSpans } from './fetch-tracing.ts';
import { createNodeEngine, type NodeEngineDeps } from './node-engine.ts';
import { createStoreConditions } from './store-conditions.ts';

const startTimeoutMs: Ms = 30_000;
const restartWaitMsMax: Ms = 2000;

interface NodeContentDeps extends Omit<NodeEngineDeps, 'members'> {
  readonly node: Node;
  readonly health: Pick<HealthWatch, 'of'>;
  /** Gets the events that are shown to operators. */
  readonly report: (event: ReportedEvent) => void;
  /** Gets every event. */
  readonly onEngine: (event: EngineEvent) => void;
  readonly onProvider: () => void;
}

function memberFactsOf({ node, health }: NodeContentDeps): MemberFacts {
  const { self, directory, stores } = node;
  const query = createCachedQuery(stores.catalog);
  return {
    fetchPermitOf: async (cid) => {
      const permit = await query('pins.fetchPermit', { cid });
      const holdersAhead = permit?.peers.indexOf(self) ?? -1;
      return permit === null || holdersAhead < 0 ? null : { holdersAhead, origins: permit.origins };
    },
    holdersOf: async (cid) => {
      // Uncached, or reads would displace the permits of the pins that are retried.
      const peers = (await stores.catalog.query('pins.get', { cid })).value?.allocation.peers ?? [];
      return directory.providers((peer) => peers.includes(peer)).map(({ peerId }) => peerId);
    },
    isRunning: async (host) =>
      directory
        .providers((peer) => health.of(peer).state === 'alive')
        .some(({ peerId }) => peerId === host),
  };
}

export function createNodeContent(deps: NodeContentDeps): NodeContent {
  const { directory, leadership, trust } = deps.node;
  const conditions = createStoreConditions(directory);
  const members = memberFactsOf(deps);
  const engine = withFetchSpans(createNodeEngine({ ...deps, members }, onEngine));
  let starting: Promise<void> | null = null;
  let everRan = false;
  /** Set while the engine is about to start again. Resolves when it has, or has failed to. */
  let restart: PromiseWithResolvers<void> | null = null;

  /** A store that reopens after damage is back in a moment, so requests wait for it. */
  function noteRestart(event: EngineEvent): void {
    if (event.type !== 'content-died' && event.type !== 'content-restarted') return;
    restart?.resolve();
    const isSoon = event.type === 'content-died' && event.restartInMs <= restartWaitMsMax;
    restart = isSoon ? Promise.withResolvers() : null;
  }

  function report(event: EngineEvent): void {
    if (event.type === 'content-silent' || event.type === 'content-collecting') return;
    if (event.type === 'content-unwritable' || event.type === 'content-sending') return;
    if (event.type === 'content-abandoned' || event.type === 'content-rehashed') return;
    if (event.type === 'content-kubo-call') return;
    if (event.type !== 'content-unrepaired' && event.type !== 'content-kubo-pin')
      deps.report(event);
  }

  function onEngine(event: EngineEvent): void {
    conditions.note(event);
    noteRestart(event);
    report(event);
    deps.onEngine(event);
    if ('provider' in event) deps.onProvider();
  }

  function updateProviders(): void {
    engine.setProviders(directory.providers((peer) => trust.judge(peer).refusal === null));
  }

  async function startEngine(): Promise<void> {
    try {
      await engine.start();
      deps.onProvider();
    } finally {
      // From here on an engine that does not run is one that failed.
      everRan = true;
      directory.onChange(updateProviders);
      updateProviders();
    }
  }

  function provider(): Provider | null {
    try {
      return engine.provider();
    } catch {
      return null; // a stopped engine throws
    }
  }

  async function ready(): Promise<void> {
    if (provider() !== null) return;
    if (starting === null) throw new AgentError('unavailable', 'content is not running');
    await within(startTimeoutMs, 'content is starting', starting);
    if (restart !== null) await within(startTimeoutMs, 'content is restarting', restart.promise);
  }

  return {
    engine,
    reads: forwardReads(() => engine, ready),
    start: () => {
      starting ??= leaderKnown(leadership).then(startEngine);
      return starting;
    },
    stop: async () => {
      await engine.stop();
      restart?.resolve();
    },
    ready,
    provider,
    hasFailed: () => everRan && provider() === null,
    conditions: conditions.now,
  };
}
