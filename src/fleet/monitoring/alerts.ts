/**
 * Runs the alert rules. The acting leader commits an alert before it has it sent, and commits each
 * delivery afterwards, so the next leader sends only what is still due. A leader that dies between
 * a delivery and its commit causes a repeat, never a loss. `no-leader` can't go through the log, so
 * each node keeps and sends its own. Alertmanager resolves what is not repeated, so without a
 * leader each node also repeats the committed alerts to it.
 */

import { isDeepStrictEqual } from 'node:util';
import type { LogIndex, Ms, Term } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { timeText } from '#base/system/time-text.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { severities } from '#base/wire/fleet/alert-rules.ts';
import type { StoredAlert, StoredDelivery } from '#base/wire/fleet/monitoring-rows.ts';
import type { AlertsConfig } from '#cluster/config/monitoring-schema.ts';
import type { Alert, AlertReport } from './api.ts';
import { createNotifier } from './notify/notifier.ts';
import { type MemberReceivers, receiversMax } from './notify/receivers.ts';
import type { SendThrough } from './notify/relay.ts';
import {
  advance,
  alertIdOf,
  alertKeyOf,
  alertStateOf,
  candidatesOf,
  isSilenced,
  type Moment,
  type TimedConditions,
  timeConditions,
} from './rules/alert-state.ts';
import { conditionsOf, type Facts } from './rules/conditions.ts';
import type { SharedRows } from './shared-rows.ts';

const commitTimeoutMs: Ms = 5000;
const deliveryKeptMs: Ms = 7 * 86_400_000;
const stateOrder: readonly Alert['state'][] = ['firing', 'pending', 'resolved'];

