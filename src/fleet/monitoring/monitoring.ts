/**
 * Wires together a node's cluster-wide settings, alerts and history. One loop reads the shared rows
 * and evaluates the rules every second, and takes a sample for the history every ten.
 */

import { join } from 'node:path';
import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { crowdFactor } from '#base/wire/cluster/gossip-pace.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { perRule } from '#base/wire/fleet/alert-rules.ts';
import type { MonitoringRows } from '#base/wire/fleet/monitoring-rows.ts';
import { currentRecordOf, wantsRecord } from '#cluster/catalog/names/names.ts';
import type { LiveConfig } from '#cluster/config/cluster-settings.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import { recordLastsMs } from '#cluster/health/rules/publish-schedule.ts';
import type { Node } from '#cluster/node/node.ts';
import type { AgentMetrics } from '#cluster/telemetry/metrics.ts';
import type { DaemonView } from '#daemons/api.ts';
import type { ReplicationSummary } from '#replication/api.ts';
import { createAlerting } from './alerts.ts';
import type { Alert, Monitoring } from './api.ts';
import { createBackupRecords } from './backup-record.ts';
import { daemonFigures, known, memberFigures } from './figures.ts';
import { createHistory } from './history/history.ts';
import { type Sample, sampleMs } from './history/metrics.ts';
import type { MemberReceivers } from './notify/receivers.ts';
import { type RelayDeps, startRelay } from './notify/relay.ts';
import type { Facts } from './rules/conditions.ts';
import { shortWhenAlone } from './rules/situation.ts';
import { createSettings } from './settings.ts';
import { createSharedRows } from './shared-rows.ts';
import { createSilences } from './silences.ts';

/** The history keeps the figures of this many other members. */
const othersMax = 100;

const ipnsReadEveryMs: Ms = 30_000;

