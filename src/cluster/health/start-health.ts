/** Assembles and starts the health monitor of a started node, and registers its metrics. */

import type { Ms } from '#base/brand.ts';
import { startLoop } from '#base/system/loop-registry.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { DaemonView } from '#daemons/api.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { Node } from '../node/node.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import type { HealthWatch } from './api.ts';
import { createDaemonEvaluator } from './daemon-health.ts';
import { createDialBack } from './dial-back.ts';
import { voterLinksField } from './mesh-stats.ts';
import { createHealthWatch, type HealthWatchDeps } from './monitor.ts';
import { createResources } from './resources.ts';
import { dialableOf } from './rules/dialable.ts';
import { createSlownessWatch } from './slow-daemons.ts';

export interface StartHealthDeps
  extends Omit<HealthWatchDeps, 'resources' | 'extraFields' | 'daemons'> {
  readonly node: HealthWatchDeps['node'] & Pick<Node, 'certificate'>;
  readonly metrics: AgentMetrics;
  readonly dataFolder: string;
  readonly dialOutOnly: boolean;
  readonly leaseMs: Ms;
  readonly daemons: () => readonly DaemonView[];
  readonly judgeDaemon: Daemons['judge'];
  readonly figures: () => HealthGossip['figures'];
  readonly gateway: () => HealthGossip['gateway'] | null;
  readonly chain: () => HealthGossip['chain'] | null;
  readonly setup: HealthGossip['setup'];
  readonly receivers: NonNullable<HealthGossip['receivers']>;
}

const fileCharactersMax = 256;
const compareEveryMs: Ms = 1000;

function networkKeysReport({
  networkKeys,
}: Pick<Node, 'networkKeys'>): HealthGossip['networkKeys'] {
  const { accepts, sends, file } = networkKeys.report();
  return { accepts: [...accepts], sends, file: file?.slice(0, fileCharactersMax) ?? null };
}

const gatewayField = (gateway: HealthGossip['gateway'] | null) => (gateway ? { gateway } : {});
const chainField = (chain: HealthGossip['chain'] | null) => (chain ? { chain } : {});

const stateValues: Record<string, number> = { alive: 0, suspect: 1, failed: 2, left: 3 };

function registerMetrics({ metrics, node, daemons }: StartHealthDeps, watch: HealthWatch): void {
  const own = () => watch.of(node.self);
  metrics.gauge(
    'identity_clashes',
    'Keys that are in use on two machines, including the key of this node',
    () => node.clashes.count(),
  );
  metrics.gauge('health_score', 'Health of this node, 0 to 100', () => own().score);
  metrics.gauges('component_score', 'Health by component, 0 to 100', 'component', () =>
    Object.fromEntries((own().record?.components ?? []).map(({ name, score }) => [name, score])),
  );
  const members = () => node.directory.configuration().members;
  metrics.gauges('member_score', 'Health that each member reports, 0 to 100', 'member', () =>
    Object.fromEntries(
      members().flatMap(({ name, peerId }) => {
        const { score } = watch.of(peerId);
        return score === null ? [] : [[name, score]];
      }),
    ),
  );
  metrics.gauges(
    'member_state',
    'Members as this node sees them: 0 alive, 1 suspect, 2 failed, 3 left',
    'member',
    () =>
      Object.fromEntries(
        members().map(({ name, peerId }) => [name, stateValues[watch.of(peerId).state] ?? 0]),
      ),
  );
  const ofChains = (figure: 'height' | 'epochsBehind') => () =>
    Object.fromEntries(
      members().flatMap(({ name, peerId }) => {
        const { state, record } = watch.of(peerId);
        return state === 'alive' && record?.chain ? [[name, record.chain[figure]]] : [];
      }),
    );
  metrics.gauges(
    'member_lotus_height',
    "Chain height of each member's Filecoin node",
    'member',
    ofChains('height'),
  );
  metrics.gauges(
    'member_lotus_epochs_behind',
    "Age of the head of each member's Filecoin node",
    'member',
    ofChains('epochsBehind'),
  );
  const views = () => daemons().filter(({ mode }) => mode !== 'off');
  metrics.gauges('daemon_up', 'Daemons that run: 1, others 0', 'daemon', () =>
    Object.fromEntries(views().map(({ type, state }) => [type, state === 'running' ? 1 : 0])),
  );
  metrics.gauges('daemon_restarts', 'Restarts of each daemon by this agent', 'daemon', () =>
    Object.fromEntries(views().map(({ type, restarts }) => [type, restarts])),
  );
}

/** Returns the function that ends the comparisons. */
function compareDaemons(deps: StartHealthDeps, watch: HealthWatch): () => void {
  const { node, clock } = deps;
  if (deps.daemons().every(({ mode }) => mode === 'off')) return () => undefined;
  const problemsOf = createSlownessWatch(() =>
    node.directory
      .configuration()
      .members.filter(({ peerId }) => peerId !== node.self)
      .map(({ peerId }) => watch.of(peerId))
      .filter(({ state }) => state === 'alive')
      .map(({ record }) => record?.figures),
  );
  return startLoop('compare-daemons', compareEveryMs, () => {
    for (const [type, problems] of problemsOf(deps.daemons(), clock.now().monoMs))
      deps.judgeDaemon(type, problems);
  });
}

export function startHealth(deps: StartHealthDeps): HealthWatch {
  const { node, clock, event } = deps;
  const judge = createDaemonEvaluator();
  const dialBack = createDialBack({
    node,
    clock,
    dialOutOnly: deps.dialOutOnly,
    onFound: ({ dialable, notBy }) => {
      node.replica.setUndialable(dialable !== true);
      const by = notBy.map((peer) => node.directory.nameOf(peer));
      event('dialable', { dialable, notBy: by });
    },
  });
  const watch = createHealthWatch({
    ...deps,
    extraFields: () => ({
      ...dialableOf(dialBack.found()),
      networkKeys: networkKeysReport(node),
      figures: deps.figures(),
      setup: deps.setup,
      ...(deps.receivers.length > 0 && { receivers: deps.receivers }),
      ...chainField(deps.chain()),
      ...gatewayField(deps.gateway()),
      ...voterLinksField(node, deps.leaseMs),
    }),
    resources: createResources(deps.dataFolder),
    daemons: () => judge.judge(deps.daemons(), node.certificate().role, clock.now().monoMs),
  });
  node.replica.setHealth(watch.score);
  registerMetrics(deps, watch);
  watch.start();
  dialBack.start();
  const stopComparing = compareDaemons(deps, watch);
  return {
    ...watch,
    stop: async () => {
      dialBack.stop();
      stopComparing();
      await watch.stop();
    },
  };
}