export interface AlertingDeps {
  readonly config: AlertsConfig;
  readonly self: string;
  readonly clock: Clock;
  readonly rows: Pick<SharedRows, 'now' | 'index' | 'put'>;
  readonly appliedIndex: () => LogIndex;
  /** The term in which this node acts as leader now, or null. */
  readonly actingTerm: () => Term | null;
  /** The other running masters and workers. */
  readonly others: () => readonly MemberReceivers[];
  readonly send: SendThrough;
  readonly event: EmitEvent;
  /** Asks for another round soon. */
  readonly trigger: () => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Alerting {
  /** Evaluates the rules, and starts what is due. It never waits. */
  round(facts: Facts): void;
  report(): Omit<AlertReport, 'silences'>;
  /** As of the last round. A pending alert stays listed while its condition is unknown. */
  known(): readonly Alert[];
  stop(): void;
}

const isLocal = ({ rule }: Pick<StoredAlert, 'rule'>): boolean => rule === 'no-leader';

/** The newest outcome for each receiver. */
function newest(deliveries: readonly StoredDelivery[], wallMs: Ms): StoredDelivery[] {
  const recent = deliveries.filter(({ atMs }) => wallMs - atMs < deliveryKeptMs);
  const byId = new Map(recent.sort((a, b) => a.atMs - b.atMs).map((one) => [one.id, one]));
  return [...byId.values()].slice(-receiversMax);
}

export function createAlerting(deps: AlertingDeps): Alerting {
  const { config, clock, rows, event } = deps;
  let conditions: TimedConditions = new Map();
  let local: StoredAlert[] = [];
  let hasLeader = false;
  /** The applied index when this node began to act in this term. */
  let acting = { term: -1, index: 0 };
  let isCommitting = false;
  let hasOutcome = false;
  let lastKnown = { alerts: [] as readonly Alert[], wallAheadMs: 0 };
  let announced = new Map<string, Alert>();
  /** The committed alerts that were announced as resolved before a leader has resolved them. */
  let endedIds = new Set<string>();

  const silenced = (alert: StoredAlert): boolean =>
    isSilenced(alert, rows.now().silences.silences, clock.wallMs());
  const moment = (): Moment => {
    return { conditions, rules: config.rules, monoMs: clock.now().monoMs, wallMs: clock.wallMs() };
  };

  function shown(alert: StoredAlert, state: Alert['state'] = alertStateOf(alert)): Alert {
    const { rule, severity, node, sinceMs, resolvedMs } = alert;
    const current = resolvedMs === null ? conditions.get(alertKeyOf(alert))?.detail : null;
    return {
      id: alertIdOf(alert),
      rule,
      state,
      severity,
      node,
      since: timeText(sinceMs),
      resolvedAt: resolvedMs === null ? null : timeText(resolvedMs),
      detail: current ?? alert.detail,
      silenced: silenced(alert),
    };
  }

  const notifier = createNotifier({
    receivers: config.receivers,
    self: deps.self,
    clock,
    isSilenced: silenced,
    send: deps.send,
    shown,
    onOutcome: ({ receiver, type, ok, detail }, isNews) => {
      if (isNews && !ok) event('alert-delivery-failed', { receiver, receiverType: type, detail });
      hasOutcome ||= isNews;
      deps.trigger();
    },
  });

  /** The committed alerts, and what only this node sees so far. */
  function listed(): Alert[] {
    // Without a leader nobody resolves the committed ones, so those known to be over are left out.
    const isOver = (one: StoredAlert) =>
      one.resolvedMs === null && !conditions.has(alertKeyOf(one));
    const committed = rows.now().alerts.alerts.filter((one) => hasLeader || !isOver(one));
    const known = [...committed, ...local];
    const own = candidatesOf(known, moment());
    const weight = ({ state, severity }: Alert): number =>
      stateOrder.indexOf(state) * severities.length -
      (state === 'resolved' ? 0 : severities.indexOf(severity));
    return [
      ...known.map((alert) => shown(alert)),
      ...own.map(({ alert, isDue }) => shown(alert, isDue ? 'firing' : 'pending')),
    ].sort((a, b) => weight(a) - weight(b) || b.since.localeCompare(a.since));
  }

  const wallAheadMs = (): Ms => Math.round(clock.wallMs() - clock.now().monoMs);

  /** A pending alert is timed by the monotonic clock, so its start moves with the wall clock. */
  function knownNow(): Alert[] {
    const stepMs = wallAheadMs() - lastKnown.wallAheadMs;
    return lastKnown.alerts.map((alert) => {
      if (alert.state !== 'pending') return alert;
      return { ...alert, since: timeText(Date.parse(alert.since) + stepMs) };
    });
  }

  function announce(): void {
    const all = listed();
    const unknown = knownNow().filter(
      (alert) => alert.state === 'pending' && conditions.get(alertKeyOf(alert))?.detail === null,
    );
    lastKnown = { alerts: [...all, ...unknown], wallAheadMs: wallAheadMs() };
    const hasEnded = (alert: Alert): boolean =>
      endedIds.has(alert.id) && !conditions.has(alertKeyOf(alert));
    const firing = all.filter((alert) => alert.state === 'firing' && !hasEnded(alert));
    const before = announced;
    announced = new Map(firing.map((alert) => [alertKeyOf(alert), alert]));
    for (const [key, { rule, node, severity, detail }] of announced)
      if (!before.has(key)) event('alert-firing', { rule, node, severity, detail });
    for (const [key, { rule, node }] of before)
      if (!announced.has(key)) event('alert-resolved', { rule, node });
    const open = rows.now().alerts.alerts.filter(({ resolvedMs }) => resolvedMs === null);
    endedIds = new Set(open.filter((one) => !announced.has(alertKeyOf(one))).map(alertIdOf));
  }

  /** Whether this node acts, and has read everything that earlier leaders committed. */
  function leads(): boolean {
    const term = deps.actingTerm();
    if (term === null) return false;
    if (term !== acting.term) acting = { term, index: deps.appliedIndex() };
    return rows.index() >= acting.index;
  }

  function commit(shared: readonly StoredAlert[], now: Moment): void {
    const row = rows.now().alerts;
    const alerts = advance(shared, now, (alert) => !isLocal(alert));
    if (isCommitting || (!hasOutcome && isDeepStrictEqual(alerts, row.alerts))) return;
    const deliveries = newest([...row.deliveries, ...notifier.deliveries()], now.wallMs);
    isCommitting = true;
    hasOutcome = false;
    rows
      .put('alerts', { ...row, alerts, deliveries }, commitTimeoutMs)
      .then(deps.trigger, (error: unknown) => deps.onFailure('alerts were not committed', error))
      .finally(() => {
        isCommitting = false;
      });
  }

  return {
    round: (facts) => {
      conditions = timeConditions(
        conditions,
        conditionsOf(facts, config.rules),
        clock.now().monoMs,
      );
      hasLeader = facts.leaderless === null;
      const now = moment();
      local = advance(notifier.marked(local), now, isLocal);
      const shared = notifier.marked(rows.now().alerts.alerts);
      notifier.retain([...shared, ...local]);
      const isLeader = leads();
      if (isLeader) commit(shared, now);
      const lasts = (one: StoredAlert) =>
        one.resolvedMs === null && conditions.has(alertKeyOf(one));
      if (isLeader) notifier.offer({ local, shared, others: deps.others() });
      else notifier.offer({ local, onlyRepeated: hasLeader ? [] : shared.filter(lasts) });
      announce();
    },
    report: () => {
      const all = [...rows.now().alerts.deliveries, ...notifier.deliveries()];
      const deliveries = newest(all, clock.wallMs()).map(
        ({ receiver, type, ok, atMs, detail, node }) => {
          return { receiver, type, ok, at: timeText(atMs), detail, node };
        },
      );
      return { alerts: listed(), deliveries, receivers: notifier.receivers };
    },
    known: knownNow,
    stop: notifier.stop,
  };
}