export interface MonitoringDeps {
  readonly node: RelayDeps['node'] & Pick<Node, 'self' | 'replica' | 'stores' | 'member'>;
  readonly live: LiveConfig;
  readonly clock: Clock;
  readonly metrics: AgentMetrics;
  readonly health: Pick<HealthWatch, 'of'>;
  /** Why this node has no working leader; null if it has one. */
  readonly leaderless: () => string | null;
  /** Whether a voter takes part in decisions. */
  readonly failureTolerance: () => number;
  readonly isDraining: (peer: PeerId) => boolean;
  readonly replication: () => ReplicationSummary | null;
  readonly daemons: () => readonly DaemonView[];
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface RunningMonitoring extends Monitoring {
  /** The alerts as of the last round. It does not wait for the catalog. */
  knownAlerts(): readonly Alert[];
  stop(): Promise<void>;
}

/** The member's health record; null if it is missing or stale. */
function recordOf({ health, node }: MonitoringDeps, peer: PeerId): HealthGossip | null {
  const { state, record, recordAgeMs } = health.of(peer);
  const lastsMs = recordLastsMs(node.directory.configuration().members.length);
  const isUp = state === 'alive' || state === 'suspect';
  return isUp && (recordAgeMs ?? 0) < lastsMs && record?.score !== null ? record : null;
}

function factsOf(deps: MonitoringDeps): Facts {
  const configuration = deps.node.directory.configuration();
  const summary = deps.replication();
  const { checking = null, unknown = [], arriving = 0 } = summary ?? {};
  // Otherwise a stream of adds would look like one lasting lack of copies.
  const isAlone = configuration.members.length === 1;
  const underReplicated =
    summary && (isAlone ? shortWhenAlone(summary) : summary.underReplicated - arriving);
  return {
    self: deps.live.config.nodeId,
    wallMs: deps.clock.wallMs(),
    leaderless: deps.leaderless(),
    voters: configuration.voters.length,
    failureTolerance: deps.failureTolerance(),
    // A new leader's count is too low until it has checked every pin.
    underReplicated: underReplicated === 0 && checking ? null : underReplicated,
    overdue: unknown.filter(({ overdue }) => overdue),
    members: configuration.members.map(({ name, peerId }) => {
      const { state, lastSeenMs } = deps.health.of(peerId);
      const isAssumed = state === 'alive' && lastSeenMs === null && peerId !== deps.node.self;
      const draining = deps.isDraining(peerId);
      const record = recordOf(deps, peerId);
      return { name, state: isAssumed ? null : state, draining, record };
    }),
  };
}

function othersReceivers(deps: MonitoringDeps): MemberReceivers[] {
  const { self, directory } = deps.node;
  return directory.configuration().members.flatMap(({ name, peerId, role }) => {
    const isAsked = peerId !== self && (role === 'master' || role === 'worker');
    const receivers = isAsked ? recordOf(deps, peerId)?.receivers : undefined;
    return receivers === undefined ? [] : [{ name, receivers }];
  });
}

function sampleOf(deps: MonitoringDeps, own: HealthGossip, firing: number): Sample {
  const { self, directory, replica } = deps.node;
  const { members } = directory.configuration();
  const others = members.filter(({ peerId }) => peerId !== self).slice(0, othersMax);
  const gossiped = others.flatMap(({ name, peerId }) => {
    const record = recordOf(deps, peerId);
    return record === null ? [] : [[name, memberFigures(record)]];
  });
  const summary = deps.replication();
  const { follower_connected: _, ...ofDaemons } = daemonFigures(deps.daemons());
  const figures = known({
    ...memberFigures(own),
    ...ofDaemons,
    bytes_stored: summary?.bytesStored,
    bytes_free: summary?.bytesFree,
    pins: summary?.pins,
    under_replicated: summary?.underReplicated,
    term: replica.status().term,
    leader_term: deps.leaderless() === null ? replica.status().term : undefined,
    members_failed: members.filter((one) => deps.health.of(one.peerId).state === 'failed').length,
    alerts_firing: firing,
  });
  return { atMs: deps.clock.wallMs(), nodes: { '': figures, ...Object.fromEntries(gossiped) } };
}

export function startMonitoring(deps: MonitoringDeps): RunningMonitoring {
  const { node, live, clock, event, onFailure } = deps;
  const { config } = live;
  const { replica, directory } = node;
  const { appliedIndex, query } = node.stores.catalog;
  const wallMs = (): Ms => clock.wallMs();
  const isMember = (name: string): boolean => directory.byName(name) !== null;
  let sampledSlot: number | null = null;
  let isReading = false;
  let ipnsEnds: Facts['ipnsEnds'] = null;
  let ipnsReadMs = -Infinity;

  function onChange({ settings }: MonitoringRows, before: MonitoringRows | null): void {
    loop.trigger();
    if (settings === before?.settings) return;
    live.apply(settings.values);
    if (before === null) return;
    const old = before.settings.values;
    for (const key of Object.keys({ ...old, ...settings.values })) {
      const value = settings.values[key] ?? null;
      const previous = old[key] ?? null;
      if (value !== previous) event('setting-changed', { key, value, previous });
    }
  }

  const rows = createSharedRows({
    appliedIndex,
    query,
    catchUp: (timeoutMs) => replica.read(timeoutMs),
    propose: (command, timeoutMs) =>
      replica.proposer.propose(command, { idempotency: null, timeoutMs }),
    onChange,
  });
  const silences = createSilences(rows, wallMs, isMember);
  const backups = createBackupRecords(rows, wallMs);
  const cluster = `bellwether-${node.member.clusterId.slice(0, 8)}`;
  const alerting = createAlerting({
    config: config.alerts,
    self: config.nodeId,
    clock,
    rows,
    appliedIndex,
    actingTerm: () => replica.mayAct()?.term ?? null,
    others: () => othersReceivers(deps),
    send: startRelay({
      node,
      self: config.nodeId,
      cluster,
      receivers: config.alerts.receivers,
      send: async (...what) => (await import('./notify/send.ts')).sendNotification(...what),
    }),
    event,
    trigger: () => loop.trigger(),
    onFailure,
  });
  const history = createHistory({
    dir: join(config.data, 'history'),
    bytesMax: config.history.storeBytesMax,
    wallMs,
    onFailure,
  });
  const firing = (): Alert[] => alerting.report().alerts.filter(({ state }) => state === 'firing');

  async function readIpnsEnds(): Promise<void> {
    if (performance.now() - ipnsReadMs < ipnsReadEveryMs) return;
    ipnsReadMs = performance.now();
    ipnsEnds = (await query('names.withIpns', {})).value
      .filter(wantsRecord)
      .map((one) => ({ name: one.name, endMs: currentRecordOf(one, 0)?.expiresAtMs ?? null }));
  }

  /** The rules must run even while the catalog hangs, so the round does not wait for this. */
  async function read(): Promise<void> {
    isReading = true;
    await rows.refresh().catch((error: unknown) => onFailure('the settings were not read', error));
    await readIpnsEnds().catch((error: unknown) => onFailure('the names were not read', error));
    isReading = false;
  }

  const loop = createReconcileLoop({
    name: 'evaluate-alerts',
    periodMs: 1000,
    apartMs: 10,
    // The leader sends the notifications.
    stretch: () => (replica.mayAct() ? 1 : crowdFactor(directory.configuration().members.length)),
    run: async () => {
      const begunMs = performance.now();
      if (!isReading) void read();
      alerting.round({ ...factsOf(deps), ipnsEnds, backup: backups.status() });
      const slot = Math.floor(wallMs() / sampleMs);
      const own = slot === sampledSlot ? null : recordOf(deps, node.self);
      if (own !== null) {
        sampledSlot = slot;
        void history.record(sampleOf(deps, own, firing().length));
      }
      return performance.now() - begunMs;
    },
    onFailure: (error) => onFailure('the alert rules were not evaluated', error),
  });
  loop.start();
  deps.metrics.gauges('alerts_firing', 'Alerts that fire, as seen here', 'rule', () => {
    const alerts = firing();
    return perRule((name) => alerts.filter(({ rule }) => rule === name).length);
  });
  deps.metrics.gauge('backup_age_seconds', 'Age of the last complete backup to a target', () => {
    const status = backups.status();
    return status && status.ageMs / 1000;
  });

  return {
    knownAlerts: alerting.known,
    backups,
    settings: createSettings(config, rows, wallMs),
    alerts: {
      report: async () => {
        await rows.refresh();
        return { ...alerting.report(), silences: silences.list() };
      },
      test: async (receiver) => {
        const { tryReceivers } = await import('./notify/send.ts');
        const from = { cluster, sender: config.nodeId, wallMs: wallMs() };
        return tryReceivers(config.alerts.receivers, receiver, from);
      },
      silence: silences.silence,
      unsilence: silences.unsilence,
    },
    history: async ({ node: name, ...asked }) => {
      const points = await history.points({ ...asked, node: name === config.nodeId ? null : name });
      if (points !== null || isMember(name ?? '')) return points ?? [];
      throw new AgentError('not-found', `node: no member and no history has the name ${name}`);
    },
    stop: async () => {
      alerting.stop();
      await Promise.all([loop.stop(), history.stop()]);
    },
  };
}
